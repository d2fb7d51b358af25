package recovery

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"tocsin/cluster/datadir"
	"tocsin/cluster/incarnation"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
	"tocsin/store/atomicfile"
)

// ErrDirInUse means that a directory already belongs to a node.
var ErrDirInUse = errors.New("the directory already contains a node's data")

// BootstrapResult describes a cluster that was bootstrapped from a backup.
type BootstrapResult struct {
	Cluster model.ClusterID
	// Node is the ID of the cluster's only member.
	Node model.NodeID
	// Index and StateHash describe the backup, before the first command of the new incarnation.
	Index, StateHash uint64
	// Doubted counts the ledger entries that were marked uncertain. Nodes counts the old members
	// that were dropped.
	Doubted, Nodes int
}

// Bootstrap initializes an empty directory from a backup. The resulting node has a new ID, and is
// the only member of a new incarnation of the backup's cluster. Other nodes join it with empty data
// directories. The files are moved into place only once they are complete.
//
// It returns ErrDirInUse, an error of store.State.Restore or d.Permit, or a disk error.
func (d DataDir) Bootstrap(state io.Reader) (BootstrapResult, error) {
	result, err := d.bootstrap(state)
	if err != nil {
		return BootstrapResult{}, fmt.Errorf("bootstrap a cluster in %s: %w", d.Path, err)
	}
	return result, nil
}

func (d DataDir) bootstrap(state io.Reader) (result BootstrapResult, err error) {
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return result, err
	}
	for _, name := range []string{datadir.IdentityFile, datadir.StateFile, datadir.LocalFile, datadir.RaftDir} {
		if _, err := os.Lstat(filepath.Join(d.Path, name)); !errors.Is(err, fs.ErrNotExist) {
			return result, errors.Join(fmt.Errorf("%w: %s exists", ErrDirInUse, name), err)
		}
	}
	scratchDir := filepath.Join(d.Path, ".founding")
	if err := os.RemoveAll(scratchDir); err != nil {
		return result, err
	}
	defer os.RemoveAll(scratchDir)
	if result, err = d.bootstrapIn(scratchDir, state); err != nil {
		return result, err
	}
	// Move the identity file last, because it marks the directory as belonging to a node.
	for _, name := range []string{datadir.RaftDir, datadir.StateFile, datadir.IdentityFile} {
		if err := os.Rename(filepath.Join(scratchDir, name), filepath.Join(d.Path, name)); err != nil {
			return result, err
		}
	}
	return result, atomicfile.SyncDir(d.Path)
}

// bootstrapIn creates the node's files in the scratch directory dir.
func (d DataDir) bootstrapIn(dir string, state io.Reader) (result BootstrapResult, err error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return result, err
	}
	n, err := d.open(dir)
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	if err := n.raft.CreateDir(); err != nil {
		return result, err
	}
	m := n.machine
	if err := m.Restore(state); err != nil {
		return result, err
	}
	v := m.View()
	if v.Cluster() == "" {
		return result, errors.New("the backup was made before its node had a cluster")
	}
	result = BootstrapResult{Cluster: v.Cluster(), Index: v.Index(), StateHash: v.StateHash()}
	var members []Member
	for old := range v.Nodes() {
		members = append(members, Member{ID: old.ID, Name: old.Name, Raft: old.Raft, API: old.API})
	}
	result.Nodes = len(members)
	if d.Permit != nil {
		if err := d.Permit(v, members); err != nil {
			return BootstrapResult{}, err
		}
	}
	n.identity = datadir.Identity{ID: datadir.NewNodeID(), Cluster: result.Cluster, Member: true}
	result.Node = n.identity.ID
	cmds, doubted := backup.ForNewCluster(v)
	next := incarnation.Record{Node: result.Node, Backup: true}
	beginCmd, err := next.BeginNext(v, idsOf(members), d.now())
	if err != nil {
		return result, err
	}
	note := auditedCommand{command: beginCmd, action: "cluster.found", node: result.Node, detail: "from a backup; dropped members: " + formatMembers(members, result.Node)}
	if err := d.apply(m, append(cmds, d.withAudit(note))); err != nil {
		return result, err
	}
	result.Doubted = doubted
	if err := n.raft.Rebuild(m, result.Node, m.View().Term()+1); err != nil {
		return result, err
	}
	return result, n.identity.Save(dir)
}
