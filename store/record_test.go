package store_test

import (
	"bytes"
	"testing"

	"tocsin/fsm/model"
	"tocsin/store"
)

func recordNames(t *testing.T, s *store.State) (names []string) {
	t.Helper()
	err := s.View(func(tx *store.Tx) error {
		for r, err := range tx.Records() {
			if err != nil {
				return err
			}
			names = append(names, r.Name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// A restored file includes the records and the audit log, so its own snapshots are identical.
func TestRestoreRecords(t *testing.T) {
	s := openState(t, statePath(t), noSync)
	populate(t, s, "c1", 42, 3)
	update(t, s, func(tx *store.Tx) error {
		for _, r := range []model.Record{{Kind: 2, Name: "b"}, {Kind: 1, Name: "z"}, {Kind: 2, Name: "a"}, {Kind: 2, Name: "gone"}} {
			if err := tx.PutRecord(&r); err != nil {
				return err
			}
		}
		for seq := uint64(1); seq <= 3; seq++ {
			if err := tx.PutAudit(&model.AuditEntry{Seq: seq, Action: "a.b"}); err != nil {
				return err
			}
		}
		if err := tx.DeleteAudit(1); err != nil {
			return err
		}
		return tx.DeleteRecord(2, "gone")
	})
	other := openState(t, statePath(t), noSync)
	if err := other.Restore(bytes.NewReader(dump(t, s)), nil); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(dump(t, other), dump(t, s)) {
		t.Error("the restored state differs from the original")
	}
	if got := recordNames(t, other); len(got) != 3 || got[0] != "z" || got[1] != "a" || got[2] != "b" {
		t.Errorf("record names = %v, want [z a b]", got)
	}
	err := other.View(func(tx *store.Tx) error {
		var seqs []uint64
		for a, err := range tx.Audit(0) {
			if err != nil {
				return err
			}
			seqs = append(seqs, a.Seq)
		}
		if len(seqs) != 2 || seqs[0] != 3 || seqs[1] != 2 {
			t.Errorf("audit entries = %v, want [3 2]", seqs)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
