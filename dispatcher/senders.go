package dispatcher

import (
	"sync"
	"time"
)

// senders is a pool of goroutines. A goroutine that is done takes the next job, because a new
// one would have to grow its stack several times.
type senders struct {
	idle    chan func() // closed by close
	running sync.WaitGroup

	mu      sync.Mutex // guards stopped, and is held to start something
	stopped bool
}

// senderIdle is how long a sender waits for another job before it ends.
const senderIdle = time.Second

func newSenders() *senders { return &senders{idle: make(chan func())} }

// start runs f on an idle sender or a new one. It returns false after close.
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

// close ends each sender once it is idle. It may be called more than once.
func (s *senders) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.stopped = true
		close(s.idle)
	}
}

// stop is close, and waits for all senders.
func (s *senders) stop() {
	s.close()
	s.running.Wait()
}
