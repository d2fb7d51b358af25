package dispatcher

import (
	"slices"
	"sync"
	"time"
)

// sendLimiter limits how many deliveries claim and send at once, in all and for one
// integration, so that a receiver that hangs does not delay the others. Those beyond the
// limit queue, each delivery at most once.
type sendLimiter struct {
	total, perIntegration int

	mu     sync.Mutex
	used   int
	usedBy map[string]int
	queue  []*permit
}

// permit is the right of one delivery to claim and send, or its place in the queue.
type permit struct {
	integration string
	// granted is called when the permit is granted. It must not block.
	granted func()
	// epoch is the one whose end drops the permit from the queue.
	epoch *epoch
	// dropped is called when that happens.
	dropped func()
}

func newSendLimiter(total int) *sendLimiter {
	return &sendLimiter{total: total, perIntegration: max(1, total/4), usedBy: make(map[string]int)}
}

// request grants p at once if the limits allow it, and queues it otherwise.
func (l *sendLimiter) request(p *permit) {
	l.mu.Lock()
	fits := l.fits(p.integration)
	if fits {
		l.take(p)
	} else {
		l.queue = append(l.queue, p)
	}
	l.mu.Unlock()
	if fits {
		p.granted()
	}
}

// release returns a permit, and grants the next one in the queue.
func (l *sendLimiter) release(p *permit) {
	l.mu.Lock()
	l.used--
	if l.usedBy[p.integration]--; l.usedBy[p.integration] == 0 {
		delete(l.usedBy, p.integration)
	}
	next := l.next()
	l.mu.Unlock()
	if next != nil {
		next.granted()
	}
}

// drop removes the permits of an ended epoch from the queue.
func (l *sendLimiter) drop(e *epoch) {
	var out []*permit
	l.mu.Lock()
	l.queue = slices.DeleteFunc(l.queue, func(p *permit) bool {
		if p.epoch == e {
			out = append(out, p)
		}
		return p.epoch == e
	})
	l.mu.Unlock()
	for _, p := range out {
		p.dropped()
	}
}

func (l *sendLimiter) fits(name string) bool {
	return l.used < l.total && l.usedBy[name] < l.perIntegration
}

func (l *sendLimiter) take(p *permit) {
	l.used++
	l.usedBy[p.integration]++
}

// next grants the first permit in the queue that the limits allow, and returns it. One was
// released, so at most one is granted.
func (l *sendLimiter) next() *permit {
	for i, p := range l.queue {
		if !l.fits(p.integration) {
			continue
		}
		if i == 0 { // mostly, and the queue may be long
			l.queue[0] = nil
			l.queue = l.queue[1:]
		} else {
			l.queue = slices.Delete(l.queue, i, i+1)
		}
		l.take(p)
		return p
	}
	return nil
}

// inUse returns how many permits are granted.
func (l *sendLimiter) inUse() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.used
}

// senders are the goroutines of the deliveries that have got a permit. One that is done takes
// the next delivery, because a new one would have to grow its stack several times.
type senders struct {
	idle    chan func() // closed by stop
	running sync.WaitGroup

	mu      sync.Mutex // guards stopped, and is held to start something
	stopped bool
}

// senderIdle is how long a sender waits for another delivery before it ends.
const senderIdle = time.Second

func newSenders() *senders { return &senders{idle: make(chan func())} }

// start runs f on an idle sender or a new one. It returns false after stop.
func (s *senders) start(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return false
	}
	select {
	case s.idle <- f:
	default:
		s.running.Go(func() { s.run(f) })
	}
	return true
}

func (s *senders) run(f func()) {
	timer := time.NewTimer(senderIdle)
	defer timer.Stop()
	for f != nil {
		f()
		timer.Reset(senderIdle)
		select {
		case f = <-s.idle:
		case <-timer.C:
			return
		}
	}
}

// stop waits for all senders. It may be called more than once.
func (s *senders) stop() {
	s.mu.Lock()
	if !s.stopped {
		s.stopped = true
		close(s.idle)
	}
	s.mu.Unlock()
	s.running.Wait()
}
