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

// View is the replicated silences at some index. It is immutable.
type View interface {
	Silences() iter.Seq[*model.Silence]
	// SilenceRev changes whenever a silence does, or goes.
	SilenceRev() uint64
	// SilenceLog lists the latest changes. If it is nil, readers compare all silences.
	SilenceLog() *model.SilenceLog
}

// Silencer says which silences mute an alert, by the newest view. All methods may
// be called from several goroutines.
type Silencer struct {
	view   func() View
	logger *slog.Logger

	library atomic.Pointer[library]
	metrics *metrics
	memory  memory

	// mu is held while a library is built, so that it is built once. It guards what follows.
	mu sync.Mutex
	// changed are the silences that Changed will return, unless anyChanged is set.
	changed    []string
	anyChanged bool
}

// NewSilencer makes a Silencer that asks view at each check, which must be cheap.
func NewSilencer(view func() View) *Silencer {
	m := &Silencer{view: view, logger: slog.New(slog.DiscardHandler)}
	m.library.Store(newLibrary())
	m.metrics = newMetrics(m)
	return m
}

// WithLogger makes the Silencer say which silences it cannot compile. Call it before
// the Silencer is used.
func (m *Silencer) WithLogger(l *slog.Logger) *Silencer { m.logger = l; return m }

// Mutes is the IDs of the silences that are active at now and match the alert,
// ascending; nil if none.
func (m *Silencer) Mutes(a *alert.Alert, now time.Time) []string {
	l := m.current()
	m.metrics.queries.Inc()
	if !l.touches(a.Labels) {
		return nil
	}
	t := model.Millis(now.UnixMilli())
	return active(m.matching(l, a, t), t)
}

// EndsAt is the first moment at which the silence with this ID mutes nothing any
// more; the zero time if there is none.
func (m *Silencer) EndsAt(id string) time.Time {
	c := m.current().get(id)
	if c == nil {
		return time.Time{}
	}
	return time.UnixMilli(int64(c.EndsAt))
}

// maxChanged bounds the IDs that wait for a call of Changed.
const maxChanged = 1024

// Changed returns the IDs of the silences that were added or changed since its last call. If all
// is true, any silence may have changed or gone. It is meant for a single caller.
func (m *Silencer) Changed() (ids []string, all bool) {
	m.current()
	m.mu.Lock()
	defer m.mu.Unlock()
	ids, all = m.changed, m.anyChanged
	m.changed, m.anyChanged = nil, false
	return ids, all
}

func (m *Silencer) matching(l *library, a *alert.Alert, t model.Millis) []*compiled {
	was, known := m.memory.get(a.Hash)
	known = known && was.at <= t // else a clock was set back, and what had expired may be active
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
	m.metrics.searched(time.Since(began), held, l.count)
	m.memory.put(a.Hash, now)
	return now.found
}

// current is the library of the newest view.
func (m *Silencer) current() *library {
	v := m.view()
	if l := m.library.Load(); l.rev == v.SilenceRev() {
		return l
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	// The view is asked again under the lock: another goroutine may have built
	// a newer library than v is meanwhile, and it must not be undone.
	v = m.view()
	l := m.library.Load()
	if l.rev == v.SilenceRev() {
		return l
	}
	written, logged := v.SilenceLog().Since(l.log)
	if m.anyChanged = m.anyChanged || !logged || len(m.changed)+len(written) > maxChanged; !m.anyChanged {
		for _, s := range written {
			m.changed = append(m.changed, s.ID)
		}
	}
	next, err := l.next(v, written, logged)
	if err != nil {
		m.metrics.uncompiled.WithLabelValues("index").Inc()
		m.logger.Error("a silence mutes nothing because it does not compile", "err", err)
	}
	m.library.Store(next)
	return next
}

// metrics are Alertmanager's about silences, as far as they mean something here.
type metrics struct {
	queries, scanned, skipped prometheus.Counter
	took                      prometheus.Histogram
	uncompiled                *prometheus.CounterVec
	all                       []prometheus.Collector
}

func newMetrics(m *Silencer) *metrics {
	x := &metrics{}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "alertmanager_silences_" + name, Help: help})
		x.all = append(x.all, c)
		return c
	}
	x.queries = counter("queries_total", "How often an alert's silences were asked for.")
	counter("query_errors_total", "How many of these queries failed: none can, silences are in memory.")
	x.scanned = counter("query_silences_scanned_total", "How many silences were held against an alert's labels.")
	x.skipped = counter("query_silences_skipped_total", "How many silences did not have to be, because of the index.")
	x.took = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "alertmanager_silences_query_duration_seconds", Help: "How long searching the silences of an alert took, where they were not known already.",
		Buckets: []float64{1e-6, 1e-5, 1e-4, 1e-3, 1e-2, .1, 1},
	})
	x.uncompiled = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "alertmanager_silences_matcher_compile_errors_total", Help: "How often silences did not compile.",
	}, []string{"stage"})
	x.uncompiled.WithLabelValues("index")
	x.all = append(x.all, x.took, x.uncompiled)
	for name, help := range map[string]string{
		"state_size":         "How many silences there are, expired ones included.",
		"matcher_index_size": "How many silences are compiled.",
	} {
		x.all = append(x.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "alertmanager_silences_" + name, Help: help},
			func() float64 { return float64(m.current().count) }))
	}
	return x
}

// searched counts a search among count silences, of which held were looked at.
func (x *metrics) searched(took time.Duration, held, count int) {
	x.took.Observe(took.Seconds())
	x.scanned.Add(float64(held))
	x.skipped.Add(float64(max(0, count-held)))
}

// Register registers the Silencer's metrics; with nil it does nothing. It panics if
// they are registered already, which is a fault in the wiring.
func (m *Silencer) Register(to prometheus.Registerer) *Silencer {
	if to != nil {
		to.MustRegister(m.metrics.all...)
	}
	return m
}
