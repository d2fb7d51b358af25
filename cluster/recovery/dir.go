package recovery

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/incarnation"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
	"tocsin/store/atomicfile"
)

// DataDir is the data folder of a node that does not run. Its methods are for one
// goroutine, and refuse a folder that is in use.
type DataDir struct {
	Path   string
	Now    func() time.Time // nil: time.Now
	Logger *slog.Logger     // nil: nothing is logged
	// Actor is who does it, for the audit entry that MakeOnlyVoter and Found write into the state.
	// Without a name there is none.
	Actor model.Actor
	// Permit is called by Found with the backup's cluster and nodes, before any file is kept. An
	// error aborts. Nil permits everything.
	Permit func(model.ClusterID, []Member) error
}

// Member is a node of a Raft configuration, with its name and addresses from the state.
type Member struct {
	ID    model.NodeID `json:"id"`
	Name  string       `json:"name,omitempty"`
	Raft  string       `json:"raft_address"`
	API   string       `json:"api_address,omitempty"`
	Voter bool         `json:"voter"`
}

func idsOf(members []Member) []model.NodeID {
	out := make([]model.NodeID, len(members))
	for i, m := range members {
		out[i] = m.ID
	}
	return out
}

// Errors of folders.
var (
	// ErrDirInUse says that a folder belongs to a node already.
	ErrDirInUse = errors.New("the folder holds a node's data already")
)

// BootstrapResult describes a cluster that was founded from a backup.
type BootstrapResult struct {
	Cluster model.ClusterID
	// Node is the ID of its first node.
	Node model.NodeID
	// Index and StateHash are those of the backup, before the first command of the new generation.
	Index, StateHash uint64
	// Doubted counts records of notifications that are now uncertain, Nodes the nodes of the old
	// cluster that are forgotten.
	Doubted, Nodes int
}

// Bootstrap makes an empty folder that of the first node of a cluster. The cluster continues from a
// backup, under the same cluster ID. The node is new and the only one; the others join with
// empty folders. On an error the folder is as before.
//
// Errors: ErrFolderUsed, those of store.State.Restore and of the disk.
func (d DataDir) Bootstrap(state io.Reader) (BootstrapResult, error) {
	out, err := d.bootstrap(state)
	if err != nil {
		return BootstrapResult{}, fmt.Errorf("found a cluster in %s: %w", d.Path, err)
	}
	return out, nil
}

func (d DataDir) bootstrap(state io.Reader) (out BootstrapResult, err error) {
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return out, err
	}
	for _, name := range []string{datadir.IdentityFile, datadir.StateFile, datadir.LocalFile, datadir.RaftDir} {
		if _, err := os.Lstat(filepath.Join(d.Path, name)); !errors.Is(err, fs.ErrNotExist) {
			return out, errors.Join(fmt.Errorf("%w: there is %s", ErrDirInUse, name), err)
		}
	}
	work := filepath.Join(d.Path, ".founding")
	if err := os.RemoveAll(work); err != nil {
		return out, err
	}
	defer os.RemoveAll(work)
	if out, err = d.bootstrapIn(work, state); err != nil {
		return out, err
	}
	// The identity comes last: a folder without one belongs to no node.
	for _, name := range []string{datadir.RaftDir, datadir.StateFile, datadir.IdentityFile} {
		if err := os.Rename(filepath.Join(work, name), filepath.Join(d.Path, name)); err != nil {
			return out, err
		}
	}
	return out, errors.Join(d.chown(), atomicfile.SyncDir(d.Path))
}

