package recovery

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"tocsin/cluster/datadir"
	"tocsin/cluster/incarnation"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
	"tocsin/store/atomicfile"
)

// Result is what a recovery did.
type Result struct {
	NodeState
	// NothingToDo: the recovery was done before.
	NothingToDo bool `json:"nothing_to_do,omitempty"`
	// Backup is the folder with a copy of the previous files.
	Backup string `json:"kept_in,omitempty"`
	// Replayed counts log entries that the state did not have yet; some of them may never have
	// been acknowledged. Doubted counts records of notifications that are now uncertain.
	Replayed int `json:"replayed"`
	Doubted  int `json:"doubted"`
	// NewID is the node's new ID, if it is to join as a new node.
	NewID model.NodeID `json:"new_node_id,omitempty"`
}

// MakeOnlyVoter makes the node the only voter of its cluster, with everything in its log. It
// may be repeated after an interruption, and does nothing if the node is the only voter.
func (f DataDir) MakeOnlyVoter() (Result, error) {
	out, err := f.makeOnlyVoter()
	if err != nil {
		return out, fmt.Errorf("recover %s: %w", f.Path, err)
	}
	return out, nil
}

func (f DataDir) makeOnlyVoter() (out Result, err error) {
	n, s, raft, err := f.openAndInspect()
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	out.NodeState = s
	if s.Alone && !s.LogMissing {
		out.NothingToDo = true
		return out, nil
	}
	if s.Cluster == "" || s.LastIndex == 0 {
		return out, fmt.Errorf("%w: this node was never a member of a cluster", datadir.ErrNoNode)
	}
	if out.Backup, err = f.backUp(datadir.IdentityFile, datadir.StateFile, datadir.RaftDir); err != nil {
		return out, err
	}
	if out.Replayed, err = n.raft.Replay(n.machine, raft, raft.Last); err != nil {
		return out, err
	}
	cmds, doubted := backup.ForNewCluster(n.machine.View())
	next := incarnation.Record{Node: s.Node, Name: s.Name}
	begin, err := next.BeginNext(n.machine.View(), idsOf(s.Members), f.now())
	if err != nil {
		return out, err
	}
	out.Incarnation = next.Incarnation.String()
	cmds = append(cmds, f.withAudit(auditedCommand{
		command: begin, action: "cluster.recover", node: s.Node,
		detail: "the only voter, in generation " + out.Incarnation + "; left behind: " + formatMembers(s.Members, s.Node),
	}))
	if err := f.apply(n.machine, cmds); err != nil {
		return out, err
	}
	out.Doubted = doubted
	if err := os.RemoveAll(n.raft.Dir); err != nil {
		return out, err
	}
	if err := n.raft.CreateDir(); err != nil {
		return out, err
	}
	if err := n.raft.Rebuild(n.machine, s.Node, max(n.machine.View().Term(), raft.Term)+1); err != nil {
		return out, err
	}
	n.identity.Member, n.identity.HasOthers, n.identity.Replaces = true, false, ""
	return out, errors.Join(n.identity.Save(f.Path), f.chown())
}

// Rejoin makes the node leave its old cluster, so that it joins the recovered one as a new
// node. It keeps a copy of the old files, and the notifications sent without a quorum, which
// are merged later.
func (f DataDir) Rejoin() (Result, error) {
	out, err := f.rejoin()
	if err != nil {
		return out, fmt.Errorf("recover %s: %w", f.Path, err)
	}
	return out, nil
}

func (f DataDir) rejoin() (out Result, err error) {
	if id, err := datadir.LoadIdentity(f.Path); err == nil && id.Replaces != "" && !f.exists(datadir.StateFile) && !f.exists(datadir.RaftDir) {
		out.NothingToDo, out.NewID = true, id.ID
		return out, nil
	}
	n, s, _, err := f.openAndInspect()
	if err != nil {
		return out, err
	}
	id := n.identity
	if err := n.close(); err != nil {
		return out, err
	}
	out.NodeState = s
	if out.Backup, err = f.backUp(datadir.IdentityFile, datadir.StateFile, datadir.RaftDir); err != nil {
		return out, err
	}
	next := datadir.Identity{ID: datadir.NewNodeID(), Cluster: id.Cluster, Replaces: id.ID, HasOthers: true}
	out.NewID = next.ID
	if err := next.Save(f.Path); err != nil {
		return out, err
	}
	return out, errors.Join(os.RemoveAll(filepath.Join(f.Path, datadir.RaftDir)), os.Remove(filepath.Join(f.Path, datadir.StateFile)), atomicfile.SyncDir(f.Path), f.chown())
}
