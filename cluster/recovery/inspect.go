package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// ErrNoNode means that a directory does not contain a node's data.
var ErrNoNode = errors.New("the directory contains no node data")

// NodeState describes a stopped node.
type NodeState struct {
	Cluster model.ClusterID `json:"cluster_id"`
	Node    model.NodeID    `json:"node_id"`
	Name    string          `json:"name,omitempty"`
	// LastTerm and LastIndex identify the newest entry in the node's log or snapshot. If several
	// nodes survive, the operator should recover the node with the highest term and, within that
	// term, the highest index.
	LastTerm  uint64 `json:"last_term"`
	LastIndex uint64 `json:"last_index"`
	// Applied and StateHash describe the state file. The log may be ahead of it.
	Applied   uint64 `json:"applied_index"`
	StateHash uint64 `json:"state_hash,string"`
	ConfigRev uint64 `json:"config_version"`
	Silences  int    `json:"silences"`
	Entries   int    `json:"entries"`
	// Members is the last Raft configuration in the log.
	Members []Member `json:"members"`
	// Alone is set if the node is the only voter, and so has a quorum by itself.
	Alone bool `json:"alone"`
	// LogMissing is set if there is a state file but no Raft log.
	LogMissing bool `json:"log_missing,omitempty"`
}

// Inspect describes the node without changing it. It returns ErrNoNode if the directory
// contains no node.
func (d DataDir) Inspect() (NodeState, error) {
	n, s, _, err := d.openAndInspect()
	if err != nil {
		return NodeState{}, fmt.Errorf("inspect %s: %w", d.Path, err)
	}
	return s, n.close()
}

func (d DataDir) openAndInspect() (n *stoppedNode, s NodeState, raft consensus.Contents, err error) {
	if !d.exists(datadir.StateFile) {
		return nil, s, raft, fmt.Errorf("%w: %s is missing", ErrNoNode, datadir.StateFile)
	}
	if n, err = d.open(d.Path); err != nil {
		return nil, s, raft, err
	}
	if raft, err = n.raft.Read(); err == nil {
		n.identity, _, err = datadir.FindIdentity(d.Path, raft, n.machine.View())
	}
	if err != nil {
		return nil, s, raft, errors.Join(err, n.close())
	}
	return n, inspect(n, raft), raft, nil
}

func inspect(n *stoppedNode, raft consensus.Contents) NodeState {
	v := n.machine.View()
	s := NodeState{
		Cluster: cmp.Or(n.identity.Cluster, v.Cluster()), Node: n.identity.ID,
		LastTerm: v.Term(), LastIndex: v.Index(), Applied: v.Index(), StateHash: v.StateHash(),
		Silences: v.SilenceCount(), Entries: v.EntryCount(), LogMissing: !raft.HasLog,
	}
	if c := v.Config(); c != nil {
		s.ConfigRev = c.Rev
	}
	if raft.Snapshot.Index > s.LastIndex {
		s.LastTerm, s.LastIndex = raft.Snapshot.Term, raft.Snapshot.Index
	}
	if raft.Last > 0 && raft.Last >= s.LastIndex {
		s.LastTerm, s.LastIndex = raft.LastTerm, raft.Last
	}
	voters := 0
	for _, m := range raft.Servers {
		r, _ := v.Node(m.ID)
		s.Members = append(s.Members, Member{
			ID: m.ID, Name: r.Name, Raft: m.Address, API: r.API, Voter: m.Voter,
		})
		if m.Voter {
			voters++
		}
		if m.ID == s.Node {
			s.Name = r.Name
		}
	}
	s.Alone = voters == 1 && slices.ContainsFunc(s.Members, func(m Member) bool { return m.ID == s.Node && m.Voter })
	return s
}

// FinalState returns the state of a node that has left its cluster. It first applies the whole log,
// because the state file may lag behind it. It returns the same errors as Inspect.
func (d DataDir) FinalState() (*fsm.View, error) {
	n, _, raft, err := d.openAndInspect()
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", d.Path, err)
	}
	_, err = n.raft.Replay(n.machine, raft, raft.Last)
	return n.machine.View(), errors.Join(err, n.close())
}

// HasOtherMembers reports whether the node belongs to a cluster with other members, voters or not.
// It returns false if the files are unreadable, unless the identity file says so.
func (d DataDir) HasOtherMembers() bool {
	id, _ := datadir.LoadIdentity(d.Path) // a node repairs its identity when it starts
	s, err := d.Inspect()
	if err != nil {
		return id.HasOthers && !errors.Is(err, ErrNoNode)
	}
	// The identity knows of the other members if the log is lost, but lags behind a bootstrap.
	return (len(s.Members) > 1 || id.HasOthers && !s.Alone) && s.LastIndex > 0
}
