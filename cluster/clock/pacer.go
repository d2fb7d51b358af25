package clock

import (
	"context"
	"sync"
	"time"
)

const (
	// IdleInterval is the longest time that Pacer.Sleep waits, unless it is asked to wait longer.
	IdleInterval = 500 * time.Millisecond
	// activePeriod is how long a Pacer stays active after Wake.
	activePeriod = time.Second
)

// Pacer slows down polling loops while nothing happens. Waking the process costs more CPU time than
// a poll does, so the loops of an idle Pacer all wake at the same moments. The zero value is an
// idle Pacer. It is safe for concurrent use.
type Pacer struct {
	mu          sync.Mutex // guards the fields below
	activeUntil time.Time
	woken       chan struct{} // closed by Wake; nil if no loop has slept idly since
}

// Wake makes all loops, including sleeping ones, poll at their own intervals for the next second.
// It does not block.
func (p *Pacer) Wake() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.activeUntil = time.Now().Add(activePeriod)
	if p.woken != nil {
		close(p.woken)
		p.woken = nil
	}
}

// Sleep waits for d if the Pacer is active. Otherwise it waits for the next tick of IdleInterval,
// but for at most d after a call of Wake. It reports false as soon as ctx is done.
func (p *Pacer) Sleep(ctx context.Context, d time.Duration) bool {
	woken, idle := p.idle()
	if !idle || d >= IdleInterval {
		return Sleep(ctx, d)
	}
	t := time.NewTimer(untilTick(IdleInterval))
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-woken:
		return Tick(ctx, d)
	case <-ctx.Done():
		return false
	}
}

// idle reports whether the Pacer is idle. If so, the next Wake closes the returned channel.
func (p *Pacer) idle() (woken <-chan struct{}, idle bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(p.activeUntil) {
		return nil, false
	}
	if p.woken == nil {
		p.woken = make(chan struct{})
	}
	return p.woken, true
}
