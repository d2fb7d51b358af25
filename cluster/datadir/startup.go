package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/fsm"
	"tocsin/store"
)

// What to do with a data folder whose Raft log is damaged or missing.
//
// Such a node may have voted, or acknowledged entries, and not know it any more.
// Under its old ID it could vote twice in one term. So it sets the folder aside
// and joins again under a new ID, as a node without a vote. Only a node that was
// alone has nobody to contradict: it goes on from its state, or from its newest
// snapshot.

// Startup is a node that is about to start. Identify comes first, then Repair.
type Startup struct {
	Dir     string // its data folder
	Raft    consensus.Files
	Machine *fsm.Machine
	// HasPeers: it was told to look for other nodes.
	HasPeers bool
	Now      func() time.Time
	Logger   *slog.Logger

	identity Identity
	isNewID  bool // it has just been given its ID
	raft     consensus.Contents
	damage   error // of the raft folder
}

// Identify says who the node is, and writes that down where the file does not say it.
// Nobody but this node may use the folder.
func (s *Startup) Identify() (Identity, error) {
	if err := s.Raft.CreateDir(); err != nil {
		return Identity{}, err
	}
	if s.raft, s.damage = s.Raft.Read(); s.damage != nil && !errors.Is(s.damage, store.ErrDamaged) {
		return Identity{}, s.damage
	}
	src, err := readIdentitySources(s.Dir, s.raft)
	if err != nil {
		return Identity{}, err
	}
	s.identity = src.resolve(s.Machine)
	problem := src.checkFile(s.identity)
	if problem == nil {
		return s.identity, nil
	}
	if s.identity.ID == "" {
		s.isNewID, s.identity.ID = true, NewNodeID()
	}
	if errors.Is(problem, fs.ErrNotExist) && !s.raft.HasLog {
		return s.identity, s.identity.Save(s.Dir) // a new node
	}
	aside, err := store.SetAside(filepath.Join(s.Dir, IdentityFile), s.Now())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s.identity, err
	}
	s.Logger.Error("the file of this node's identity is missing or damaged, and is written again", "cause", problem, "set_aside", aside, "id", s.identity.ID)
	return s.identity, s.identity.Save(s.Dir)
}

// Repair makes sure that Raft can start on its folder; it would panic on a damaged one. id
// is what Identify has said. It returns who the node is from now on; fresh: nothing of its
// state is left, and it has to found its cluster again, alone.
func (s *Startup) Repair(id Identity) (_ Identity, fresh bool, err error) {
	s.identity = id
	lost := s.damage
	if lost == nil {
		lost = s.checkComplete(s.raft)
	}
	if lost == nil {
		lost = s.replay()
	}
	if lost == nil {
		return s.identity, false, nil
	}
	aside, err := store.SetAside(s.Raft.Dir, s.Now())
	if err != nil {
		return s.identity, false, fmt.Errorf("set the raft folder aside: %w", err)
	}
	if err := s.Raft.CreateDir(); err != nil {
		return s.identity, false, err
	}
	s.Logger.Error("the raft log of this node is lost and was set aside", "cause", lost, "set_aside", aside)
	if s.wasAlone(s.raft) {
		return s.rebuildAlone(s.raft, aside)
	}
	id, err = s.assignNewID()
	return id, false, err
}

// replay brings the state file up to the log; Raft would do that only when it has a leader. It
// returns an error if the state needs a snapshot that is damaged: then Raft can never start.
func (s *Startup) replay() error {
	_, err := s.Raft.Replay(s.Machine, s.raft, s.raft.Committed)
	if err == nil || errors.Is(err, store.ErrDamaged) {
		return err
	}
	s.Logger.Warn("the raft log could not be replayed; the state may be old until there is a quorum", "err", err)
	return nil
}

// checkComplete says what the folder lacks, nil if it is complete.
func (s *Startup) checkComplete(raft consensus.Contents) error {
	applied := s.Machine.View().Index()
	snapshot := raft.Snapshot.Index
	switch {
	case !raft.HasLog && (applied > 0 || snapshot > 0 || s.identity.Member):
		return errors.New("the raft log is missing")
	case raft.Node != s.identity.ID && (raft.Node != "" || raft.Last > 0):
		return fmt.Errorf("the raft log is that of node %q", raft.Node)
	case max(raft.Last, snapshot) < applied:
		return fmt.Errorf("the raft log ends at %d, before the state, which has applied %d", max(raft.Last, snapshot), applied)
	case raft.Last > 0 && raft.First > snapshot+1:
		return fmt.Errorf("the raft log begins at %d, but the newest snapshot ends at %d", raft.First, snapshot)
	case raft.Last == 0 && snapshot == 0 && s.identity.Member:
		return errors.New("the raft log is empty")
	default:
		return nil
	}
}

// wasAlone reports whether nobody else can have been a member.
func (s *Startup) wasAlone(raft consensus.Contents) bool {
	if s.identity.HasOthers {
		return false
	}
	known := false
	for node := range s.Machine.View().Nodes() {
		if node.ID != s.identity.ID {
			return false
		}
		known = true
	}
	if known {
		return true
	}
	if raft.Snapshot.ID != "" {
		return len(raft.Snapshot.Servers) == 1
	}
	return !s.isNewID && !s.HasPeers
}

// assignNewID gives the node a new ID, under which it joins its cluster again.
func (s *Startup) assignNewID() (Identity, error) {
	old := s.identity
	if s.isNewID {
		return old, nil
	}
	id := Identity{ID: NewNodeID(), Cluster: old.Cluster, Replaces: old.ID, HasOthers: old.HasOthers}
	if err := id.Save(s.Dir); err != nil {
		return old, err
	}
	s.Logger.Warn("this node joins its cluster again under a new ID, because under the old one it might vote twice",
		"old", old.ID, "new", id.ID)
	return id, nil
}

// rebuildAlone rebuilds the log of a cluster of one from the state, or from the
// newest snapshot in aside if the state is lost too.
func (s *Startup) rebuildAlone(raft consensus.Contents, aside string) (id Identity, fresh bool, err error) {
	if s.Machine.View().Index() == 0 && raft.Snapshot.ID != "" {
		if err := (consensus.Files{Dir: aside, Logger: s.Raft.Logger}).Restore(s.Machine, raft.Snapshot.ID); err != nil {
			s.Logger.Error("the newest snapshot cannot be restored", "err", err)
		}
	}
	id = s.identity
	index := s.Machine.View().Index()
	if index == 0 {
		id.Member = false
		s.Logger.Error("nothing of the state is left; this node starts over. Configuration and silences have to be given again")
		return id, true, id.Save(s.Dir)
	}
	s.Logger.Warn("this node was alone in its cluster and goes on from its state; what it had acknowledged after that, if anything, is lost",
		"index", index)
	return id, false, s.Raft.Rebuild(s.Machine, id.ID, max(raft.Term, s.Machine.View().Term())+1)
}
