package backup_test

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"tocsin/fsm/backup"
	"tocsin/store"
)

// slowState writes an invalid snapshot, and is slow to return after its reader has failed.
type slowState struct {
	writing atomic.Int32
	wait    func()
}

func (s *slowState) WriteTo(w io.Writer) (int64, error) {
	s.writing.Add(1)
	defer s.writing.Add(-1)
	n, err := w.Write(bytes.Repeat([]byte{'x'}, 1<<20))
	s.wait()
	return int64(n), err
}

// Write stops reading the state before it returns an error, because the caller may then release it.
func TestWriteEndsAfterItsReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowState{wait: synctest.Wait}
		_, err := backup.Write(io.Discard, s, about())
		if !errors.Is(err, store.ErrNotSnapshot) {
			t.Fatalf("got %v, want that it is no state", err)
		}
		if s.writing.Load() != 0 {
			t.Error("the state is read on after the error")
		}
	})
}
