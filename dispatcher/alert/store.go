package alert

import (
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/fsm/model"
)

// Store keeps the alerts of a node: one Record per label set. All methods are
// safe for concurrent use.
type Store struct {
	opts Options
	// shards have the records by hash. The lock of one orders the updates of its records.
	shards  [shardCount]index
	table   table
	byJSON  byJSON
	size    atomic.Int64
	quotas  quotas
	subs    subscribers
	metrics *metrics
}

// Options says how a Store behaves.
type Options struct {
	// PerAlertnameLimit is how many alerts of one alertname may fire at once;
	// 0 or less is without limit. Alertmanager's --alerts.per-alertname-limit.
	PerAlertnameLimit int
	// GCInterval is how often Run collects resolved alerts. Alertmanager's
	// --alerts.gc-interval, 30m if it is not positive.
	GCInterval time.Duration
	// NamesInMetrics puts the alertname on the counter of limited alerts.
	NamesInMetrics bool
	// TellRefreshed puts changes of the kind Refreshed into results, too.
	TellRefreshed bool
	// Registerer takes the metrics; nil for none.
	Registerer prometheus.Registerer
	// Now is the wall clock for Run; time.Now if nil.
	Now func() time.Time
}

// ChangeKind says what an update did to a record.
type ChangeKind uint8

// The kinds of change.
const (
	// New: the label set was not in the store.
	New ChangeKind = iota + 1
	// Changed: its start, annotations or generator changed, or it fires again
	// or on after it was resolved or was about to end.
	Changed
	// Resolved: it fired until this update.
	Resolved
	// Refreshed: only its end or its time of update moved, or nothing.
	Refreshed
)

// String is one word for logs and tests.
func (k ChangeKind) String() string {
	switch k {
	case New:
		return "new"
	case Changed:
		return "changed"
	case Resolved:
		return "resolved"
	case Refreshed:
		return "refreshed"
	default:
		return "unknown"
	}
}

// Change is what one update did. Old is nil for New. Two updates of one record
// take effect in one order, but their changes may reach a reader in another:
// decide by what Record.Load says, not by Change.New.
type Change struct {
	Record   *Record
	Old, New *Alert
	Kind     ChangeKind
}

// PutResult is what a batch did.
type PutResult struct {
	// Changes are in the order of the batch, without those of the kind
	// Refreshed unless Options.TellRefreshed.
	Changes []Change
	// Confirmed are alerts that this node had from other nodes, or from before a restart, and
	// that were posted to it for the first time.
	Confirmed []*Record
	// Refreshed counts alerts of which only the end or the time of update
	// moved, Limited those that were dropped because their alertname or team is at
	// its limit, Collided those that were dropped because another label set with
	// the same hash is in the store.
	Refreshed, Limited, Collided int
	// Dropped are the alerts that Limited and Collided count.
	Dropped []Drop
}

// Drop is a valid alert that the store did not take.
type Drop struct {
	Labels Labels
	// Collided says that another alert has the same hash. Otherwise Team is at its limit or,
	// if that is empty, the alertname is.
	Collided bool
	Team     string
}

// NewStore makes an empty store.
func NewStore(opts Options) *Store {
	if opts.GCInterval <= 0 {
		opts.GCInterval = 30 * time.Minute
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	return &Store{opts: opts, metrics: newMetrics(opts), quotas: quotas{perName: opts.PerAlertnameLimit, names: make(map[string]*quota)}}
}

// Run collects resolved alerts every GCInterval until ctx is over, and tells
// collected (may be nil) which.
func (s *Store) Run(ctx context.Context, collected func([]*Record)) {
	t := time.NewTicker(s.opts.GCInterval)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		if rs := s.GC(s.opts.Now()); collected != nil && len(rs) > 0 {
			collected(rs)
		}
	}
}

// Len counts the records.
func (s *Store) Len() int { return int(s.size.Load()) }

// Get is the record of the label set with this hash.
func (s *Store) Get(hash model.AlertHash) (*Record, bool) {
	sh := s.shard(hash)
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	r := sh.get(uint64(hash))
	return r, r != nil
}

