package recovery

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
	"tocsin/store/atomicfile"
)

// DataDir is the data directory of a stopped node. Its methods fail with store.ErrLocked if the
// node is running, and are not safe for concurrent use. The process must run as the directory's
// owner, because they create files and follow the links that the owner has made.
type DataDir struct {
	Path   string
	Now    func() time.Time // defaults to time.Now
	Logger *slog.Logger     // defaults to no logging
	// Actor is recorded in the audit entries that MakeOnlyVoter and Bootstrap write. If its name is
	// empty, they write no audit entry.
	Actor model.Actor
	// Automatic is set if no operator is present who could repeat an interrupted recovery. RollBack
	// can then undo it, and only the newest backups are kept.
	Automatic bool
	// Permit, if set, is called by Bootstrap with the backup's state and members before any file
	// is moved into place. An error aborts the bootstrap.
	Permit func(*fsm.View, []Member) error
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

// stoppedNode is a stopped node whose state file is open.
type stoppedNode struct {
	identity datadir.Identity
	machine  *fsm.Machine
	raft     consensus.Files
	close    func() error
}

// open opens the state file in dir.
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
		raft:    consensus.NewFiles(filepath.Join(dir, datadir.RaftDir), log),
		close:   func() error { return errors.Join(m.Close(), state.Close()) },
	}, nil
}

func (d DataDir) now() time.Time {
	if d.Now == nil {
		return time.Now()
	}
	return d.Now()
}

// apply applies cmds directly to the state, as if they were the next log entries.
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
	return m.Sync() // the commands are in no Raft log, so they could not be replayed after a crash
}

// auditedCommand is a command with its audit entry.
type auditedCommand struct {
	command        command.Command
	action, detail string
	node           model.NodeID
}

// withAudit attaches an audit entry to the command, with d.Actor as its author. The entry is stored
// in the state, because no node is running that could log it.
func (d DataDir) withAudit(c auditedCommand) command.Command {
	if d.Actor.Name == "" {
		return c.command
	}
	var token model.Token
	_, _ = rand.Read(token[:]) // never fails
	return command.SignedBy(d.Actor, c.node, token, command.As(c.command, c.action, string(c.node), c.detail))
}

// formatMembers lists the members' names and IDs, leaving out the excluded node.
func formatMembers(members []Member, excluded model.NodeID) string {
	var names []string
	for _, m := range members {
		if m.ID != excluded {
			names = append(names, strings.TrimSpace(m.Name+" "+string(m.ID)))
		}
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

func (d DataDir) exists(name string) bool {
	_, err := os.Lstat(filepath.Join(d.Path, name))
	return err == nil
}

// rewrittenFiles lists the files that a recovery changes.
var rewrittenFiles = []string{datadir.IdentityFile, datadir.StateFile, datadir.RaftDir}

// backUp copies rewrittenFiles into a new subdirectory, and returns its path.
func (d DataDir) backUp() (string, error) {
	prefix := "before-recovery-"
	if d.Automatic {
		prefix = automaticBackupPrefix
		if err := d.pruneBackups(prefix); err != nil {
			return "", err
		}
	}
	dir := filepath.Join(d.Path, prefix+d.now().UTC().Format("20060102T150405.000Z"))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	for _, name := range rewrittenFiles {
		err := datadir.CopyTree(filepath.Join(dir, name), filepath.Join(d.Path, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", errors.Join(fmt.Errorf("back up %s: %w", name, err), os.RemoveAll(dir))
		}
	}
	if err := errors.Join(atomicfile.SyncDir(dir), atomicfile.SyncDir(d.Path)); err != nil || !d.Automatic {
		return dir, err
	}
	return dir, atomicfile.Write(filepath.Join(d.Path, unfinishedFile), []byte(filepath.Base(dir)))
}
