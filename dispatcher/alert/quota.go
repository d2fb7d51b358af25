package alert

import (
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// quotas limits the number of firing alerts of each alertname and of each team.
type quotas struct {
	// perName is the limit of each alertname; there is none unless it is positive.
	perName int
	// hasTeams is whether teams has any, for reading without the lock.
	hasTeams atomic.Bool

	mu    sync.Mutex // guards what follows; taken inside a shard's lock, never around it
	names map[string]*quota
	teams []*teamQuota
}

// TeamLimit limits the firing alerts of a team.
type TeamLimit struct {
	Name string
	// Owns reports whether an alert is the team's. It must be safe for concurrent use.
	Owns func(Labels) bool
	// Max must be positive.
	Max int
}

type teamQuota struct {
	TeamLimit
	*quota
	// excessOf has the excess of each stored alert that has any; excess is their sum.
	excessOf map[*Record]int
	excess   int
}

// A count alone bounds no memory. So the bytes by which a team's alerts exceed ordinaryBytes
// share a limit of baseExcess, and excessPerAlert for each alert that the team may have.
const ordinaryBytes, baseExcess, excessPerAlert = 4 << 10, 32 << 20, 1 << 10

// Nodes that reach a limit at the same time have accepted different alerts. Each must take the
// others' alerts too, or it would drop their refreshes and resolves. So for merged alerts every
// limit is mergedFactor times as high, which is enough for that many nodes.
const mergedFactor = 5

// excess returns by how many bytes the alert is larger than an ordinary one.
func (a *Alert) excess() int {
	return max(0, a.Labels.Size()+a.Annotations.Size()+len(a.GeneratorURL)-ordinaryBytes)
}

// fits reports whether there is room for the bytes of a in place of those that r has now,
// under factor times the limit.
func (t *teamQuota) fits(r *Record, a *Alert, factor int) bool {
	growth := a.excess() - t.excessOf[r]
	return growth <= 0 || ((t.excess+growth)/factor-baseExcess)/excessPerAlert <= t.Max
}

// weigh records the excess of r.
func (t *teamQuota) weigh(r *Record, excess int) {
	t.excess += excess - t.excessOf[r]
	if delete(t.excessOf, r); excess > 0 {
		t.excessOf[r] = excess
	}
}

// quota is the firing alerts of one alertname or team. Alerts that resolved by time are
// still among them until they are swept out.
type quota struct {
	// firing has a time at or before the end of each alert: refreshes do not move it.
	firing map[*Record]int64
	// nextEnd is no later than the earliest end among firing.
	nextEnd int64
	// stored has the alerts in the store, whether they fire or not.
	stored map[*Record]struct{}
}

func newQuota() *quota {
	return &quota{firing: make(map[*Record]int64), nextEnd: math.MaxInt64, stored: make(map[*Record]struct{})}
}

// SetTeamLimits replaces the limits of teams. No alert may belong to two of them. Alerts that fire
// at now are kept and counted, even if they exceed a limit.
func (s *Store) SetTeamLimits(now time.Time, limits []TeamLimit) {
	q := &s.quotas
	q.mu.Lock()
	defer q.mu.Unlock()
	q.teams = nil
	if q.hasTeams.Store(len(limits) > 0); len(limits) == 0 {
		return
	}
	for _, l := range limits {
		q.teams = append(q.teams, &teamQuota{TeamLimit: l, quota: newQuota(), excessOf: make(map[*Record]int)})
	}
	for r := range s.All() {
		a := r.Load()
		if t := q.teamOf(a); t != nil {
			t.put(r, a, a.Resolved(now))
			t.weigh(r, a.excess())
		}
	}
}

func (q *quotas) limiting() bool { return q.perName > 0 || q.hasTeams.Load() }

// teamOf returns nil if the alert belongs to no team with a limit.
func (q *quotas) teamOf(a *Alert) *teamQuota {
	for _, t := range q.teams {
		if t.Owns(a.Labels) {
			return t
		}
	}
	return nil
}

// move records r's change from old (nil if it is new) to upd, and reports whether there is room
// for it. If there is not, team is the team that is at its limit, or empty if the alertname is.
// An alert that fires already always has room, and so has one that this node raises.
//
// A posted alert that is resolved and not in the store needs room among the stored alerts, too.
// Otherwise a dropped alert would be notified as resolved as soon as the others resolve, and
// nothing would limit a flood of resolved alerts.
//
// If a stored alert grows beyond its team's bytes, move gives upd the annotations and URL of old.
// Dropping the update instead would make the alert time out, or lose its resolve.
func (q *quotas) move(r *Record, old, upd *Alert, now int64, from Origin) (team string, ok bool) {
	if !q.limiting() || old != nil && !old.resolvedAt(now) && upd.end() >= old.end() && upd.excess() == old.excess() {
		return "", true
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	over := upd.resolvedAt(now)
	name, t := upd.Name(), q.teamOf(upd)
	factor := 1
	if from == Merged {
		factor = mergedFactor
	}
	if t != nil && old != nil && !t.fits(r, upd, factor) {
		upd.Annotations, upd.GeneratorURL = old.Annotations, old.GeneratorURL
	}
	if old != nil && over {
		if t != nil {
			t.weigh(r, upd.excess())
		}
		q.resolve(r, upd)
		return "", true
	}
	n := q.names[name]
	unknown := over && from == Posted
	switch {
	case from == Raised || upd.IsMarker() || old != nil && !old.resolvedAt(now):
	case n != nil && (!n.room(r, q.perName, factor, now) || unknown && len(n.stored) >= q.perName):
		return "", false
	case t != nil && (!t.room(r, t.Max, factor, now) || !t.fits(r, upd, factor) || unknown && len(t.stored) >= t.Max):
		return t.Name, false
	}
	if t != nil {
		t.put(r, upd, over)
		t.weigh(r, upd.excess())
	}
	if q.perName > 0 {
		if n == nil {
			n = newQuota()
			q.names[strings.Clone(name)] = n
		}
		n.put(r, upd, over)
	}
	return "", true
}

// leave records that r left the store.
func (q *quotas) leave(r *Record, last *Alert) {
	if !q.limiting() {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.resolve(r, last)
	if t := q.teamOf(last); t != nil {
		delete(t.stored, r)
		t.weigh(r, 0)
	}
	if n := q.names[last.Name()]; n != nil {
		if delete(n.stored, r); len(n.stored) == 0 {
			delete(q.names, last.Name())
		}
	}
}

// resolve stops counting r as firing. The caller must hold q.mu.
func (q *quotas) resolve(r *Record, a *Alert) {
	if t := q.teamOf(a); t != nil {
		delete(t.firing, r)
	}
	if n := q.names[a.Name()]; n != nil {
		delete(n.firing, r)
	}
}

// end is when the alert will be over if it is not updated.
func (a *Alert) end() int64 {
	if a.EndsAt == 0 {
		return math.MaxInt64
	}
	return max(a.EndsAt, a.keptUntil)
}

func (n *quota) put(r *Record, a *Alert, resolved bool) {
	n.stored[r] = struct{}{}
	if resolved {
		return
	}
	n.firing[r] = a.end()
	n.nextEnd = min(n.nextEnd, a.end())
}

// room reports whether r is counted already, or fewer than factor times limit alerts fire. It looks
// through them only if one may have resolved by time since it last did.
func (n *quota) room(r *Record, limit, factor int, now int64) bool {
	if _, in := n.firing[r]; in {
		return true
	}
	if len(n.firing)/factor >= limit && n.nextEnd <= now {
		n.sweep(now)
	}
	return len(n.firing)/factor < limit
}

func (n *quota) sweep(now int64) {
	n.nextEnd = math.MaxInt64
	for r, end := range n.firing {
		if end <= now {
			if end = r.Load().end(); end <= now {
				delete(n.firing, r)
				continue
			}
			n.firing[r] = end
		}
		n.nextEnd = min(n.nextEnd, end)
	}
}

// metrics are the store's. The first two have Alertmanager's names.
type metrics struct {
	limited  *prometheus.CounterVec
	collided prometheus.Counter
	byName   bool
}

func newMetrics(opts Options) *metrics {
	var names []string
	if opts.NamesInMetrics {
		names = []string{"alertname"}
	}
	m := &metrics{
		byName: opts.NamesInMetrics,
		limited: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "alertmanager_alerts_limited_total",
			Help: "Alerts that were dropped because their alertname was at its limit.",
		}, names),
		collided: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alerts_collided_total",
			Help: "Alerts that were dropped because the hash of their labels is that of another alert.",
		}),
	}
	if opts.Registerer != nil {
		limit := prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "alertmanager_alerts_per_alert_limit",
			Help: "How many alerts of one alertname may fire at once; 0 is without limit.",
		})
		limit.Set(float64(opts.PerAlertnameLimit))
		opts.Registerer.MustRegister(limit, m.limited, m.collided)
	}
	if !m.byName {
		m.limited.WithLabelValues()
	}
	return m
}

func (m *metrics) limit(a *Alert) {
	if m.byName {
		m.limited.WithLabelValues(strings.Clone(a.Name())).Inc()
		return
	}
	m.limited.WithLabelValues().Inc()
}

func (m *metrics) count(res PutResult) {
	if res.Collided > 0 {
		m.collided.Add(float64(res.Collided))
	}
}