// bootstrapIn makes the files of the first node in a folder of their own.
func (d DataDir) bootstrapIn(dir string, state io.Reader) (out BootstrapResult, err error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return out, err
	}
	n, err := d.open(dir)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	if err := n.raft.Make(); err != nil {
		return out, err
	}
	m := n.machine
	if err := m.Restore(state); err != nil {
		return out, err
	}
	v := m.View()
	if v.Cluster() == "" {
		return out, errors.New("the backup is of no cluster: it was made before there was one")
	}
	out = BootstrapResult{Cluster: v.Cluster(), Index: v.Index(), StateHash: v.StateHash()}
	var members []Member
	for old := range v.Nodes() {
		members = append(members, Member{ID: old.ID, Name: old.Name, Raft: old.Raft, API: old.API})
	}
	out.Nodes = len(members)
	if d.Permit != nil {
		if err := d.Permit(out.Cluster, members); err != nil {
			return BootstrapResult{}, err
		}
	}
	n.identity = datadir.Identity{ID: datadir.NewNodeID(), Cluster: out.Cluster, Member: true}
	out.Node = n.identity.ID
	cmds, doubted := backup.ForNewCluster(v)
	next := incarnation.Record{Node: out.Node, Backup: true}
	begin, err := next.BeginNext(v, idsOf(members), d.now())
	if err != nil {
		return out, err
	}
	note := auditedCommand{command: begin, action: "cluster.found", node: out.Node, detail: "from a backup; forgotten: " + formatMembers(members, out.Node)}
	if err := d.apply(m, append(cmds, d.withAudit(note))); err != nil {
		return out, err
	}
	out.Doubted = doubted
	if err := n.raft.Rebuild(m, out.Node, m.View().Term()+1); err != nil {
		return out, err
	}
	return out, n.identity.Save(dir)
}

// stoppedNode is a node that does not run, with its state open.
type stoppedNode struct {
	identity datadir.Identity
	machine  *fsm.Machine
	raft     consensus.Files
	close    func() error
}

// open opens the state in a folder.
func (d DataDir) open(dir string) (*stoppedNode, error) {
	log := d.Logger
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	state, err := store.OpenState(filepath.Join(dir, datadir.StateFile), store.Options{Now: d.Now})
	if err != nil {
		return nil, err
	}
	m, err := fsm.Open(fsm.Options{State: state, Logger: d.Logger})
	if err != nil {
		return nil, errors.Join(err, state.Close())
	}
	return &stoppedNode{
		machine: m,
		raft:    consensus.FilesIn(filepath.Join(dir, datadir.RaftDir), log),
		close:   func() error { return errors.Join(m.Close(), state.Close()) },
	}, nil
}

func (d DataDir) now() time.Time {
	if d.Now == nil {
		return time.Now()
	}
	return d.Now()
}

// apply applies commands as log entries that follow the state.
func (d DataDir) apply(m *fsm.Machine, cmds []command.Command) error {
	for _, batch := range backup.Batches(cmds) {
		b, err := command.Encode(command.Envelope{Stamp: model.Millis(d.now().UnixMilli()), Commands: batch})
		if err != nil {
			return err
		}
		v := m.View()
		entry := fsm.LogEntry{Index: v.Index() + 1, Term: v.Term(), Data: b}
		if _, err := m.ApplyBatch([]fsm.LogEntry{entry}); err != nil {
			return err
		}
	}
	return m.Sync() // no log has them
}

// auditedCommand is a command with its audit entry.
type auditedCommand struct {
	command        command.Command
	action, detail string
	node           model.NodeID
}

// withAudit returns the command with its audit entry, in the name of f.By. No node runs, so the
// state is the only place to record it.
func (d DataDir) withAudit(c auditedCommand) command.Command {
	if d.Actor.Name == "" {
		return c.command
	}
	var token model.Token
	_, _ = rand.Read(token[:]) // never fails
	return command.SignedBy(d.Actor, c.node, token, command.As(c.command, c.action, string(c.node), c.detail))
}

// formatMembers names the members except one, for people.
func formatMembers(members []Member, except model.NodeID) string {
	var names []string
	for _, m := range members {
		if m.ID != except {
			names = append(names, strings.TrimSpace(m.Name+" "+string(m.ID)))
		}
	}
	return cmp.Or(strings.Join(names, ", "), "nobody")
}

// chown gives the files to the owner of the folder. Root may have created them for the
// service's user.
func (d DataDir) chown() error {
	info, err := os.Stat(d.Path)
	if err != nil {
		return err
	}
	uid, gid, ok := ownerOf(info)
	if !ok || os.Geteuid() != 0 || uid == 0 {
		return nil
	}
	return filepath.WalkDir(d.Path, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, uid, gid))
	})
}
