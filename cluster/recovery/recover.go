package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/incarnation"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
	"tocsin/store/atomicfile"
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
	if err := n.raft.Make(); err != nil {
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

func (f DataDir) exists(name string) bool {
	_, err := os.Lstat(filepath.Join(f.Path, name))
	return err == nil
}

// backUp copies files into a new folder beside them, and returns its path.
func (f DataDir) backUp(names ...string) (string, error) {
	dir := filepath.Join(f.Path, "before-recovery-"+f.now().UTC().Format("20060102T150405.000Z"))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	for _, name := range names {
		err := datadir.CopyTree(filepath.Join(dir, name), filepath.Join(f.Path, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("keep %s: %w", name, err)
		}
	}
	return dir, errors.Join(atomicfile.SyncDir(dir), atomicfile.SyncDir(f.Path))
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
