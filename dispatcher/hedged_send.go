package dispatcher

import (
	"context"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/notify"
)

// hedgePolicy describes when to start a second attempt while the first still has no result. The
// first attempt keeps running, because a slow receiver is indistinguishable from a lost request.
type hedgePolicy struct {
	// delay is the time until the second attempt, or zero for none.
	delay time.Duration
	// interval is how long a second attempt runs before a new one replaces it.
	interval time.Duration
	// exclusive is set if at most one attempt may deliver the message, because the receiver would
	// show a duplicate.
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
// attempt has ended or been abandoned when send returns. If all attempts fail, send returns the
// result of the first attempt. After ctx is canceled, it returns within twice abandonTimeout.
func (s *supervisor) send(ctx context.Context, integration Integration, m *notify.Message, hedge hedgePolicy) hedgeResult {
	var writer atomic.Pointer[notify.Message]
	start := func(fresh bool) *attempt {
		if !fresh && !hedge.exclusive {
			return s.start(ctx, integration, m)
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
		return s.start(ctx, integration, &msg)
	}
	r := race{supervisor: s, first: start(false), outcome: hedgeResult{attempts: 1}}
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
				r.outcome.attempts++
			}
		}
	}
	r.stopAll(errLostRace)
	r.outcome.result.Unsent, r.outcome.duplicate = r.written == 0, r.won && r.written > 1
	return r.outcome
}

// race is the state of supervisor.send.
type race struct {
	supervisor *supervisor
	// first and second are nil unless they are running.
	first, second *attempt
	outcome       hedgeResult
	won           bool
	// written counts the attempts that may have delivered the message.
	written int
}

// result returns a.done. For a nil attempt it returns a nil channel, which blocks forever.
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
		r.outcome.result, r.won = res, res.Err == nil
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
