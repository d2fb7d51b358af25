package store

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// Journal writes what a node sends into its local file, from one goroutine. Its callers
// do not wait for the disk, unless they call Sync: a disk that hangs or is full must not
// delay a notification (I15). All changes that wait are written in one transaction, of each
// record only the newest state. Failed writes are retried.
type Journal struct {
	write        func(changes) error
	log          *slog.Logger
	timer        *time.Timer // fires when the next write is due
	lost, failed prometheus.Counter
	end          context.CancelFunc
	ended        chan struct{}

	mu   sync.Mutex // guards the rest
	next *batch
	// fresh are the sends that neither the file nor next has a record of. Most are settled
	// before they are due, and cost no write at all.
	fresh map[model.Token]freshSend
	due   time.Time // zero: nothing waits
	// failing: the last write failed.
	failing bool
}

// changes are the new values of records, by bucket and key. nil deletes the record.
type changes map[string]map[string][]byte

type freshSend struct {
	model.Send
	due time.Time
}

// batch is what one transaction writes.
type batch struct {
	changes changes
	done    chan struct{} // closed after the write
	err     error         // of the write, valid after done
}

func newBatch() *batch {
	return &batch{changes: make(changes), done: make(chan struct{})}
}

const (
	// maxChanges limits the changes of each bucket that wait. More are lost, and counted.
	maxChanges = 16_384
	// journalRetry is the time between retries after a failure.
	journalRetry = 5 * time.Second
)

// The longest that a change waits for others. A message that arrived is the most urgent: it
// is sent again if a crash comes first. The record of a message that is being sent only
// tells the next start how long to wait, and one that is not needed any more does no harm.
const (
	putDelay   = 5 * time.Millisecond
	begunDelay = 50 * time.Millisecond
	dropDelay  = time.Second
)

// startJournal runs a journal until stop is called.
func startJournal(write func(changes) error, o Options) *Journal {
	ctx, end := context.WithCancel(context.Background())
	metrics := promauto.With(o.Registerer)
	j := &Journal{
		write: write, log: o.logger(), end: end, ended: make(chan struct{}),
		timer: time.NewTimer(time.Hour), next: newBatch(), fresh: make(map[model.Token]freshSend),
		lost: metrics.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_journal_changes_lost_total", Help: "Records of sends that were not written to the local file because too many waited for it.",
		}),
		failed: metrics.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_journal_writes_failed_total", Help: "Failed writes of records of sends to the local file; they are retried.",
		}),
	}
	go j.run(ctx)
	return j
}

// stop writes what waits, once, and returns when the journal has ended.
func (j *Journal) stop() {
	j.end()
	<-j.ended
}

// PutSend writes the record of a send under a claim, in place of an earlier one of its token.
// SendBegun has to be the first of them. Nothing is written in the first 50 ms of a send: the
// Raft log takes a quick settlement sooner than this file would.
func (j *Journal) PutSend(s model.Send) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch was, fresh := j.fresh[s.Token]; {
	case fresh:
		j.fresh[s.Token] = freshSend{s, was.due}
	case s.Phase != model.SendBegun:
		j.addSend(s)
		j.writeWithin(putDelay)
	case len(j.fresh) < maxChanges:
		j.fresh[s.Token] = freshSend{s, time.Now().Add(begunDelay)}
		j.writeWithin(begunDelay)
	default:
		j.lost.Inc()
	}
}

func (j *Journal) addSend(s model.Send) { j.add(bucketSends, s.Token[:], wire.Encode(&s)) }

// DropSend deletes the record of a send.
func (j *Journal) DropSend(t model.Token) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if _, fresh := j.fresh[t]; fresh {
		delete(j.fresh, t)
		return
	}
	j.add(bucketSends, t[:], nil)
	j.writeWithin(dropDelay)
}

