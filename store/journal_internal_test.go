package store

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// fakeDisk is an in-memory local file that can be made to hang or be full.
type fakeDisk struct {
	mu     sync.Mutex // guards the fields below
	stored changes
	writes int
	full   bool
	hang   chan struct{}
}

var errFull = errors.New("no space left")

func (d *fakeDisk) write(all changes) error {
	d.mu.Lock()
	hang := d.hang
	d.mu.Unlock()
	if hang != nil {
		<-hang
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writes++
	if d.full {
		return errFull
	}
	for bucket, values := range all {
		if d.stored[bucket] == nil {
			d.stored[bucket] = make(map[string][]byte)
		}
		maps.Copy(d.stored[bucket], values)
		maps.DeleteFunc(d.stored[bucket], func(_ string, value []byte) bool { return value == nil })
	}
	return nil
}

func (d *fakeDisk) setFaults(full bool, hang chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full, d.hang = full, hang
}

// sends returns the phase of each send in the file, by the first byte of its token.
func (d *fakeDisk) sends(t *testing.T) map[byte]model.SendPhase {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make(map[byte]model.SendPhase)
	for token, b := range d.stored[string(bucketSends)] {
		var s model.Send
		if err := wire.Decode(b, &s); err != nil {
			t.Error(err)
		}
		out[token[0]] = s.Phase
	}
	return out
}

func withJournal(t *testing.T, test func(t *testing.T, j *Journal, d *fakeDisk)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d := &fakeDisk{stored: make(changes)}
		j := startJournal(nil, d.write, Options{})
		defer j.stop()
		test(t, j, d)
	})
}

func send(n byte, phase model.SendPhase) model.Send {
	return model.Send{Key: model.DeliveryKey{Group: "g"}, Token: model.Token{n}, Phase: phase}
}

func TestJournalBatchesWrites(t *testing.T) {
	withJournal(t, func(t *testing.T, j *Journal, d *fakeDisk) {
		for n := range byte(100) {
			j.PutSend(send(n, model.SendBegun))
		}
		j.DropSend(model.Token{7})
		time.Sleep(begunDelay)
		synctest.Wait()
		if got := d.sends(t); len(got) != 99 || d.writes != 1 {
			t.Errorf("%d sends after %d writes, want 99 after one", len(got), d.writes)
		}
		// A completed send is not delayed by a change that may wait longer.
		j.PutSend(send(100, model.SendBegun))
		j.PutSend(send(1, model.SendDone))
		time.Sleep(putDelay)
		synctest.Wait()
		if got := d.sends(t); got[1] != model.SendDone || d.writes != 2 {
			t.Errorf("send 1 has phase %v after %d writes, want done after 2", got[1], d.writes)
		}
		for n := range byte(101) {
			j.DropSend(model.Token{n})
		}
		time.Sleep(dropDelay)
		synctest.Wait()
		if got := d.sends(t); len(got) != 0 || d.writes != 3 {
			t.Errorf("sends on disk = %v after %d writes, want none after 3", got, d.writes)
		}
		if len(j.next.changes) != 0 {
			t.Error("changes are still pending after they were written")
		}
		// Stopping writes the pending changes.
		j.PutSend(send(1, model.SendBegun))
		j.stop()
		if got := d.sends(t); len(got) != 1 {
			t.Errorf("sends on disk after stop = %v, want one", got)
		}
	})
}

// A full disk delays no caller, and all records are correct once there is space (I15).
func TestJournalOnAFullDisk(t *testing.T) {
	withJournal(t, func(t *testing.T, j *Journal, d *fakeDisk) {
		d.setFaults(true, nil)
		j.PutSend(send(1, model.SendBegun))
		j.PutSend(send(2, model.SendBegun))
		time.Sleep(time.Second)
		j.PutSend(send(1, model.SendDone))
		j.DropSend(model.Token{2})
		time.Sleep(2 * time.Second)
		if got := testutil.ToFloat64(j.failed); d.writes != 1 || got != 1 {
			t.Errorf("%d writes and %v counted failures in three seconds, want one of each", d.writes, got)
		}
		// Sync reports a failure, or the recovery, immediately.
		began := time.Now()
		if err := j.Sync(t.Context()); !errors.Is(err, errFull) {
			t.Errorf("Sync on a full disk = %v, want errFull", err)
		}
		d.setFaults(false, nil)
		if err := j.Sync(t.Context()); err != nil || time.Since(began) != 0 {
			t.Errorf("Sync once the disk has space = %v after %v, want nil immediately", err, time.Since(began))
		}
		if got := d.sends(t); !maps.Equal(got, map[byte]model.SendPhase{1: model.SendDone}) {
			t.Errorf("sends on disk once it has space = %v, want only send 1, done", got)
		}
		// Without a Sync, the write is retried automatically.
		d.setFaults(true, nil)
		j.DropSend(model.Token{1})
		time.Sleep(dropDelay)
		synctest.Wait()
		d.setFaults(false, nil)
		time.Sleep(journalRetryInterval)
		synctest.Wait()
		if got := d.sends(t); len(got) != 0 {
			t.Errorf("sends on disk after the retry = %v, want none", got)
		}
	})
}

// A hanging disk blocks only Sync, and only until its context ends. Memory use stays within the
// limit (I15).
func TestJournalOnAHangingDisk(t *testing.T) {
	withJournal(t, func(t *testing.T, j *Journal, d *fakeDisk) {
		hang := make(chan struct{})
		d.setFaults(false, hang)
		began := time.Now()
		j.PutSend(send(3, model.SendDone))
		time.Sleep(time.Second) // the write is now in progress
		for n := range maxChanges + 1 {
			j.PutSend(model.Send{Token: model.Token{9, byte(n), byte(n >> 8)}, Phase: model.SendBegun})
		}
		j.PutOverlay(model.Overlay{Origin: "a"}) // overlays have their own limit
		if got := testutil.ToFloat64(j.lost); got != 1 {
			t.Errorf("%v changes are lost, want 1", got)
		}
		for n := range maxChanges {
			j.DropSend(model.Token{9, byte(n), byte(n >> 8)})
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("%v elapsed, want 1s: calls must not block on the disk", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := j.Sync(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Sync on a hanging disk = %v, want DeadlineExceeded", err)
		}
		d.setFaults(false, nil)
		close(hang)
		if err := j.Sync(t.Context()); err != nil {
			t.Error(err)
		}
		if got := d.sends(t); !maps.Equal(got, map[byte]model.SendPhase{3: model.SendDone}) || len(d.stored[string(bucketOverlays)]) != 1 {
			t.Errorf("sends on disk after it has recovered = %v, want only send 3, done, and one overlay", got)
		}
	})
}

func TestSendThatIsSettledAtOnceIsNotWritten(t *testing.T) {
	withJournal(t, func(t *testing.T, j *Journal, d *fakeDisk) {
		for n := range byte(100) { // one send is in progress at any time
			j.PutSend(send(n, model.SendBegun))
			time.Sleep(putDelay / 3)
			j.PutSend(send(n, model.SendDone))
			time.Sleep(putDelay / 2)
			j.DropSend(model.Token{n})
		}
		time.Sleep(2 * dropDelay)
		synctest.Wait()
		if d.writes != 0 {
			t.Errorf("%d writes, want none", d.writes)
		}
	})
}
