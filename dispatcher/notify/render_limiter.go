package notify

import (
	"context"
	"time"
)

// RenderLimiter limits how many large messages render at once, so that one CPU stays free. Without
// it, all large groups of a tick render at once, and an urgent notification queues behind them
// whenever it needs a CPU. It is safe for concurrent use. A nil RenderLimiter imposes no limit.
type RenderLimiter struct{ slots chan struct{} }

const (
	// A message with at least manyAlerts alerts needs a slot. A message of that size takes about
	// 0.5 ms to render.
	manyAlerts = 32
	// slotTTL limits how long a message holds its slot, in case it is expensive to render or is
	// blocked on something else.
	slotTTL = 50 * time.Millisecond
	// slotTimeout is how long a message waits for a slot before it proceeds without one.
	slotTimeout = 2 * time.Second
)

// NewRenderLimiter returns a limiter for a node with the given number of CPUs.
func NewRenderLimiter(processors int) *RenderLimiter {
	return &RenderLimiter{make(chan struct{}, max(1, processors-1))}
}

// acquire waits for a slot if the message is large. The caller must call release, which is
// idempotent.
func (r *RenderLimiter) acquire(ctx context.Context, alerts int) (release func()) {
	if r == nil || alerts < manyAlerts {
		return func() {}
	}
	select {
	case r.slots <- struct{}{}:
		limit := time.AfterFunc(slotTTL, func() { <-r.slots })
		return func() {
			if limit.Stop() {
				<-r.slots
			}
		}
	case <-time.After(slotTimeout):
	case <-ctx.Done():
	}
	return func() {}
}
