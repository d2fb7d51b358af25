package ingest

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/fsm/model"
)

// LossWindow is how long a node reports a loss after its last occurrence.
const LossWindow = time.Hour

const (
	// maxExample limits the description of a loss, in characters.
	maxExample = 300
	// lossLogInterval is the minimum time between two log lines for the same reason.
	lossLogInterval = time.Minute
)

// Losses counts the posted alerts that a node dropped or repaired. It also remembers the recent
// losses for `tocsin doctor`, because most senders ignore the errors in the response. It is safe
// for concurrent use. A nil *Losses does nothing.
type Losses struct {
	now      func() time.Time
	counters map[model.LossReason]prometheus.Counter

	mu     sync.Mutex // guards the fields below
	recent map[model.LossReason]model.Loss
	logged map[model.LossReason]time.Time
}

// NewLosses returns an empty Losses, and registers its metrics with reg, which may be nil.
func NewLosses(now func() time.Time, reg prometheus.Registerer) *Losses {
	f := promauto.With(reg)
	l := &Losses{now: now, recent: make(map[model.LossReason]model.Loss), logged: make(map[model.LossReason]time.Time)}
	l.counters = map[model.LossReason]prometheus.Counter{model.LossRepaired: f.NewCounter(prometheus.CounterOpts{
		Name: "tocsin_alerts_repaired_total",
		Help: "Posted alerts that were accepted without their invalid generatorURL, or with a corrected start.",
	})}
	dropped := f.NewCounterVec(prometheus.CounterOpts{
		Name: "tocsin_alerts_dropped_total", Help: "Posted alerts that were dropped, by reason. A rejected request counts as one.",
	}, []string{"reason"})
	reasons := []model.LossReason{model.LossInvalid, model.LossRequest, model.LossWrongPath, model.LossAlertnameLimit, model.LossTeamLimit}
	for _, reason := range reasons {
		l.counters[reason] = dropped.WithLabelValues(string(reason))
	}
	return l
}

// record counts n losses, and reports whether they should be logged.
func (l *Losses) record(reason model.LossReason, n int, from, example string) (log bool) {
	if l == nil {
		return false
	}
	l.counters[reason].Add(float64(n))
	now := l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	loss := l.recent[reason]
	if now.Sub(loss.Last.Time) >= LossWindow {
		loss = model.Loss{Reason: reason, First: model.At(now)}
	}
	loss.Count += n
	loss.Last = model.At(now)
	loss.From = from
	loss.Example = fmt.Sprintf("%.*s", maxExample, example)
	l.recent[reason] = loss
	log = now.Sub(l.logged[reason]).Abs() >= lossLogInterval
	if log {
		l.logged[reason] = now
	}
	return log
}

// Recent returns the losses within LossWindow, ordered by reason.
func (l *Losses) Recent() []model.Loss {
	if l == nil {
		return nil
	}
	now := l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []model.Loss
	for _, loss := range l.recent {
		if now.Sub(loss.Last.Time) < LossWindow {
			all = append(all, loss)
		}
	}
	slices.SortFunc(all, func(a, b model.Loss) int { return cmp.Compare(a.Reason, b.Reason) })
	return all
}
