// Package loop has the waits of a node's background loops.
//
// Waking an idle process costs more CPU time than a round of most loops does. Periodic loops therefore
// run on ticks, the moments at which the wall clock reaches a multiple of their interval, so that they
// wake the process together. A step of the clock makes one wait shorter, and none longer than the interval.
package loop

import (
	"context"
	"iter"
	"time"
)

// Sleep waits for d and reports true, or reports false as soon as ctx is done.
func Sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// Tick is like Sleep, but waits until the next tick of the interval.
func Tick(ctx context.Context, interval time.Duration) bool {
	return Sleep(ctx, UntilTick(interval))
}

// UntilTick returns how long Tick would wait.
func UntilTick(interval time.Duration) time.Duration {
	return interval - time.Duration(time.Now().UnixNano())%interval
}

// Rounds yields true at each tick of the interval, and false whenever wake has a signal, until ctx is done.
// A tick that passes during a round is yielded afterwards, so frequent signals cannot crowd out the ticks.
func Rounds(ctx context.Context, interval time.Duration, wake <-chan struct{}) iter.Seq[bool] {
	return func(yield func(isTick bool) bool) {
		timer := time.NewTimer(UntilTick(interval))
		defer timer.Stop()
		for {
			isTick := false
			select {
			case <-ctx.Done():
				return
			case <-wake:
			case <-timer.C:
				timer.Reset(UntilTick(interval))
				isTick = true
			}
			if !yield(isTick) {
				return
			}
		}
	}
}
