package enroll

import (
	"context"
	"fmt"

	"tocsin/cluster/consensus"
	"tocsin/cluster/pki"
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

// requireAuthorities returns the cluster's authorities, or why it has none.
func (ca *CA) requireAuthorities() (pki.Authorities, error) {
	if ca.IsDisabled() {
		return pki.Authorities{}, ErrExternalCertificates
	}
	a, _, ok := ca.authorities()
	if !ok {
		return a, ca.opts.Raft.NoQuorum(errNoCA)
	}
	return a, nil
}

// changeRecord proposes cmds in the name of who. On a conflict it returns ErrKeysChanging.
func (ca *CA) changeRecord(ctx context.Context, actor model.Actor, cmds ...command.Command) error {
	results, err := ca.opts.Raft.ProposeAs(ctx, actor, cmds...)
	if err != nil {
		return err
	}
	for _, r := range results {
		switch {
		case r.Done():
		case r.Code == command.CodeConflict:
			return ErrRotationInProgress
		default:
			return fmt.Errorf("%w: %s", consensus.ErrRejected, r.Detail)
		}
	}
	return nil
}
