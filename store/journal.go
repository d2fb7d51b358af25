package store

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.etcd.io/bbolt"

	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// Journal records a node's sends, overlays and offline writes in its local file. It is safe for
// concurrent use.
//
// Writes are asynchronous, because a disk that hangs or is full must not delay a notification
// (I15); only Sync waits. Pending changes are coalesced into one transaction, and failed writes are
// retried.
type Journal struct {
	// db is used only for reads. Changes go through the write function, which tests replace.
	db           *database
	write        func(changes) error
	log          *slog.Logger
	timer        *time.Timer // fires when the next write is due
	lost, failed prometheus.Counter
	cancel       context.CancelFunc
	done         chan struct{}

	mu   sync.Mutex // guards the fields below
	next *batch
	// deferred holds the records of recently begun sends, until they are due to join the next
	// batch. Most sends are settled before then, so their records are never written.
	deferred map[model.Token]deferredSend
	due      time.Time // time of the next write; zero if nothing is pending
	// failing is set if the last write failed.
	failing bool
}

// changes holds new values by bucket and key. A nil value deletes the record.
type changes map[string]map[string][]byte

type deferredSend struct {
	send model.Send
	due  time.Time
}

// batch is the content of one transaction.
type batch struct {
	changes changes
	done    chan struct{} // closed after the write
	err     error         // valid once done is closed
}

func newBatch() *batch {
	return &batch{changes: make(changes), done: make(chan struct{})}
}

const (
	// maxChanges limits the pending changes per bucket. Further changes are dropped and counted.
	maxChanges = 16_384
	// journalRetryInterval is the time between attempts after a failed write.
	journalRetryInterval = 5 * time.Second
)

// The maximum time that each kind of change is delayed, so that it can share a transaction with
// other changes. The record of a completed send is the most urgent, because losing it in a crash
// would cause a duplicate. The record of a begun send is less urgent: it only tells a restarted
// node how long to wait. A deletion is the least urgent, because an obsolete record is harmless.
const (
	putDelay   = 5 * time.Millisecond
	begunDelay = 50 * time.Millisecond
	dropDelay  = time.Second
)

// startJournal returns a Journal that runs until stop is called.
func startJournal(db *database, write func(changes) error, o Options) *Journal {
	ctx, cancel := context.WithCancel(context.Background())
	metrics := promauto.With(o.Registerer)
	j := &Journal{
		db: db, write: write, log: o.logger(), cancel: cancel, done: make(chan struct{}),
		timer: time.NewTimer(time.Hour), next: newBatch(), deferred: make(map[model.Token]deferredSend),
		lost: metrics.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_journal_changes_lost_total",
			Help: "Total number of send records that were not written to the local file because too many were pending.",
		}),
		failed: metrics.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_journal_writes_failed_total",
			Help: "Total number of failed writes of send records to the local file. Failed writes are retried.",
		}),
	}
	go j.run(ctx)
	return j
}

// stop makes one attempt to write the pending changes, and waits for the goroutine to exit.
func (j *Journal) stop() {
	j.cancel()
	<-j.done
}

// PutSend records a send under a claim, replacing any earlier record with the same token. The first
// record must have the phase SendBegun. Nothing is written during the first 50 ms of a send,
// because a quick send is settled in the Raft log before the write to this file could finish.
func (j *Journal) PutSend(s model.Send) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch previous, isDeferred := j.deferred[s.Token]; {
	case isDeferred:
		j.deferred[s.Token] = deferredSend{s, previous.due}
	case s.Phase != model.SendBegun:
		j.addSend(s)
		j.writeWithin(putDelay)
	case len(j.deferred) < maxChanges:
		j.deferred[s.Token] = deferredSend{s, time.Now().Add(begunDelay)}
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
	if _, isDeferred := j.deferred[t]; isDeferred {
		delete(j.deferred, t)
		return
	}
	j.add(bucketSends, t[:], nil)
	j.writeWithin(dropDelay)
}

// PutOverlay records o, replacing any earlier overlay with the same key and origin.
func (j *Journal) PutOverlay(o model.Overlay) {
	j.change(bucketOverlays, overlayKey(o), wire.Encode(&o), putDelay)
}

// DropOverlay deletes the overlay with the key and origin of o.
func (j *Journal) DropOverlay(o model.Overlay) {
	j.change(bucketOverlays, overlayKey(o), nil, dropDelay)
}

// PutWrite records an offline write, which is a change that a user made without a quorum. It
// replaces any earlier offline write with the same name.
func (j *Journal) PutWrite(name string, b []byte) { j.change(bucketWrites, []byte(name), b, putDelay) }

