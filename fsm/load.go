package fsm

import (
	"iter"
	"slices"

	"tocsin/fsm/model"
	"tocsin/store"
)

func (v *View) meta() store.Meta {
	return store.Meta{
		Cluster: v.cluster, Index: v.index, Term: v.term, Hash: v.hash, MinVersion: v.minVersion,
		SilenceRev: v.silenceRev, RevFloor: v.revFloor, HistorySeq: v.historySeq, AuditSeq: v.auditSeq,
	}
}

// load builds a view from the state file.
func load(tx *store.Tx) (*View, error) {
	v := newView()
	m, err := tx.Meta()
	if err != nil {
		return nil, err
	}
	v.cluster = m.Cluster
	v.index = m.Index
	v.term = m.Term
	v.hash = m.Hash
	v.minVersion = m.MinVersion
	v.silenceRev = m.SilenceRev
	v.revFloor = m.RevFloor
	v.historySeq = m.HistorySeq
	v.historyLen = tx.CountDeliveries()
	v.auditSeq = m.AuditSeq
	if err := forEach(tx.Entries(), v.setEntry); err != nil {
		return nil, err
	}
	if err := forEach(tx.Silences(), func(sil *model.Silence) { v.silences.Set(sil) }); err != nil {
		return nil, err
	}
	if err := forEach(tx.Nodes(), func(n *model.Node) { v.nodes.Set(*n) }); err != nil {
		return nil, err
	}
	if err := forEach(tx.Records(), func(r *model.Record) { v.records.Set(r) }); err != nil {
		return nil, err
	}
	v.recordRev, v.contentSum = v.index, tx.Checksum()
	if v.recentAudit, err = loadRecentAudit(tx); err != nil {
		return nil, err
	}
	err = forEach(tx.Configs(), func(c *model.ConfigVersion) {
		if v.config == nil {
			v.config = c // the first is the newest
		}
		v.configs = append(v.configs, newConfigRef(c))
	})
	slices.Reverse(v.configs)
	return v, err
}

func forEach[T any](records iter.Seq2[*T, error], do func(*T)) error {
	for r, err := range records {
		if err != nil {
			return err
		}
		do(r)
	}
	return nil
}
