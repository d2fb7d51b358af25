package recovery

import (
	"errors"
	"fmt"
	"slices"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/incarnation"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// Recovery when most voters are lost for good. The node with the newest log becomes the only
// voter, under the same cluster ID; the others join it as new nodes. Log entries that only the
// lost nodes had are gone. Some of them may have recorded sent notifications, so the state
// marks all its records of notifications as uncertain.

// NodeState describes a stopped node.
type NodeState struct {
	Cluster model.ClusterID `json:"cluster_id"`
	Node    model.NodeID    `json:"node_id"`
	Name    string          `json:"name,omitempty"`
	// LastTerm and LastIndex are those of the newest entry of its log or of its snapshot. Of
	// several nodes, recover the one with the highest pair.
	LastTerm  uint64 `json:"last_term"`
	LastIndex uint64 `json:"last_index"`
	// Applied and StateHash are those of its state. The log may be ahead of it.
	Applied   uint64 `json:"applied_index"`
	StateHash uint64 `json:"state_hash,string"`
	ConfigRev uint64 `json:"config_version"`
	Silences  int    `json:"silences"`
	Entries   int    `json:"entries"`
	// Members are the nodes of the Raft configuration that its log ends with.
	Members []Member `json:"members"`
	// Incarnation is the cluster generation that the node is on, for people.
	Incarnation string `json:"line"`
	// Alone: it is the only voter, so it has a quorum by itself.
	Alone bool `json:"alone"`
	// LogMissing: there is no Raft log beside the state.
	LogMissing bool `json:"log_missing,omitempty"`
}

// Inspect reads the state of a stopped node and changes nothing.
//
// Errors: ErrNoNode, store.ErrLocked (it runs), and those of the files.
func (f DataDir) Inspect() (NodeState, error) {
	n, s, _, err := f.openAndInspect()
	if err != nil {
		return NodeState{}, fmt.Errorf("look at %s: %w", f.Path, err)
	}
	return s, n.close()
}

func (f DataDir) openAndInspect() (n *stoppedNode, s NodeState, raft consensus.Contents, err error) {
	switch {
	case !f.exists(datadir.IdentityFile) && !f.exists(datadir.RaftDir):
		return nil, s, raft, fmt.Errorf("%w: there is no %s", datadir.ErrNoNode, datadir.IdentityFile)
	case !f.exists(datadir.StateFile):
		return nil, s, raft, fmt.Errorf("%w: there is no %s", datadir.ErrNoNode, datadir.StateFile)
	}
	if n, err = f.open(f.Path); err != nil {
		return nil, s, raft, err
	}
	if raft, err = n.raft.Read(); err == nil {
		n.identity, err = datadir.ReadIdentity(f.Path, raft, n.machine)
	}
	if err != nil {
		return nil, s, raft, errors.Join(err, n.close())
	}
	return n, inspect(n, raft), raft, nil
}

func inspect(n *stoppedNode, raft consensus.Contents) NodeState {
	v := n.machine.View()
	s := NodeState{
		Cluster: n.identity.Cluster, Node: n.identity.ID,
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
	if r, ok := incarnation.FromState(v); ok {
		s.Incarnation = r.Incarnation.String()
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

// FinalState returns the state of a stopped node that was the only member of its cluster. It first
// applies the whole log, because the state file lags behind it after a crash. Errors: those of
// Inspect.
func (f DataDir) FinalState() (*fsm.View, error) {
	n, _, raft, err := f.openAndInspect()
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", f.Path, err)
	}
	_, err = n.raft.Replay(n.machine, raft, raft.Last)
	return n.machine.View(), errors.Join(err, n.close())
}