// DropWrite deletes the named offline write.
func (j *Journal) DropWrite(name string) { j.change(bucketWrites, []byte(name), nil, dropDelay) }

// Sync waits until all changes made so far are on disk, the write fails, or ctx is canceled.
func (j *Journal) Sync(ctx context.Context) error {
	j.mu.Lock()
	j.enqueueDeferred(begunDelay)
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

// add puts a change into the next batch. The caller must hold j.mu.
func (j *Journal) add(bucket, key, value []byte) {
	values := j.next.changes[string(bucket)]
	if values == nil {
		values = make(map[string][]byte)
		j.next.changes[string(bucket)] = values
	}
	if _, pending := values[string(key)]; !pending && len(values) >= maxChanges {
		j.lost.Inc()
		return
	}
	values[string(key)] = value
}

// enqueueDeferred moves the deferred sends that are due within d into the next batch, and schedules
// a write for the rest. The caller must hold j.mu.
func (j *Journal) enqueueDeferred(d time.Duration) {
	now, next := time.Now(), begunDelay
	for token, s := range j.deferred {
		if remaining := s.due.Sub(now); remaining > d {
			next = min(next, remaining)
			continue
		}
		j.addSend(s.send)
		delete(j.deferred, token)
	}
	if len(j.deferred) > 0 {
		j.writeWithin(next)
	}
}

// writeWithin makes sure that the next write starts within the given delay. While writes are
// failing, the retry interval is used instead, except for the zero delay that Sync passes. The
// caller must hold j.mu.
func (j *Journal) writeWithin(delay time.Duration) {
	if j.failing && delay > 0 {
		delay = journalRetryInterval
	}
	if at := time.Now().Add(delay); j.due.IsZero() || at.Before(j.due) {
		j.due = at
		j.timer.Reset(delay)
	}
}

func (j *Journal) run(ctx context.Context) {
	defer close(j.done)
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

// flush writes all pending changes in one transaction. It includes the deferred sends that are due
// within d.
func (j *Journal) flush(d time.Duration) {
	j.mu.Lock()
	b := j.next
	j.due = time.Time{}
	j.enqueueDeferred(d)
	if len(b.changes) > 0 {
		j.enqueueDeferred(putDelay) // sends that are almost due would otherwise need their own write
	}
	j.next = newBatch()
	j.mu.Unlock()
	if len(b.changes) > 0 {
		b.err = j.write(b.changes)
		j.finishWrite(b)
	}
	close(b.done)
}

// finishWrite records the outcome of writing b. After a failure, it requeues b's changes; a newer
// change to the same key takes precedence.
func (j *Journal) finishWrite(b *batch) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.failing = b.err != nil
	if !j.failing {
		return
	}
	j.failed.Inc()
	j.log.Warn("Failed to write send records to the local file; retrying while notifications continue", "err", b.err)
	for bucket, values := range b.changes {
		maps.Copy(values, j.next.changes[bucket])
		j.next.changes[bucket] = values
	}
	j.writeWithin(journalRetryInterval)
}

// Overlays returns the overlays on disk, sorted by key and origin.
func (j *Journal) Overlays() ([]model.Overlay, error) {
	all, err := decodeBucket[model.Overlay](j, bucketOverlays, "the overlays")
	slices.SortFunc(all, func(a, b model.Overlay) int {
		return cmp.Or(a.Key.Compare(b.Key), cmp.Compare(a.Origin, b.Origin))
	})
	return all, err
}

// Writes returns the offline writes on disk; see PutWrite.
func (j *Journal) Writes() ([][]byte, error) {
	var all [][]byte
	err := j.db.view(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucketWrites).ForEach(func(_, v []byte) error {
			all = append(all, slices.Clone(v))
			return nil
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read the changes made without a quorum: %w", classify(err))
	}
	return all, nil
}

// Sends returns the send records on disk, sorted by token.
func (j *Journal) Sends() ([]model.Send, error) {
	return decodeBucket[model.Send](j, bucketSends, "the send records")
}

// decodeBucket decodes all values of a bucket, in the order of their keys. An error calls them what.
func decodeBucket[T any](j *Journal, bucket []byte, what string) ([]T, error) {
	var all []T
	err := j.db.view(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucket).ForEach(func(_, b []byte) error {
			v, err := decode[T](bucket, b)
			if err == nil {
				all = append(all, *v)
			}
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", what, classify(err))
	}
	return all, nil
}
