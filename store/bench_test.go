package store_test

import (
	"path/filepath"
	"testing"

	"tocsin/fsm/model"
	"tocsin/store"
)

// BenchmarkTransactions measures small transactions on a file of 10 MB.
func BenchmarkTransactions(b *testing.B) {
	s, err := store.OpenState(filepath.Join(b.TempDir(), "state.db"), noSync)
	noError(b, err)
	defer s.Close()
	noError(b, s.Update(func(tx *store.Tx) error { return tx.PutConfig(&model.ConfigVersion{Rev: 1, YAML: make([]byte, 10e6)}) }))
	noError(b, s.Sync())
	put := func(tx *store.Tx) error { return tx.PutEntry(entry(1)) }
	b.Run("View", func(b *testing.B) {
		for b.Loop() {
			_ = s.View(func(tx *store.Tx) error { _, err := tx.Meta(); return err })
		}
	})
	b.Run("Update", func(b *testing.B) {
		for b.Loop() {
			_ = s.Update(put)
		}
	})
	b.Run("Sync", func(b *testing.B) {
		for b.Loop() {
			_, _ = s.Update(put), s.Sync()
		}
	})
}