// PutOverlay writes o in place of an earlier overlay of its key and origin.
func (j *Journal) PutOverlay(o model.Overlay) {
	j.change(bucketOverlays, overlayKey(o), wire.Encode(&o), putDelay)
}

// DropOverlay deletes the overlay of o's key and origin.
func (j *Journal) DropOverlay(o model.Overlay) {
	j.change(bucketOverlays, overlayKey(o), nil, dropDelay)
}

// PutWrite writes a change that a person made without a quorum, in place of an earlier one
// of its name.
func (j *Journal) PutWrite(name string, b []byte) { j.change(bucketWrites, []byte(name), b, putDelay) }

// DropWrite deletes the change of that name.
func (j *Journal) DropWrite(name string) { j.change(bucketWrites, []byte(name), nil, dropDelay) }

// Sync writes all changes made so far, and returns when they are on the disk. Errors: those
// of the file, and ctx's.
func (j *Journal) Sync(ctx context.Context) error {
	j.mu.Lock()
	j.takeFresh(begunDelay)
	b := j.next
	j.writeWithin(0)
	j.mu.Unlock()
	select {
	case <-b.done:
		return b.err
	case <-ctx.Done():
		return fmt.Errorf("wait for the disk: %w", ctx.Err())
	}
}

func (j *Journal) change(bucket, key, value []byte, delay time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.add(bucket, key, value)
	j.writeWithin(delay)
}

// add puts a change into the next batch. j.mu is held.
func (j *Journal) add(bucket, key, value []byte) {
	of := j.next.changes[string(bucket)]
	if of == nil {
		of = make(map[string][]byte)
		j.next.changes[string(bucket)] = of
	}
	if _, waits := of[string(key)]; !waits && len(of) >= maxChanges {
		j.lost.Inc()
		return
	}
	of[string(key)] = value
}

// takeFresh puts the fresh sends into the next batch that are due within d, and sets the timer for
// the others. j.mu is held.
func (j *Journal) takeFresh(d time.Duration) {
	now, next := time.Now(), begunDelay
	for token, s := range j.fresh {
		if left := s.due.Sub(now); left > d {
			next = min(next, left)
			continue
		}
		j.addSend(s.Send)
		delete(j.fresh, token)
	}
	if len(j.fresh) > 0 {
		j.writeWithin(next)
	}
}

// writeWithin has the next write begin after delay at the latest. While writes fail, only
// Sync does not wait for the next retry. j.mu is held.
func (j *Journal) writeWithin(delay time.Duration) {
	if j.failing && delay > 0 {
		delay = journalRetry
	}
	if at := time.Now().Add(delay); j.due.IsZero() || at.Before(j.due) {
		j.due = at
		j.timer.Reset(delay)
	}
}

func (j *Journal) run(ctx context.Context) {
	defer close(j.ended)
	defer j.flush(begunDelay)
	for {
		select {
		case <-ctx.Done():
			return
		case <-j.timer.C:
			j.flush(0)
		}
	}
}

// flush writes all changes in one transaction, with the fresh sends that are due within d.
func (j *Journal) flush(d time.Duration) {
	j.mu.Lock()
	b := j.next
	j.due = time.Time{}
	if j.takeFresh(d); len(b.changes) > 0 {
		j.takeFresh(putDelay) // they would need a write of their own right after this one
	}
	j.next = newBatch()
	j.mu.Unlock()
	if len(b.changes) > 0 {
		b.err = j.write(b.changes)
		j.wrote(b)
	}
	close(b.done)
}

// wrote has a failed write retried, with what has not changed again since.
func (j *Journal) wrote(b *batch) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.failing = b.err != nil
	if !j.failing {
		return
	}
	j.failed.Inc()
	j.log.Warn("records of sends cannot be written to the local file; sends go on, and the write is retried", "err", b.err)
	for bucket, of := range b.changes {
		maps.Copy(of, j.next.changes[bucket])
		j.next.changes[bucket] = of
	}
	j.writeWithin(journalRetry)
}
