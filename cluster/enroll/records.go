package enroll

import (
	"context"
	"fmt"

	"tocsin/cluster/consensus"
	"tocsin/cluster/pki"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Names of the replicated records. recordJoin is a model.RecordPolicy; the others are
// model.RecordPKI.
const (
	recordAuthorities = "authorities"
	recordGossip      = "gossip"
	recordRemoved     = "removed"
	recordJoin        = "join"
)

// authorities returns the CAs in the replicated state, their revision, and whether there are any.
func (ca *CA) authorities() (pki.CARing, uint64, bool) {
	rec, ok := ca.opts.Machine.View().Record(model.RecordPKI, recordAuthorities)
	if !ok {
		return pki.CARing{}, 0, false
	}
	a, err := pki.ParseCARing(rec.Body)
	if err != nil {
		ca.opts.Logger.Error("Failed to read the cluster CA", "err", err)
		return pki.CARing{}, rec.Rev, false
	}
	return a, rec.Rev, true
}

// IsInitialized reports whether the replicated state has a CA, so that other nodes can join.
func (ca *CA) IsInitialized() bool { _, _, ok := ca.authorities(); return ok }

// gossipRing returns the gossip keys in the replicated state, if any, and their revision.
func (ca *CA) gossipRing() (pki.Ring, uint64) {
	rec, ok := ca.opts.Machine.View().Record(model.RecordPKI, recordGossip)
	if !ok {
		return pki.Ring{}, 0
	}
	ring, err := pki.ParseRing(rec.Body)
	if err != nil {
		ca.opts.Logger.Error("Failed to read the gossip keys", "err", err)
	}
	return ring, rec.Rev
}

// putRecord writes a record if its current revision is baseRev, which is 0 for a new record. It
// returns false on a conflict.
func (ca *CA) putRecord(ctx context.Context, kind model.RecordKind, name string, baseRev uint64, body []byte) (done bool, err error) {
	results, err := ca.opts.Raft.Propose(ctx, command.PutRecord{Record: kind, Name: name, BaseRev: baseRev, Body: body})
	if err != nil {
		return false, err
	}
	switch r := results[0]; {
	case r.OK():
		return true, nil
	case r.Code == command.CodeConflict:
		return false, nil
	default:
		return false, fmt.Errorf("%w: %s", consensus.ErrRejected, r.Detail)
	}
}

// requireAuthorities returns the cluster's CAs, or an error that explains why there are none.
func (ca *CA) requireAuthorities() (pki.CARing, error) {
	if ca.IsDisabled() {
		return pki.CARing{}, ErrExternalCertificates
	}
	a, _, ok := ca.authorities()
	if !ok {
		return a, ca.opts.Raft.NoQuorum(errNoCA)
	}
	return a, nil
}

// changeRecord proposes cmds on behalf of actor. It returns ErrRotationInProgress on a conflict.
func (ca *CA) changeRecord(ctx context.Context, actor model.Actor, cmds ...command.Command) error {
	results, err := ca.opts.Raft.ProposeAs(ctx, actor, cmds...)
	if err != nil {
		return err
	}
	for _, r := range results {
		switch {
		case r.OK():
		case r.Code == command.CodeConflict:
			return ErrRotationInProgress
		default:
			return fmt.Errorf("%w: %s", consensus.ErrRejected, r.Detail)
		}
	}
	return nil
}
