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
	// abandoned counts the abandoned calls that are still running, and total is their sum. A reload
	// creates new integrations, which start at zero.
	abandoned map[Integration]int
	total     int
}

const (
	// abandonTimeout is how long a call may take to return after its context is canceled.
	abandonTimeout = time.Second
	// An integration gets no new attempt while maxAbandonedEach of its abandoned calls are running.
	// Once maxAbandoned are running in total, a single one blocks it.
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
	to     Integration
	cancel context.CancelCauseFunc
	// done receives the result.
	done chan notify.Result
	// ended is set when the call returns or is abandoned, whichever comes first.
	ended atomic.Bool
}

// start begins an attempt. The caller must receive from its done channel, or call stop.
func (s *supervisor) start(ctx context.Context, to Integration, m *notify.Message) *attempt {
	a := &attempt{to: to, done: make(chan notify.Result, 1)}
	ctx, a.cancel = context.WithCancelCause(ctx)
	finish := func(res notify.Result) {
		a.cancel(nil)
		if a.ended.Swap(true) {
			s.addAbandoned(to, -1)
		}
		a.done <- res
	}
	if s.isStuck(to) {
		finish(notify.RetryableFailure(errStuck, true))
	} else if !s.workers.start(func() { finish(to.Send(ctx, m)) }) {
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
	s.addAbandoned(a.to, 1)
	return notify.RetryableFailure(fmt.Errorf("%w: %w", cause, errAbandoned), false)
}

func (s *supervisor) addAbandoned(to Integration, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total += n
	if s.abandoned[to] += n; s.abandoned[to] == 0 {
		delete(s.abandoned, to)
	}
}

func (s *supervisor) isStuck(to Integration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total > 0 && (s.abandoned[to] >= maxAbandonedEach || s.abandoned[to] > 0 && s.total >= maxAbandoned)
}

// numAbandoned returns the number of abandoned calls that are still running.
func (s *supervisor) numAbandoned() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total
}

// hedgePolicy describes when a second attempt starts in parallel with one that has no result yet. A
// slow receiver looks the same as a lost request, so the first attempt keeps running.
type hedgePolicy struct {
	// delay is the time until the second attempt, or zero for none.
	delay time.Duration
	// interval is how long a second attempt runs before a new one replaces it.
	interval time.Duration
	// exclusive lets only one attempt deliver, for receivers that would show a duplicate.
	exclusive bool
}

// hedgeResult is the outcome of supervisor.send.
type hedgeResult struct {
	result notify.Result
	// attempts counts the attempts that were started.
	attempts int
	// duplicate is set if the message was delivered, and another attempt may have delivered it too.
	duplicate bool
}

// send delivers m with at most two concurrent attempts. The first success wins, and the other
// attempt has ended or been abandoned when send returns. If all attempts fail, it returns the
// result of the first. It returns at most twice abandonTimeout after ctx is canceled.
func (s *supervisor) send(ctx context.Context, to Integration, m *notify.Message, hedge hedgePolicy) hedgeResult {
	var writer atomic.Pointer[notify.Message]
	start := func(fresh bool) *attempt {
		if !fresh && !hedge.exclusive {
			return s.start(ctx, to, m)
		}
		own := *m
		if own.Fresh = fresh; hedge.exclusive {
			own.Commit = func() error {
				if writer.CompareAndSwap(nil, &own) || writer.Load() == &own {
					return nil
				}
				return errLostRace
			}
		}
		return s.start(ctx, to, &own)
	}
	r := race{supervisor: s, first: start(false), out: hedgeResult{attempts: 1}}
	var due <-chan time.Time
	if hedge.delay > 0 {
		timer := time.NewTimer(hedge.delay)
		defer timer.Stop()
		due = timer.C
	}
	for !r.won && (r.first != nil || r.second != nil) {
		select {
		case res := <-r.first.result():
			r.finish(&r.first, res)
		case res := <-r.second.result():
			r.finish(&r.second, res)
		case <-ctx.Done():
			r.stopAll(context.Cause(ctx))
		case <-due:
			if r.first == nil || writer.Load() != nil {
				continue
			}
			if r.stop(&r.second, errLostRace); !r.won && ctx.Err() == nil {
				r.second, due = start(true), time.After(hedge.interval)
				r.out.attempts++
			}
		}
	}
	r.stopAll(errLostRace)
	r.out.result.Unsent, r.out.duplicate = r.written == 0, r.won && r.written > 1
	return r.out
}

// race is the state of supervisor.send.
type race struct {
	supervisor *supervisor
	// first and second are nil unless they are running.
	first, second *attempt
	out           hedgeResult
	won           bool
	// written counts the attempts that may have delivered the message.
	written int
}

// result returns a.done, or a channel that never receives if a is nil.
func (a *attempt) result() <-chan notify.Result {
	if a == nil {
		return nil
	}
	return a.done
}

// finish records the result of r.first or r.second.
func (r *race) finish(a **attempt, res notify.Result) {
	if *a = nil; res.Err == nil || !res.Unsent {
		r.written++
	}
	if !r.won && (res.Err == nil || a == &r.first) {
		r.out.result, r.won = res, res.Err == nil
	}
}

// stop stops r.first or r.second if it is running.
func (r *race) stop(a **attempt, cause error) {
	if *a != nil {
		r.finish(a, r.supervisor.stop(*a, cause))
	}
}

func (r *race) stopAll(cause error) {
	if r.second != nil {
		r.second.cancel(cause)
	}
	r.stop(&r.first, cause)
	r.stop(&r.second, cause)
}
