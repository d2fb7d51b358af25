package recovery

import (
	"cmp"
	"crypto/rand"
	"errors"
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
)

// DataDir is the data directory of a stopped node. Its methods fail with store.ErrLocked if the
// node is running, and are not safe for concurrent use. The process must run as the directory's
// owner, because they create files and follow the links that the owner has made.
type DataDir struct {
	Path   string
	Now    func() time.Time // defaults to time.Now
	Logger *slog.Logger     // defaults to no logging
	// Actor is the author of the new cluster's first audit entry. If its name is empty, there is none.
	Actor model.Actor
}

// Member is a node of a Raft configuration, with its name and addresses from the state.
type Member struct {
	ID    model.NodeID `json:"id"`
	Name  string       `json:"name,omitempty"`
	Raft  string       `json:"raft_address"`
	API   string       `json:"api_address,omitempty"`
	Voter bool         `json:"voter"`
}

// membersInState returns the nodes that have a record in v.
func membersInState(v *fsm.View) (members []Member) {
	for n := range v.Nodes() {
		members = append(members, Member{ID: n.ID, Name: n.Name, Raft: n.Raft, API: n.API})
	}
	return members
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

// withAudit attaches the audit entry of a fork to c, with d.Actor as its author. The entry is stored
// in the state, because no node is running that could log it.
func (d DataDir) withAudit(c command.Command, node model.NodeID, detail string) command.Command {
	if d.Actor.Name == "" {
		return c
	}
	var token model.Token
	_, _ = rand.Read(token[:]) // never fails
	return command.SignedBy(d.Actor, node, token, command.As(c, "cluster.fork", string(node), detail))
}

// formatMembers lists the members' names and IDs.
func formatMembers(members []Member) string {
	var names []string
	for _, m := range members {
		names = append(names, strings.TrimSpace(m.Name+" "+string(m.ID)))
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

func (d DataDir) exists(name string) bool {
	_, err := os.Lstat(filepath.Join(d.Path, name))
	return err == nil
}
