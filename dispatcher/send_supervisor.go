package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/notify"
)

// supervisor calls Integration.Send on separate goroutines, so that an attempt ends with its
// context even if the notifier hangs. It abandons a call that does not return, and limits the
// number of abandoned calls.
type supervisor struct {
	workers *workerPool

	mu sync.Mutex
	// abandoned counts, for each integration, the abandoned calls that are still running. total is
	// their sum. A reload creates new integrations, whose counts start at zero.
	abandoned map[Integration]int
	total     int
}

const (
	// abandonTimeout is how long a call may take to return after its context is canceled.
	abandonTimeout = time.Second
	// An integration gets no new attempt while maxAbandonedEach of its abandoned calls are running.
	// Once maxAbandoned calls are running in total, a single abandoned call is enough to block an
	// integration.
	maxAbandonedEach = 32
	maxAbandoned     = 1024
)

var (
	errAbandoned = errors.New("the notifier did not return and was abandoned")
	errStuck     = errors.New("not sent: earlier attempts have not returned; check the files that the receiver reads, then reload")
	errStopped   = errors.New("not sent: the node is stopping")
	errLostRace  = errors.New("another attempt has replaced this one")
)

func newSupervisor() *supervisor {
	return &supervisor{workers: newWorkerPool(), abandoned: make(map[Integration]int)}
}

// attempt is one call of Integration.Send.
type attempt struct {
	integration Integration
	cancel      context.CancelCauseFunc
	// done receives the result.
	done chan notify.Result
	// ended is set when the call returns or is abandoned, whichever comes first.
	ended atomic.Bool
}

// start begins an attempt. The caller must receive from its done channel, or call stop.
func (s *supervisor) start(ctx context.Context, integration Integration, m *notify.Message) *attempt {
	a := &attempt{integration: integration, done: make(chan notify.Result, 1)}
	ctx, a.cancel = context.WithCancelCause(ctx)
	finish := func(res notify.Result) {
		a.cancel(nil)
		if a.ended.Swap(true) {
			s.addAbandoned(integration, -1)
		}
		a.done <- res
	}
	if s.isStuck(integration) {
		finish(notify.RetryableFailure(errStuck, true))
	} else if !s.workers.start(func() { finish(integration.Send(ctx, m)) }) {
		finish(notify.RetryableFailure(errStopped, true))
	}
	return a
}

// stop cancels an attempt and returns its result. It waits for at most abandonTimeout.
func (s *supervisor) stop(a *attempt, cause error) notify.Result {
	a.cancel(cause)
	timer := time.NewTimer(abandonTimeout)
	defer timer.Stop()
	select {
	case res := <-a.done:
		return res
	case <-timer.C:
	}
	if a.ended.Swap(true) {
		return <-a.done
	}
	s.addAbandoned(a.integration, 1)
	return notify.RetryableFailure(fmt.Errorf("%w: %w", cause, errAbandoned), false)
}

func (s *supervisor) addAbandoned(integration Integration, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total += n
	if s.abandoned[integration] += n; s.abandoned[integration] == 0 {
		delete(s.abandoned, integration)
	}
}

func (s *supervisor) isStuck(integration Integration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total > 0 && (s.abandoned[integration] >= maxAbandonedEach || s.abandoned[integration] > 0 && s.total >= maxAbandoned)
}

// numAbandoned returns the number of abandoned calls that are still running.
func (s *supervisor) numAbandoned() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total
}
