package permit

import (
	"slices"
	"sync"
)

// Key identifies an integration.
type Key struct{ Receiver, Integration string }

// Pool grants permits to requests of type R. It never blocks: a request that has to wait is queued,
// and returned by the call of Release that grants it. It is safe for concurrent use.
type Pool[R any] struct {
	size, maxEach int

	mu sync.Mutex
	// pooled counts the permits taken from the common pool.
	pooled int
	// lanes holds the integrations that have a permit.
	lanes map[Key]*lane[R]
	// waiting holds the lanes that have a queue, in the order in which they are served.
	waiting []*lane[R]
}

// lane is the state of one integration.
type lane[R any] struct {
	// used counts its permits. The first is its own, and the rest are from the common pool.
	used  int
	queue []R
}

// NewPool returns a Pool with size common permits.
func NewPool[R any](size int) *Pool[R] {
	return &Pool[R]{size: size, maxEach: max(1, size/4), lanes: make(map[Key]*lane[R])}
}

// Acquire reports whether r got a permit for the integration. If not, r is queued.
func (p *Pool[R]) Acquire(key Key, r R) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.lanes[key]
	switch {
	case l == nil:
		p.lanes[key] = &lane[R]{used: 1}
		return true
	case l.used < p.maxEach && p.pooled < p.size:
		l.used++
		p.pooled++
		return true
	}
	l.queue = append(l.queue, r)
	if len(l.queue) == 1 {
		p.waiting = append(p.waiting, l)
	}
	return false
}

// Release returns one of the integration's permits. If a queued request gets the permit, Release
// returns that request and true.
func (p *Pool[R]) Release(key Key) (next R, granted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.lanes[key]
	if l.used == 1 {
		// No other integration can use this permit.
		if len(l.queue) == 0 {
			delete(p.lanes, key)
			return next, false
		}
		return p.dequeue(slices.Index(p.waiting, l)), true
	}
	l.used--
	i := slices.IndexFunc(p.waiting, func(l *lane[R]) bool { return l.used < p.maxEach })
	if i < 0 {
		p.pooled--
		return next, false
	}
	p.waiting[i].used++
	return p.dequeue(i), true
}

// dequeue removes and returns the oldest request of p.waiting[i]. That lane moves to the end of
// p.waiting. The caller must hold p.mu.
func (p *Pool[R]) dequeue(i int) R {
	l := p.waiting[i]
	r := l.queue[0]
	clear(l.queue[:1])
	l.queue = l.queue[1:]
	p.waiting = slices.Delete(p.waiting, i, i+1)
	if len(l.queue) > 0 {
		p.waiting = append(p.waiting, l)
	}
	return r
}

// Withdraw removes the queued requests for which match returns true, and returns them. match must
// not call the Pool.
func (p *Pool[R]) Withdraw(match func(R) bool) []R {
	p.mu.Lock()
	defer p.mu.Unlock()
	var withdrawn []R
	p.waiting = slices.DeleteFunc(p.waiting, func(l *lane[R]) bool {
		l.queue = slices.DeleteFunc(l.queue, func(r R) bool {
			if !match(r) {
				return false
			}
			withdrawn = append(withdrawn, r)
			return true
		})
		return len(l.queue) == 0
	})
	return withdrawn
}

// InUse returns the number of granted permits.
func (p *Pool[R]) InUse() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.lanes) + p.pooled
}
