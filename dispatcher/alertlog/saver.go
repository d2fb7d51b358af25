package alertlog

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/store"
)

// Saver brings the alerts into their file, from a goroutine of its own.
// It is told which alerts have changed and remembers their hashes only; what is
// written is what the store says of them at that moment. So a change costs a
// place in a set, the newest state is written however often it changes before,
// and a disk that hangs or is full holds up the file and nothing else (I15).
//
// What is written when: transitions within savePause, together with all that
// wait. Refreshes are not, unless a restart would make something else of them
// (alert.Drifted). That an alert's time has run out is no update, so the saver
// looks for it every sweepAlerts, and marks the record: a restart must know which
// alerts were over before. An alert that was collected leaves the file.
//
// The file only grows, so it is rewritten from the store when more than half of it is outdated.
// Changes wait for that, some seconds for a million alerts.
type Saver struct {
	file   File
	alerts *alert.Store
	now    func() time.Time
	log    *slog.Logger
	kick   chan struct{}

	metrics saverMetrics

	mu sync.Mutex // guards the rest
	// bound is how many hashes may be in dirty; maxDirty but in tests.
	bound int
	// dirty are the alerts whose record is not what it should be.
	dirty map[model.AlertHash]struct{}
	// order has them as they came. Their memory is in that order too, and is read faster so.
	order []model.AlertHash
	// all: dirty was full; the file has to be rewritten.
	all bool
	// writing counts the alerts of the write that is under way.
	writing int
	// compactAt is the size of the file from which on it may be worth a rewrite.
	compactAt int64
	// swept is up to when alerts were looked for whose time has run out.
	swept time.Time
	// nextEnd is no later than the first end of a firing alert, as in alert.Alert.
	nextEnd int64
	// failing: the last write has failed, and that was said.
	failing bool
}

// File is what an Saver asks of a store.AlertLog.
type File interface {
	Read(func(store.Record)) error
	Append(iter.Seq[store.Record]) error
	Rewrite(iter.Seq[store.Record]) error
	Size() int64
}

const (
	// savePause is between two writes at least. It is also how long the first
	// change after a while waits for others.
	savePause = 150 * time.Millisecond
	// minCompact is how many bytes of the file may always be outdated.
	minCompact = 1 << 20
	// saveRetry is when what the disk did not take is tried again.
	saveRetry = 5 * time.Second
	// sweepAlerts is how often alerts are looked for whose time has run out.
	sweepAlerts = 5 * time.Second
	// maxDirty bounds the hashes in memory. Beyond, all alerts are written.
	maxDirty = 1 << 18
)

func NewSaver(file File, alerts *alert.Store, now func() time.Time, log *slog.Logger, reg prometheus.Registerer) *Saver {
	s := &Saver{
		file: file, alerts: alerts, now: now, log: log, kick: make(chan struct{}, 1), bound: maxDirty,
		dirty: make(map[model.AlertHash]struct{}), swept: now(),
	}
	s.metrics = newSaverMetrics(s, reg)
	return s
}

// Changed is told what a batch did. It is for alert.Store.Subscribe.
func (s *Saver) Changed(changes []alert.Change, _ alert.Origin) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range changes {
		a := changes[i].New
		if a.EndsAt > a.UpdatedAt {
			s.nextEnd = min(s.nextEnd, a.EndsAt)
		}
		if s.matters(&changes[i]) {
			s.put(a.Hash)
			s.wake()
		}
	}
}

// matters reports whether the record of an alert has to be written for a change.
func (s *Saver) matters(c *alert.Change) bool {
	return c.Kind != alert.Refreshed || alert.Drifted(c.Old, c.New)
}

// put remembers an alert; s.mu is held.
func (s *Saver) put(h model.AlertHash) {
	if _, known := s.dirty[h]; known {
		return
	}
	if len(s.dirty) >= s.bound {
		s.all = true
		return
	}
	s.dirty[h], s.order = struct{}{}, append(s.order, h)
}

// Collected is told which records have left the store. It is for alert.Store.Run.
func (s *Saver) Collected(records []*alert.Record) {
	s.mu.Lock()
	for _, r := range records {
		s.put(r.Load().Hash)
	}
	s.compactAt = 0
	s.mu.Unlock()
	s.wake()
}

func (s *Saver) wake() {
	select {
	case s.kick <- struct{}{}:
	default:
	}
}

// pending counts the alerts that are to be written.
func (s *Saver) pending() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all {
		return max(len(s.dirty), s.alerts.Len())
	}
	return max(len(s.dirty), s.writing)
}

