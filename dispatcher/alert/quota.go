package alert

import (
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// quotas limits the number of firing alerts of each alertname and of each team.
type quotas struct {
	// perName is the limit for each alertname. Zero or less means unlimited.
	perName int
	// hasTeams mirrors len(teams) > 0, for reading without the lock.
	hasTeams atomic.Bool

	mu    sync.Mutex // guards the fields below; lock order: a shard's lock comes first
	names map[string]*quota
	teams []*teamQuota
}

// TeamLimit limits the firing alerts of a team.
type TeamLimit struct {
	Name string
	// Owns reports whether an alert belongs to the team. It must be safe for concurrent use.
	Owns func(Labels) bool
	// Max is the maximum number of firing alerts. It must be positive.
	Max int
}

type teamQuota struct {
	limit  TeamLimit
	alerts *quota
	// excessOf has the excess bytes of each oversized stored alert, and excess is their sum. See
	// Alert.excess.
	excessOf map[*Record]int
	excess   int
}

// Limiting the number of alerts does not limit memory, so each team also has a byte limit. The
// first ordinaryBytes of every alert are free, and the rest is the alert's excess. A team's total
// excess may be at most baseExcess + excessPerAlert*TeamLimit.Max. Beyond that, alerts lose
// annotations. Labels cannot be cut, so the same limit applies to the excess of the firing alerts'
// labels, and only that limit drops an alert.
const (
	ordinaryBytes  = 4 << 10
	baseExcess     = 32 << 20
	excessPerAlert = 1 << 10
)

// mergedFactor multiplies every limit for alerts that come from other nodes. When several nodes
// reach a limit at the same time, each may have accepted different alerts. Each node must still
// accept the alerts of its peers, or it would miss their refreshes and resolutions. The value is
// enough for a cluster of five nodes.
const mergedFactor = 5

// limitFactor returns what the limits are multiplied by for an alert of the given origin.
func limitFactor(origin Origin) int {
	if origin == Merged {
		return mergedFactor
	}
	return 1
}

// excess returns the number of bytes by which the alert exceeds ordinaryBytes.
func (a *Alert) excess() int {
	return max(0, a.Labels.Size()+a.Annotations.Size()+len(a.GeneratorURL)-ordinaryBytes)
}

// labelExcess returns the part of the alert's excess that no cut can remove.
func (a *Alert) labelExcess() int { return max(0, a.Labels.Size()-ordinaryBytes) }

// allows reports whether the excess is within the team's byte limit, multiplied by factor.
func (t *teamQuota) allows(excess, factor int) bool {
	return (excess/factor-baseExcess)/excessPerAlert <= t.limit.Max
}

// fits reports whether the team can afford to store the alert in record r, in place of the current
// one. The team's byte limit is multiplied by factor.
func (t *teamQuota) fits(r *Record, a *Alert, factor int) bool {
	growth := a.excess() - t.excessOf[r]
	return growth <= 0 || t.allows(t.excess+growth, factor)
}

// hasRoom reports whether the team's limits admit the alert in record r, which is new or fires again.
func (t *teamQuota) hasRoom(r *Record, a *Alert, now int64, origin Origin) bool {
	if !t.alerts.hasRoom(r, a, t.limit.Max, now, origin) {
		return false
	}
	return a.resolvedAt(now) || t.hasRoomForLabels(r, a, limitFactor(origin), now)
}

// hasRoomForLabels reports whether the alert in record r may begin to fire, given the size of its labels.
func (t *teamQuota) hasRoomForLabels(r *Record, a *Alert, factor int, now int64) bool {
	n := t.alerts
	if _, counted := n.firing[r]; counted || a.labelExcess() == 0 {
		return true
	}
	if !t.allows(n.labelExcess+a.labelExcess(), factor) && n.nextEnd <= now {
		n.sweep(now)
	}
	return t.allows(n.labelExcess+a.labelExcess(), factor)
}

// setExcess records the excess bytes of r.
func (t *teamQuota) setExcess(r *Record, excess int) {
	t.excess += excess - t.excessOf[r]
	delete(t.excessOf, r)
	if excess > 0 {
		t.excessOf[r] = excess
	}
}

// quota tracks the alerts of one alertname or team. Alerts that have timed out still count as
// firing until the next sweep.
type quota struct {
	// firing maps each firing alert to a lower bound of its end time. It is only a bound because
	// refreshes extend an alert without updating this map.
	firing map[*Record]int64
	// nextEnd is a lower bound of the times in firing.
	nextEnd int64
	// labelExcess is the sum of Alert.labelExcess for the alerts in firing.
	labelExcess int
	// stored has all alerts in the store, firing or resolved, except those that are only kept for a peer.
	stored map[*Record]struct{}
}

func newQuota() *quota {
	return &quota{firing: make(map[*Record]int64), nextEnd: math.MaxInt64, stored: make(map[*Record]struct{})}
}

// SetTeamLimits replaces the limits of all teams. An alert must belong to at most one team. Alerts
// that are already firing stay in the store and are counted, even if they exceed a limit.
func (s *Store) SetTeamLimits(now time.Time, limits []TeamLimit) {
	q := &s.quotas
	q.mu.Lock()
	defer q.mu.Unlock()
	q.teams = nil
	q.hasTeams.Store(len(limits) > 0)
	if len(limits) == 0 {
		return
	}
	for _, l := range limits {
		q.teams = append(q.teams, &teamQuota{limit: l, alerts: newQuota(), excessOf: make(map[*Record]int)})
	}
	for r := range s.All() {
		a := r.Load()
		if t := q.teamOf(a); t != nil && !r.IsOnlyForPeer() {
			t.alerts.put(r, a, a.Resolved(now))
			t.setExcess(r, a.excess())
		}
	}
}

// FullTeams returns the names of the teams that have as many firing alerts as their limit allows.
func (s *Store) FullTeams(now time.Time) (names []string) {
	s.quotas.mu.Lock()
	defer s.quotas.mu.Unlock()
	for _, t := range s.quotas.teams {
		if !t.alerts.hasCapacity(nil, t.limit.Max, 1, now.UnixNano()) {
			names = append(names, t.limit.Name)
		}
	}
	return names
}

func (q *quotas) enabled() bool { return q.perName > 0 || q.hasTeams.Load() }

// teamOf returns the quota of the alert's team, or nil if the alert belongs to no team with a
// limit.
func (q *quotas) teamOf(a *Alert) *teamQuota {
	for _, t := range q.teams {
		if t.limit.Owns(a.Labels) {
			return t
		}
	}
	return nil
}

// admit reports whether the limits allow r to change from old (nil for a new alert) to upd, and if
// so, records the change. On rejection, it also returns the name of the team that is at its limit,
// or "" if the limit per alertname was reached. Alerts that are already firing, or were raised by
// this node, are always admitted.
//
// If a client posts a new alert that is already resolved, the limit also applies to the number of
// stored alerts, not just the firing ones. Without this check, nothing would limit a flood of
// resolved alerts. Also, receivers could get a resolved notification for an alert that was dropped
// while it was firing.
//
// If an update would take a team over its byte limit, admit accepts it with less text: the previous
// annotations and URL if the alert was firing, and otherwise shortened ones. Dropping the update
// instead would lose a page or an end.
func (q *quotas) admit(r *Record, old, upd *Alert, now int64, origin Origin) (team string, ok bool) {
	if !q.enabled() {
		return "", true
	}
	wasFiring := old != nil && !old.resolvedAt(now)
	if wasFiring && upd.end() >= old.end() && upd.excess() == old.excess() {
		return "", true
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	resolved := upd.resolvedAt(now)
	name, t := upd.Name(), q.teamOf(upd)
	switch {
	case t == nil || t.fits(r, upd, limitFactor(origin)):
	case wasFiring:
		upd.Annotations, upd.GeneratorURL = old.Annotations, old.GeneratorURL
	default:
		upd.shorten()
	}
	if old != nil && resolved {
		if t != nil {
			t.setExcess(r, upd.excess())
		}
		q.resolve(r, upd)
		return "", true
	}
	if isExempt := origin == Raised || upd.IsMarker() || wasFiring; !isExempt {
		if n := q.names[name]; n != nil && !n.hasRoom(r, upd, q.perName, now, origin) {
			return "", false
		}
		if t != nil && !t.hasRoom(r, upd, now, origin) {
			return t.limit.Name, false
		}
	}
	q.put(r, upd, name, t, resolved)
	return "", true
}

// put counts the alert in r for its name and its team, which may be nil. The caller must hold q.mu.
func (q *quotas) put(r *Record, a *Alert, name string, t *teamQuota, resolved bool) {
	if t != nil {
		t.alerts.put(r, a, resolved)
		t.setExcess(r, a.excess())
	}
	if q.perName > 0 {
		n := q.names[name]
		if n == nil {
			n = newQuota()
			q.names[strings.Clone(name)] = n
		}
		n.put(r, a, resolved)
	}
}

// remove stops counting r, which has left the store, or is only kept for a peer.
func (q *quotas) remove(r *Record) {
	if !q.enabled() {
		return
	}
	last := r.Load()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.resolve(r, last)
	if t := q.teamOf(last); t != nil {
		delete(t.alerts.stored, r)
		t.setExcess(r, 0)
	}
	if n := q.names[last.Name()]; n != nil {
		delete(n.stored, r)
		if len(n.stored) == 0 {
			delete(q.names, last.Name())
		}
	}
}

// resolve stops counting r as firing. The caller must hold q.mu.
func (q *quotas) resolve(r *Record, a *Alert) {
	if t := q.teamOf(a); t != nil {
		t.alerts.end(r)
	}
	if n := q.names[a.Name()]; n != nil {
		n.end(r)
	}
}

// end stops counting r as firing.
func (n *quota) end(r *Record) {
	if _, counted := n.firing[r]; counted {
		n.labelExcess -= r.Load().labelExcess()
		delete(n.firing, r)
	}
}

func (n *quota) put(r *Record, a *Alert, resolved bool) {
	n.stored[r] = struct{}{}
	if resolved {
		return
	}
	if _, counted := n.firing[r]; !counted {
		n.labelExcess += a.labelExcess()
	}
	n.firing[r] = a.end()
	n.nextEnd = min(n.nextEnd, a.end())
}

// hasRoom reports whether the limit admits the alert in record r, which is new or fires again.
func (n *quota) hasRoom(r *Record, a *Alert, limit int, now int64, origin Origin) bool {
	if !n.hasCapacity(r, limit, limitFactor(origin), now) {
		return false
	}
	isPostedAsResolved := origin == Posted && a.resolvedAt(now)
	return !isPostedAsResolved || len(n.stored) < limit
}

// hasCapacity reports whether r is already counted, or fewer than factor*limit alerts are firing.
// When the quota is full and an alert may have timed out, it sweeps first.
func (n *quota) hasCapacity(r *Record, limit, factor int, now int64) bool {
	if _, counted := n.firing[r]; counted {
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
			end = r.Load().end()
			if end <= now {
				n.end(r)
				continue
			}
			n.firing[r] = end
		}
		n.nextEnd = min(n.nextEnd, end)
	}
}
