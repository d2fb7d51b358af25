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

// Write must not return an error while the state's WriteTo is still running, because the caller may
// then release the state.
func TestWriteWaitsForWriteTo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowState{wait: synctest.Wait}
		_, err := backup.Write(io.Discard, s, testOrigin())
		if !errors.Is(err, store.ErrNotSnapshot) {
			t.Fatalf("Write = %v, want ErrNotSnapshot", err)
		}
		if s.writing.Load() != 0 {
			t.Error("WriteTo was still running when Write returned")
		}
	})
}
