package dispatcher

import (
	"context"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/notify"
)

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
		msg := *m
		if msg.Fresh = fresh; hedge.exclusive {
			msg.Commit = func() error {
				if writer.CompareAndSwap(nil, &msg) || writer.Load() == &msg {
					return nil
				}
				return errLostRace
			}
		}
		return s.start(ctx, to, &msg)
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
