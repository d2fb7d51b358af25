package dispatcher

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// sendLimiter limits how many deliveries claim and send concurrently, so that hung receivers do not
// delay the rest. A delivery needs a permit, and waits in a queue if none is available. Permits
// come from three sources.
//
// The first is a common pool, which provides most permits. One integration or one team may hold a
// quarter of it. One receiver, or all teams together, may hold half. An integration whose last send
// was slow gets a permit only while half of the pool is free.
//
// Several receivers that hang at the same time can still exhaust the pool. So the second source is
// a set of small reserves, for integrations with few sends in flight. Each team has one reserve per
// pace, and so does each integration type in the main configuration file.
//
// Receivers of one type can exhaust their reserve too. So the third source is one dedicated permit
// for each integration of the main file. It is unavailable if the integration's last send was slow,
// so a hung receiver loses it after one send. The size of the main file limits the number of
// dedicated permits.
type sendLimiter struct {
	total int

	mu sync.Mutex
	// used counts all granted permits, and pooled counts those from the common pool. teams counts
	// the pooled permits that teams hold.
	used, pooled, teams int
	lanes               map[laneKey]*lane
	// shares counts the pooled permits of each receiver and each team.
	shares   map[shareKey]*int
	reserves map[shareKey]*[numPaces]int
	// waiting holds the lanes that have a queue, in the order in which they are served.
	waiting []*lane
}

// laneKey identifies an integration. team is empty for a receiver of the main file.
type laneKey struct{ team, receiver, integration string }

// shareKey identifies a share or a reserve. Exactly one field is set.
type shareKey struct{ team, receiver, integrationType string }

// pace classifies the duration of an integration's last send.
type pace int

const (
	paceUnknown pace = iota
	paceQuick
	paceSlow
	numPaces
)

// lane is the limiter's state for one integration.
type lane struct {
	// receiver, team and reserve point to counters in the limiter's maps. team is nil for a
	// receiver of the main file.
	receiver, team *int
	reserve        *[numPaces]int
	// used counts the integration's permits. dedicated is 1 while its dedicated permit is in use.
	used, dedicated int
	queue           []*permit
	pace            pace
	// minTimeout is the minimum timeout of the next send, after a slow success.
	minTimeout time.Duration
}

// permit is the right of one delivery to claim and send, or its request for that right.
type permit struct {
	key laneKey
	// granted is called when the permit is granted. It must not block.
	granted func()
	// run is the configRun whose end removes the permit from the queue.
	run *configRun
	// dropped is called when the permit is removed from the queue.
	dropped func()

	lane *lane
	// reserve is the counter that the permit was taken from, or nil for the common pool.
	reserve *int
}

func newSendLimiter(total int) *sendLimiter {
	return &sendLimiter{
		total: total, lanes: make(map[laneKey]*lane),
		shares: make(map[shareKey]*int), reserves: make(map[shareKey]*[numPaces]int),
	}
}

// request grants p at once if the limits allow it, and queues it otherwise.
func (l *sendLimiter) request(p *permit) {
	l.mu.Lock()
	n := l.laneOf(p.key)
	p.lane = n
	granted := len(n.queue) == 0 && l.tryAcquire(p)
	if !granted {
		if n.queue = append(n.queue, p); len(n.queue) == 1 {
			l.waiting = append(l.waiting, n)
		}
	}
	l.mu.Unlock()
	if granted {
		p.granted()
	}
}

// release returns a permit, and grants the queued permits that now fit.
func (l *sendLimiter) release(p *permit) {
	var buf [2]*permit
	next := buf[:0]
	l.mu.Lock()
	l.count(p, -1)
	// At most two queued permits fit now: one takes the place that p frees in the pool or in a
	// reserve, and another may fit because the pace of p's integration has changed.
	for len(next) < cap(buf) {
		q := l.grantNext()
		if q == nil {
			break
		}
		next = append(next, q)
	}
	l.mu.Unlock()
	for _, q := range next {
		q.granted()
	}
}

// observe records the pace of the send that used permit p, and the minimum timeout for the
// integration's next send.
func (l *sendLimiter) observe(p *permit, pace pace, minTimeout time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p.lane.pace, p.lane.minTimeout = pace, minTimeout
}

// minTimeout returns the minimum timeout that was last recorded for the integration of p.
func (l *sendLimiter) minTimeout(p *permit) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return p.lane.minTimeout
}

