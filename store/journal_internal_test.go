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

// disk is an in-memory local file that can be made to hang or be full.
type disk struct {
	mu     sync.Mutex // guards the fields below
	kept   changes
	writes int
	full   bool
	hang   chan struct{}
}

var errFull = errors.New("no space left")

func (d *disk) write(all changes) error {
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
		if d.kept[bucket] == nil {
			d.kept[bucket] = make(map[string][]byte)
		}
		maps.Copy(d.kept[bucket], values)
		maps.DeleteFunc(d.kept[bucket], func(_ string, value []byte) bool { return value == nil })
	}
	return nil
}

func (d *disk) set(full bool, hang chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full, d.hang = full, hang
}

// sends returns the phase of each send in the file, by the first byte of its token.
func (d *disk) sends(t *testing.T) map[byte]model.SendPhase {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make(map[byte]model.SendPhase)
	for token, b := range d.kept[string(bucketSends)] {
		var s model.Send
		if err := wire.Decode(b, &s); err != nil {
			t.Error(err)
		}
		out[token[0]] = s.Phase
	}
	return out
}

func withJournal(t *testing.T, test func(t *testing.T, j *Journal, d *disk)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d := &disk{kept: make(changes)}
		j := startJournal(nil, d.write, Options{})
		defer j.stop()
		test(t, j, d)
	})
}

func send(n byte, phase model.SendPhase) model.Send {
	return model.Send{Key: model.DeliveryKey{Group: "g"}, Token: model.Token{n}, Phase: phase}
}

func TestJournalWritesTogether(t *testing.T) {
	withJournal(t, func(t *testing.T, j *Journal, d *disk) {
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
			t.Errorf("send 1 is %v after %d writes", got[1], d.writes)
		}
		for n := range byte(101) {
			j.DropSend(model.Token{n})
		}
		time.Sleep(dropDelay)
		synctest.Wait()
		if got := d.sends(t); len(got) != 0 || d.writes != 3 {
			t.Errorf("%v after %d writes", got, d.writes)
		}
		if len(j.next.changes) != 0 {
			t.Error("it remembers what is written")
		}
		// Stopping writes the pending changes.
		j.PutSend(send(1, model.SendBegun))
		j.stop()
		if got := d.sends(t); len(got) != 1 {
			t.Errorf("after the end: %v", got)
		}
	})
}

// A full disk delays no caller, and all records are correct once there is space (I15).
func TestJournalOnAFullDisk(t *testing.T) {
	withJournal(t, func(t *testing.T, j *Journal, d *disk) {
		d.set(true, nil)
		j.PutSend(send(1, model.SendBegun))
		j.PutSend(send(2, model.SendBegun))
		time.Sleep(time.Second)
		j.PutSend(send(1, model.SendDone))
		j.DropSend(model.Token{2})
		time.Sleep(2 * time.Second)
		if got := testutil.ToFloat64(j.failed); d.writes != 1 || got != 1 {
			t.Errorf("%d writes in three seconds, %v counted", d.writes, got)
		}
		// Sync reports a failure, or the recovery, immediately.
		began := time.Now()
		if err := j.Sync(t.Context()); !errors.Is(err, errFull) {
			t.Errorf("sync on a full disk: %v", err)
		}
		d.set(false, nil)
		if err := j.Sync(t.Context()); err != nil || time.Since(began) != 0 {
			t.Errorf("sync when there is room: %v after %v", err, time.Since(began))
		}
		if got := d.sends(t); !maps.Equal(got, map[byte]model.SendPhase{1: model.SendDone}) {
			t.Errorf("when there is room: %v", got)
		}
		// Without a Sync, the write is retried automatically.
		d.set(true, nil)
		j.DropSend(model.Token{1})
		time.Sleep(dropDelay)
		synctest.Wait()
		d.set(false, nil)
		time.Sleep(journalRetryInterval)
		synctest.Wait()
		if got := d.sends(t); len(got) != 0 {
			t.Errorf("after the retry: %v", got)
		}
	})
}

// A hanging disk blocks callers only as long as they choose, and memory use stays within the limit
// (I15).
func TestJournalOnAHangingDisk(t *testing.T) {
	withJournal(t, func(t *testing.T, j *Journal, d *disk) {
		hang := make(chan struct{})
		d.set(false, hang)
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
			t.Errorf("it took %v", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := j.Sync(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("sync on a disk that hangs: %v", err)
		}
		d.set(false, nil)
		close(hang)
		if err := j.Sync(t.Context()); err != nil {
			t.Error(err)
		}
		if got := d.sends(t); !maps.Equal(got, map[byte]model.SendPhase{3: model.SendDone}) || len(d.kept[string(bucketOverlays)]) != 1 {
			t.Errorf("when the disk is back: %v", got)
		}
	})
}

func TestSendThatIsSettledAtOnceIsNotWritten(t *testing.T) {
	withJournal(t, func(t *testing.T, j *Journal, d *disk) {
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
