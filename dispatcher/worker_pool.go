package dispatcher

import (
	"sync"
	"time"
)

// workerPool runs functions on reused goroutines. It saves CPU in a burst, because every new
// goroutine would have to grow its stack several times to send a request. It does not limit
// concurrency; package permit does.
type workerPool struct {
	idle    chan func() // closed by close
	running sync.WaitGroup

	mu      sync.Mutex // guards stopped; held while a job is started
	stopped bool
}

// workerIdleTimeout is how long a worker waits for another job before it exits.
const workerIdleTimeout = time.Second

func newWorkerPool() *workerPool { return &workerPool{idle: make(chan func())} }

// start runs f on an idle worker or a new one. It returns false if the pool is closed.
func (s *workerPool) start(f func()) bool {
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

func (s *workerPool) run(f func()) {
	timer := time.NewTimer(workerIdleTimeout)
	defer timer.Stop()
	for f != nil {
		f()
		timer.Reset(workerIdleTimeout)
		select {
		case f = <-s.idle:
		case <-timer.C:
			return
		}
	}
}

// close makes each worker exit once it is idle. It is idempotent.
func (s *workerPool) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.stopped = true
		close(s.idle)
	}
}

// stop closes the pool and waits for all workers.
func (s *workerPool) stop() {
	s.close()
	s.running.Wait()
}