// drop removes the permits of an ended run from the queues.
func (l *sendLimiter) drop(run *configRun) {
	var out []*permit
	l.mu.Lock()
	l.waiting = slices.DeleteFunc(l.waiting, func(n *lane) bool {
		n.queue = slices.DeleteFunc(n.queue, func(p *permit) bool {
			if p.run == run {
				out = append(out, p)
			}
			return p.run == run
		})
		return len(n.queue) == 0
	})
	l.mu.Unlock()
	for _, p := range out {
		p.dropped()
	}
}

// prune removes the idle lanes of integrations that are not in s.
func (l *sendLimiter) prune(s *Setup) {
	keep := make(map[laneKey]bool)
	for receiver, integrations := range s.Receivers {
		for _, i := range integrations {
			keep[s.laneKey(receiver, i.Identity())] = true
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	shares, reserves := make(map[shareKey]*int), make(map[shareKey]*[numPaces]int)
	for key, n := range l.lanes {
		if !keep[key] && n.used == 0 && len(n.queue) == 0 {
			delete(l.lanes, key)
			continue
		}
		shares[shareKey{receiver: key.receiver}], reserves[key.reserveKey()] = n.receiver, n.reserve
		if n.team != nil {
			shares[shareKey{team: key.team}] = n.team
		}
	}
	l.shares, l.reserves = shares, reserves
}

// laneKey returns the key of an integration's lane.
func (s *Setup) laneKey(receiver, identity string) laneKey {
	key := laneKey{receiver: receiver, integration: identity}
	if team, _, ok := strings.Cut(receiver, "/"); ok && s.Extensions.Teams[team] != nil {
		key.team = team
	}
	return key
}

// reserveKey returns the key of the reserves that the integration may use.
func (k laneKey) reserveKey() shareKey {
	if k.team != "" {
		return shareKey{team: k.team}
	}
	name, _, _ := strings.Cut(k.integration, "/")
	return shareKey{integrationType: name}
}

// laneOf returns the lane of key, and creates it if needed. The caller must hold l.mu.
func (l *sendLimiter) laneOf(key laneKey) *lane {
	n := l.lanes[key]
	if n == nil {
		n = &lane{receiver: counter(l.shares, shareKey{receiver: key.receiver}), reserve: counter(l.reserves, key.reserveKey())}
		if key.team != "" {
			n.team = counter(l.shares, shareKey{team: key.team})
		}
		l.lanes[key] = n
	}
	return n
}

func counter[T any](all map[shareKey]*T, key shareKey) *T {
	if all[key] == nil {
		all[key] = new(T)
	}
	return all[key]
}

// fraction returns 1/n of the common pool, and at least 1.
func (l *sendLimiter) fraction(n int) int { return max(1, l.total/n) }

// tryAcquire counts p as granted if the limits allow it. The caller must hold l.mu.
func (l *sendLimiter) tryAcquire(p *permit) bool {
	n := p.lane
	pool, fewSends := l.total, 1
	switch n.pace {
	case paceSlow:
		pool = l.fraction(2)
	case paceQuick:
		fewSends = l.fraction(128)
	}
	switch {
	case n.used >= l.fraction(4):
		return false
	case l.pooled < pool && *n.receiver < l.fraction(2) && (n.team == nil || *n.team < l.fraction(4) && l.teams < l.fraction(2)):
	case n.team == nil && n.pace != paceSlow && n.used == 0:
		p.reserve = &n.dedicated
	case n.used < fewSends && n.reserve[n.pace] < l.fraction(64):
		p.reserve = &n.reserve[n.pace]
	default:
		return false
	}
	l.count(p, 1)
	return true
}

// count adds delta to all counters that p belongs to. The caller must hold l.mu.
func (l *sendLimiter) count(p *permit, delta int) {
	n := p.lane
	l.used += delta
	n.used += delta
	if p.reserve != nil {
		*p.reserve += delta
		return
	}
	l.pooled += delta
	*n.receiver += delta
	if n.team != nil {
		*n.team += delta
		l.teams += delta
	}
}

// grantNext finds the first waiting lane that is within the limits, and grants and returns its
// oldest permit. It returns nil if there is no such lane. The lane moves to the end of l.waiting,
// so that integrations take turns. The caller must hold l.mu.
func (l *sendLimiter) grantNext() *permit {
	for i, n := range l.waiting {
		p := n.queue[0]
		if !l.tryAcquire(p) {
			continue
		}
		n.queue[0], n.queue = nil, n.queue[1:]
		if l.waiting = slices.Delete(l.waiting, i, i+1); len(n.queue) > 0 {
			l.waiting = append(l.waiting, n)
		}
		return p
	}
	return nil
}

// inUse returns the number of granted permits.
func (l *sendLimiter) inUse() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.used
}
