package enroll

import (
	"context"
	"fmt"

	"tocsin/cluster/consensus"
	"tocsin/cluster/nodeauth"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Names of the replicated records. recordJoin is a model.RecordPolicy; the others are
// model.RecordPKI.
const (
	// recordKeys holds a nodeauth.Ring. Its name dates from when the ring was used only for gossip.
	recordKeys    = "gossip"
	recordRemoved = "removed"
	recordJoin    = "join"
)

// storedCredentials returns the cluster key in the replicated state, and whether there is a readable
// one. The revision is set even if the record is unreadable.
func (m *Manager) storedCredentials() (nodeauth.Credentials, bool) {
	v := m.opts.Machine.View()
	rec, ok := v.Record(model.RecordPKI, recordKeys)
	if !ok {
		return nodeauth.Credentials{}, false
	}
	ring, err := nodeauth.ParseRing(rec.Body)
	return nodeauth.Credentials{Cluster: v.Cluster(), Ring: ring, Rev: rec.Rev}, err == nil
}

// putRecord proposes put. It returns false on a conflict.
func (m *Manager) putRecord(ctx context.Context, put command.PutRecord) (done bool, err error) {
	results, err := m.opts.Raft.Propose(ctx, put)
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

// checkAdmitsByPolicy returns an error unless join tokens and the join policy apply to this cluster.
func (m *Manager) checkAdmitsByPolicy() error {
	if m.UsesExternalCertificates() {
		return ErrExternalCertificates
	}
	if _, ok := m.storedCredentials(); !ok {
		return m.opts.Raft.NoQuorum(errNoKey)
	}
	return nil
}

var errChanged = model.Errorf(model.ErrConflict, "another change was made at the same time; try again")

// changeRecord proposes cmds on behalf of actor. It returns errChanged on a conflict.
func (m *Manager) changeRecord(ctx context.Context, actor model.Actor, cmds ...command.Command) error {
	results, err := m.opts.Raft.ProposeAs(ctx, actor, cmds...)
	if err != nil {
		return err
	}
	for _, r := range results {
		switch {
		case r.OK():
		case r.Code == command.CodeConflict:
			return errChanged
		default:
			return fmt.Errorf("%w: %s", consensus.ErrRejected, r.Detail)
		}
	}
	return nil
}