// All goes through the records by fingerprint. It sees every record that is in
// the store throughout; one that comes or goes meanwhile may or may not be
// seen. No lock is held while the caller looks at a record.
func (s *Store) All() iter.Seq[*Record] {
	return func(yield func(*Record) bool) {
		for batch := range s.table.batches(signature{}) {
			for _, r := range batch {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// Candidates is All without most of the records that lack a label which the filter needs.
// The caller still has to ask the filter. The records are Prefetched.
func (s *Store) Candidates(f Filter) iter.Seq[*Record] {
	return func(yield func(*Record) bool) {
		for batch := range s.table.batches(f.needs) {
			for _, r := range Prefetched(batch, (*Record).Load) {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// GC takes out the records that are resolved at now and that nobody holds, and
// returns them by fingerprint.
func (s *Store) GC(now time.Time) []*Record {
	var out []*Record
	ns := now.UnixNano()
	for i := range s.shards {
		s.shards[i].mu.Lock()
		out = s.shards[i].collect(out, ns)
		s.shards[i].mu.Unlock()
	}
	for i := range s.table {
		s.table[i].sweep()
	}
	s.byJSON.sweep()
	slices.SortFunc(out, func(a, b *Record) int { return CompareFingerprint(a.Load(), b.Load()) })
	s.size.Add(-int64(len(out)))
	for _, r := range out {
		s.quotas.leave(r, r.Load())
	}
	return out
}

func (s *Store) shard(hash model.AlertHash) *index { return &s.shards[hash%shardCount] }

// subscribers are those who want to know of every change of a Store.
type subscribers struct {
	mu    sync.Mutex                    // serialises changes of all
	all   atomic.Pointer[[]*subscriber] // nil: there are none; never changed in place
	rooms sync.Pool                     // of *[]Change
}

type subscriber struct {
	notify func(changes []Change, from Origin)
}

// Origin is where an update comes from.
type Origin uint8

// The origins.
const (
	// Posted: a source gave it to this node.
	Posted Origin = iota
	// Merged: it came from another node, or from this one before a restart.
	Merged
	// Raised: this node made it (Raise).
	Raised
)

// String is one word for logs and tests.
func (o Origin) String() string {
	switch o {
	case Posted:
		return "posted"
	case Merged:
		return "heard"
	case Raised:
		return "raised"
	default:
		return "unknown"
	}
}

// Subscribe has told called after every Put and Merge that changed something,
// before it returns, with what it did to the records, in the order of its batch,
// changes of the kind Refreshed among them. An update that said nothing new is
// not told. cancel ends it; a call that has begun may end after it.
//
// told is called on the goroutine of the update, by several at a time, without
// any lock of the store: it must not block, and must not keep changes, which are
// used again. What it is told of one record by two updates may come in either
// order: to know how an alert is now, ask the Record.
func (s *Store) Subscribe(told func(changes []Change, from Origin)) (cancel func()) {
	sub := &subscriber{notify: told}
	s.subs.edit(func(all []*subscriber) []*subscriber { return append(slices.Clip(all), sub) })
	return func() {
		s.subs.edit(func(all []*subscriber) []*subscriber {
			return slices.DeleteFunc(slices.Clone(all), func(o *subscriber) bool { return o == sub })
		})
	}
}

func (s *subscribers) edit(change func([]*subscriber) []*subscriber) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := change(s.list())
	if len(all) == 0 {
		s.all.Store(nil)
		return
	}
	s.all.Store(&all)
}

func (s *subscribers) list() []*subscriber {
	if all := s.all.Load(); all != nil {
		return *all
	}
	return nil
}

// room is an empty slice for what subs are to be told; nil if there are none.
func (s *subscribers) room(subs []*subscriber) *[]Change {
	if len(subs) == 0 {
		return nil
	}
	if r, ok := s.rooms.Get().(*[]Change); ok {
		return r
	}
	return new([]Change)
}

// maxRoom is how many changes a slice may have room for to be used again.
const maxRoom = 4096

// tell gives the changes to subs and takes the room back.
func (s *subscribers) tell(subs []*subscriber, room *[]Change, from Origin) {
	if room == nil {
		return
	}
	if len(*room) > 0 {
		for _, sub := range subs {
			sub.notify(*room, from)
		}
	}
	if cap(*room) > maxRoom {
		return
	}
	clear(*room) // it must not keep alerts alive
	*room = (*room)[:0]
	s.rooms.Put(room)
}
