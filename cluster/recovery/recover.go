package recovery

import (
	"errors"
	"fmt"
	"os"

	"tocsin/cluster/datadir"
	"tocsin/cluster/incarnation"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
)

// Result describes the outcome of MakeOnlyVoter or Rejoin.
type Result struct {
	NodeState
	// NothingToDo is set if the recovery had already been done.
	NothingToDo bool `json:"nothing_to_do,omitempty"`
	// Backup is the directory that holds a copy of the previous files.
	Backup string `json:"kept_in,omitempty"`
	// Replayed counts the log entries that were applied to the state; some may never have been
	// acknowledged. Doubted counts the ledger entries that were marked uncertain.
	Replayed int `json:"replayed"`
	Doubted  int `json:"doubted"`
	// NewID is the node's ID after Rejoin.
	NewID model.NodeID `json:"new_node_id,omitempty"`
}

// MakeOnlyVoter applies the node's whole log, and makes the node the only voter of a new
// incarnation of its cluster. It may be repeated after an interruption, and does nothing if the
// node is already the only voter.
func (d DataDir) MakeOnlyVoter() (Result, error) {
	return d.rewrite(d.makeOnlyVoter)
}

func (d DataDir) makeOnlyVoter() (result Result, err error) {
	n, s, raft, err := d.openAndInspect()
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	result.NodeState = s
	if s.Alone && !s.LogMissing {
		result.NothingToDo = true
		return result, nil
	}
	if s.Cluster == "" || s.LastIndex == 0 {
		return result, fmt.Errorf("%w: this node was never a member of a cluster", datadir.ErrNoNode)
	}
	if result.Backup, err = d.backUp(); err != nil {
		return result, err
	}
	if result.Replayed, err = n.raft.Replay(n.machine, raft, raft.Last); err != nil {
		return result, err
	}
	cmds, doubted := backup.ForNewCluster(n.machine.View())
	next := incarnation.Record{Node: s.Node, Name: s.Name, Automatic: d.Automatic}
	beginCmd, err := next.BeginNext(n.machine.View(), idsOf(s.Members), d.now())
	if err != nil {
		return result, err
	}
	result.Incarnation = next.Incarnation.String()
	cmds = append(cmds, d.withAudit(auditedCommand{
		command: beginCmd, action: "cluster.recover", node: s.Node,
		detail: "the only voter, in incarnation " + result.Incarnation + "; left behind: " + formatMembers(s.Members, s.Node),
	}))
	if err := d.apply(n.machine, cmds); err != nil {
		return result, err
	}
	result.Doubted = doubted
	if err := os.RemoveAll(n.raft.Dir); err != nil {
		return result, err
	}
	if err := n.raft.CreateDir(); err != nil {
		return result, err
	}
	if err := n.raft.Rebuild(n.machine, s.Node, max(n.machine.View().Term(), raft.Term)+1); err != nil {
		return result, err
	}
	n.identity.Member, n.identity.HasOthers, n.identity.Replaces = true, false, ""
	return result, n.identity.Save(d.Path)
}
