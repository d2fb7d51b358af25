package silence

import (
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// View is an immutable snapshot of the replicated silences.
type View interface {
	Silences() iter.Seq[*model.Silence]
	// SilenceRev returns a number that changes whenever a silence changes or is removed.
	SilenceRev() uint64
	// SilenceLog returns the latest changes. If it is nil, readers compare all silences.
	SilenceLog() *model.SilenceLog
}

// Silencer finds the silences that mute an alert in the latest view. It is safe for concurrent use.
type Silencer struct {
	view   func() View
	logger *slog.Logger

	library atomic.Pointer[library]
	metrics *metrics
	memory  memory

	// mu is held while a snapshot is built, and guards the fields below.
	mu sync.Mutex
	// changed holds the IDs that Changed will return, unless anyChanged is set.
	changed    []string
	anyChanged bool
}

// NewSilencer returns a Silencer over view, which is called for every query and must be cheap.
func NewSilencer(view func() View) *Silencer {
	sr := &Silencer{view: view, logger: slog.New(slog.DiscardHandler)}
	sr.library.Store(newLibrary())
	sr.metrics = newMetrics(sr)
	return sr
}

// WithLogger sets the logger for silences that do not compile, and returns sr. It must be called
// before the first query.
func (sr *Silencer) WithLogger(l *slog.Logger) *Silencer { sr.logger = l; return sr }

// Mutes returns the sorted IDs of the silences that match a and are active at now, or nil.
func (sr *Silencer) Mutes(a *alert.Alert, now time.Time) []string {
	l := sr.current()
	sr.metrics.queries.Inc()
	if !l.touches(a.Labels) {
		return nil
	}
	t := model.Millis(now.UnixMilli())
	return active(sr.matching(l, a, t), t)
}

// EndsAt returns the end of the silence with this ID, or the zero time if there is no such silence.
func (sr *Silencer) EndsAt(id string) time.Time {
	c := sr.current().get(id)
	if c == nil {
		return time.Time{}
	}
	return time.UnixMilli(int64(c.EndsAt))
}

// maxChanged limits the number of IDs that are buffered for Changed.
const maxChanged = 1024

// Changed returns the IDs of the silences that were added or changed since its last call. If all
// is true, any silence may have changed or gone. It is meant for a single caller.
func (sr *Silencer) Changed() (ids []string, all bool) {
	sr.current()
	sr.mu.Lock()
	defer sr.mu.Unlock()
	ids, all = sr.changed, sr.anyChanged
	sr.changed, sr.anyChanged = nil, false
	return ids, all
}

// matching returns the silences in snap that match a and have not expired at t. It uses and updates
// the cache.
func (sr *Silencer) matching(l *library, a *alert.Alert, t model.Millis) []*compiled {
	was, known := sr.memory.get(a.Hash)
	known = known && was.at <= t // if the clock was set back, an expired silence may be active again
	if known && was.age == l.age && (was.rev == l.rev || was.rev < l.rev && l.unaffected(was, a.Labels)) {
		return was.found
	}
	began := time.Now()
	now := memo{age: l.age, rev: l.rev, top: l.top, at: t}
	held := 0
	switch {
	case !known || was.age != l.age || was.rev > l.rev:
		now.found, held = l.matching(a.Labels, t)
	default:
		now.found, held = l.since(was.found, was.top, a.Labels, t)
	}
	sr.metrics.searched(time.Since(began), held, l.count)
	sr.memory.put(a.Hash, now)
	return now.found
}

// current returns the snapshot of the latest view, and builds it if needed.
func (sr *Silencer) current() *library {
	v := sr.view()
	if l := sr.library.Load(); l.rev == v.SilenceRev() {
		return l
	}
	sr.mu.Lock()
	defer sr.mu.Unlock()
	// Get the view again under the lock, so that an older snapshot never replaces a newer one.
	v = sr.view()
	l := sr.library.Load()
	if l.rev == v.SilenceRev() {
		return l
	}
	written, logged := v.SilenceLog().Since(l.log)
	if sr.anyChanged = sr.anyChanged || !logged || len(sr.changed)+len(written) > maxChanged; !sr.anyChanged {
		for _, s := range written {
			sr.changed = append(sr.changed, s.ID)
		}
	}
	next, err := l.next(v, written, logged)
	if err != nil {
		sr.metrics.uncompiled.WithLabelValues("index").Inc()
		sr.logger.Error("Failed to compile silence; it mutes nothing", "err", err)
	}
	sr.library.Store(next)
	return next
}

// metrics holds those of Alertmanager's silence metrics that apply to Tocsin.
type metrics struct {
	queries, scanned, skipped prometheus.Counter
	took                      prometheus.Histogram
	uncompiled                *prometheus.CounterVec
	all                       []prometheus.Collector
}

func newMetrics(sr *Silencer) *metrics {
	m := &metrics{}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "alertmanager_silences_" + name, Help: help})
		m.all = append(m.all, c)
		return c
	}
	m.queries = counter("queries_total", "How many silence queries were received.")
	counter("query_errors_total", "How many silence queries failed. Always 0, because silences are in memory.")
	m.scanned = counter("query_silences_scanned_total", "How many silences were matched against an alert's labels.")
	m.skipped = counter("query_silences_skipped_total", "How many silences the index excluded from matching.")
	m.took = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "alertmanager_silences_query_duration_seconds", Help: "Duration of silence queries that missed the cache.",
		Buckets: []float64{1e-6, 1e-5, 1e-4, 1e-3, 1e-2, .1, 1},
	})
	m.uncompiled = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "alertmanager_silences_matcher_compile_errors_total", Help: "How often silences did not compile.",
	}, []string{"stage"})
	m.uncompiled.WithLabelValues("index")
	m.all = append(m.all, m.took, m.uncompiled)
	for name, help := range map[string]string{
		"state_size":         "How many silences there are, expired ones included.",
		"matcher_index_size": "How many silences are compiled.",
	} {
		m.all = append(m.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "alertmanager_silences_" + name, Help: help},
			func() float64 { return float64(sr.current().count) }))
	}
	return m
}

// observeQuery records a query that matched scanned out of count silences.
func (m *metrics) searched(took time.Duration, held, count int) {
	m.took.Observe(took.Seconds())
	m.scanned.Add(float64(held))
	m.skipped.Add(float64(max(0, count-held)))
}

// Register registers the Silencer's metrics with reg, which may be nil, and returns sr. It panics if
// they are already registered.
func (sr *Silencer) Register(to prometheus.Registerer) *Silencer {
	if to != nil {
		to.MustRegister(sr.metrics.all...)
	}
	return sr
}
