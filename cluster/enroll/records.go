package enroll

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/pki"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The records of the kind model.RecordPKI, and of model.RecordPolicy.
const (
	recordAuthorities = "authorities"
	recordGossip      = "gossip"
	recordRemoved     = "removed"
	recordJoin        = "join"
)

// authorities returns the state's authorities and their revision; false if it has none.
func (ca *CA) authorities() (pki.Authorities, uint64, bool) {
	rec, ok := ca.opts.Machine.View().Record(model.RecordPKI, recordAuthorities)
	if !ok {
		return pki.Authorities{}, 0, false
	}
	a, err := pki.ParseAuthorities(rec.Body)
	if err != nil {
		ca.opts.Logger.Error("the cluster's authorities cannot be read", "err", err)
		return pki.Authorities{}, rec.Rev, false
	}
	return a, rec.Rev, true
}

// IsInitialized reports whether the state has an authority, so that others can join.
func (ca *CA) IsInitialized() bool { _, _, ok := ca.authorities(); return ok }

// gossipRing returns the state's gossip keys, which may be none, and their revision.
func (ca *CA) gossipRing() (pki.Ring, uint64) {
	rec, ok := ca.opts.Machine.View().Record(model.RecordPKI, recordGossip)
	if !ok {
		return pki.Ring{}, 0
	}
	ring, err := pki.ParseRing(rec.Body)
	if err != nil {
		ca.opts.Logger.Error("the keys of the gossip cannot be read", "err", err)
	}
	return ring, rec.Rev
}

// Removed returns the removed nodes, with the time of each removal.
func (ca *CA) Removed() map[model.NodeID]time.Time {
	var out map[model.NodeID]time.Time
	if rec, ok := ca.opts.Machine.View().Record(model.RecordPKI, recordRemoved); ok {
		if err := json.Unmarshal(rec.Body, &out); err != nil {
			ca.opts.Logger.Error("the list of removed nodes cannot be read", "err", err)
		}
	}
	return out
}

// IsRemoved reports whether a node was removed from the cluster.
func (ca *CA) IsRemoved(id model.NodeID) bool {
	_, ok := ca.Removed()[id]
	return ok
}

// putRecord writes a record if its revision is base (0 for a new one). It reports false on a
// conflict.
func (ca *CA) putRecord(ctx context.Context, kind model.RecordKind, name string, base uint64, body []byte) (done bool, err error) {
	results, err := ca.opts.Raft.Propose(ctx, command.PutRecord{Record: kind, Name: name, BaseRev: base, Body: body})
	if err != nil {
		return false, err
	}
	switch r := results[0]; {
	case r.Done():
		return true, nil
	case r.Code == command.CodeConflict:
		return false, nil
	default:
		return false, fmt.Errorf("%w: %s", consensus.ErrRejected, r.Detail)
	}
}

// A member follows the authorities, the gossip keys and the removed nodes in the replicated state.

// renewalCheckInterval is how often a node checks whether its certificate is due for renewal.
const renewalCheckInterval = time.Minute

// Sync updates this node's certificate, gossip keys and list of removed nodes from its state.
func (ca *CA) Sync() {
	if ca.opts.Trust == nil {
		return
	}
	removed := make(map[model.NodeID]bool)
	for id := range ca.Removed() {
		removed[id] = true
	}
	ca.opts.Trust.SetRemoved(removed)
	if !ca.opts.Trust.External() {
		if a, rev, ok := ca.authorities(); ok {
			ring, _ := ca.gossipRing()
			if _, err := ca.opts.Trust.Follow(a, rev, ring); err != nil {
				ca.opts.Logger.Error("this node's certificate cannot be kept up; it will be tried again", "err", err)
			}
		}
	}
	ca.applyGossipKeys()
}

// observe wakes runFollow when records change.
func (ca *CA) observe(c fsm.Change) {
	if !c.Records {
		return
	}
	select {
	case ca.changed <- struct{}{}:
	default:
	}
}

// runSync follows the state until ctx ends.
func (ca *CA) runSync(ctx context.Context) {
	wait := renewalCheckInterval
	for {
		t := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			t.Stop()
			return
		case <-ca.changed:
		case <-t.C:
		}
		t.Stop()
		ca.Sync()
		wait = renewalCheckInterval
		if again := ca.opts.Port.CloseRefused(); again > 0 {
			wait = again
		}
	}
}

// maxRemovals bounds the list of removed nodes, so that its record fits model.MaxRecordBytes; the
// oldest are dropped. Entries never expire: a removed node that still runs has the authority's key,
// and can renew its own certificate.
const maxRemovals = 256

// SetRemoved adds a node to the list of removed nodes, or takes it off.
func (ca *CA) SetRemoved(ctx context.Context, t *consensus.Term, id model.NodeID, removed bool) error {
	list := ca.Removed()
	if _, is := list[id]; is == removed {
		return nil
	}
	next := maps.Clone(list)
	if next == nil {
		next = make(map[model.NodeID]time.Time)
	}
	delete(next, id)
	if removed {
		trimRemovals(next, maxRemovals-1)
		next[id] = ca.opts.Now().UTC().Truncate(time.Second)
	}
	body, err := json.Marshal(next)
	if err != nil {
		return err
	}
	// The leader alone changes it, one change at a time.
	_, err = t.Propose(ctx, command.PutRecord{Record: model.RecordPKI, Name: recordRemoved, BaseRev: model.AnyRev, Body: body})
	return err
}

// trimRemovals leaves at most keep nodes in a list: those removed last.
func trimRemovals(list map[model.NodeID]time.Time, keep int) {
	if len(list) <= keep {
		return
	}
	oldest := slices.SortedFunc(maps.Keys(list), func(a, b model.NodeID) int {
		return cmp.Or(list[a].Compare(list[b]), cmp.Compare(a, b))
	})
	for _, id := range oldest[:len(list)-keep] {
		delete(list, id)
	}
}
