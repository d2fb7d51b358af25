package notify

import (
	"context"
	"runtime"
	"sync"
	"time"
)

// RenderLimit limits the number of attempts that render their message at the same time.
//
// Rendering takes milliseconds of CPU time, and Go's scheduler has no priorities. If a thousand
// attempts were runnable at once, each Raft message would wait seconds behind them. Their leases
// would expire, and other nodes would send duplicates.
//
// A RenderLimit is safe for concurrent use. A nil RenderLimit has no limit.
type RenderLimit struct{ slots chan struct{} }

// maxRenderHold is the time after which an attempt loses its slot, but continues. A runaway template
// or a hung secret file must not stop the other receivers.
const maxRenderHold = 100 * time.Millisecond

// NewRenderLimit returns a limit of n attempts.
func NewRenderLimit(n int) *RenderLimit { return &RenderLimit{make(chan struct{}, n)} }

// acquire waits until a slot is free or ctx is done. release may be called more than once.
func (l *RenderLimit) acquire(ctx context.Context) (release func()) {
	if l == nil {
		return func() {}
	}
	select {
	case l.slots <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	// A goroutine that a channel wakes runs before those that the network has woken. Go to the back of
	// the queue, or the attempts would pass the CPU among themselves.
	runtime.Gosched()
	free := sync.OnceFunc(func() { <-l.slots })
	timer := time.AfterFunc(maxRenderHold, free)
	return func() {
		timer.Stop()
		free()
	}
}