// Run writes until ctx ends, and then what is left.
func (s *Saver) Run(ctx context.Context) {
	sweep := time.NewTicker(sweepAlerts)
	defer sweep.Stop()
	defer s.flush()
	for {
		select {
		case <-ctx.Done():
			return
		case <-sweep.C:
			s.sweep()
			s.compact()
		case <-s.kick:
			for pause := savePause; pauseFor(ctx, pause) && !s.write(); {
				pause = saveRetry
			}
		}
	}
}

// pauseFor is false if ctx ended before.
func pauseFor(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// flush writes all that is left, unless the disk refuses.
func (s *Saver) flush() {
	s.sweep()
	s.write()
}

// write brings the file up to date, and reports whether the disk took it.
func (s *Saver) write() bool {
	batch, all := s.take()
	var err error
	switch {
	case all:
		err = s.file.Rewrite(s.everything)
	case len(batch) > 0:
		err = s.file.Append(s.records(batch))
	default:
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.writing
	if s.writing = 0; err == nil {
		s.saved(n)
		return true
	}
	for _, h := range batch {
		s.put(h)
	}
	s.all = s.all || all || errors.Is(err, fs.ErrNotExist)
	s.failed(err)
	return false
}

func (s *Saver) failed(err error) {
	s.metrics.failed.Inc()
	if !s.failing {
		s.failing = true
		s.log.Error("alerts cannot be saved; they are in memory and everything else goes on, and saving is tried again every 5 seconds", "unsaved", len(s.dirty), "err", err)
	}
}

func (s *Saver) saved(n int) {
	s.metrics.saved.Add(float64(n))
	s.metrics.last.Set(float64(s.now().UnixMilli()) / 1000)
	if s.failing {
		s.failing = false
		s.log.Info("alerts are saved again")
	}
}

// take returns what is to be written.
func (s *Saver) take() (batch []model.AlertHash, all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	batch, all, s.writing = s.order, s.all, len(s.dirty)
	if all {
		s.writing = s.alerts.Len()
	}
	s.dirty, s.order, s.all = make(map[model.AlertHash]struct{}), nil, false
	return batch, all
}

// records are the alerts as they are now; those that are gone have no body.
func (s *Saver) records(batch []model.AlertHash) iter.Seq[store.Record] {
	return func(yield func(store.Record) bool) {
		now := s.now()
		var body []byte
		for _, h := range batch {
			body = body[:0]
			if r, ok := s.alerts.Get(h); ok {
				body = appendSaved(body, r.Load(), now)
			}
			if !yield(store.Record{Key: uint64(h), Body: body}) {
				return
			}
		}
	}
}

// everything is records for all alerts.
func (s *Saver) everything(yield func(store.Record) bool) {
	now := s.now()
	var body []byte
	for r := range s.alerts.Candidates(alert.Filter{}) {
		a := r.Load()
		if body = appendSaved(body[:0], a, now); !yield(store.Record{Key: uint64(a.Hash), Body: body}) {
			return
		}
	}
}

// sweep finds the alerts whose time has run out since the last look, if there can be any.
func (s *Saver) sweep() {
	s.mu.Lock()
	from, now := s.swept, s.now()
	if now.UnixNano() < s.nextEnd {
		s.mu.Unlock()
		return
	}
	next := int64(math.MaxInt64)
	s.swept, s.nextEnd = now, next
	s.mu.Unlock()
	var over []model.AlertHash
	for r := range s.alerts.All() {
		if a := r.Load(); !a.Resolved(now) {
			next = min(next, a.EndsAt)
		} else if a.TimedOut(now) && !a.TimedOut(from) {
			over = append(over, a.Hash)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nextEnd = min(s.nextEnd, next)
	for _, h := range over {
		s.put(h)
		s.wake()
	}
}

// compact rewrites the file if more than half of it is outdated. Finding that out reads all
// alerts, so it is done only when the file has grown by half, or alerts were collected.
func (s *Saver) compact() {
	size := s.file.Size()
	s.mu.Lock()
	due := size > max(s.compactAt, minCompact)
	if due {
		s.compactAt = size + size/2
	}
	s.mu.Unlock()
	if !due {
		return
	}
	var live int64
	for r := range s.alerts.All() {
		live += int64(r.Load().Size())
	}
	if size <= 2*live {
		return
	}
	if err := s.file.Rewrite(s.everything); err != nil {
		s.metrics.failed.Inc()
		s.log.Warn("the file of alerts cannot be compacted; changes are still appended to it", "bytes", size, "err", err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.compactAt = 0
}
