package fsmtest

import (
	"errors"
	"testing"

	"tocsin/fsm/model"
	"tocsin/store"
)

// AlterSilence changes the first silence in the state file of a stopped node, as a bug in the state machine
// would. The file's checksum stays valid, so only a comparison with other nodes reveals the change.
func AlterSilence(t testing.TB, path string, alter func(*model.Silence)) {
	t.Helper()
	state, err := store.OpenState(path, store.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	err = state.Update(func(tx *store.Tx) error {
		for s, err := range tx.Silences() {
			if err != nil {
				return err
			}
			alter(s)
			return tx.PutSilence(s)
		}
		return errors.New("it has no silence")
	})
	if err := errors.Join(err, state.Close()); err != nil {
		t.Fatalf("alter %s: %v", path, err)
	}
}
