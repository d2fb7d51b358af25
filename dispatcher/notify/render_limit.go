package notify

import (
	"context"
	"runtime"
	"sync"
	"time"

	"tocsin/dispatcher/notify/catalog"
)

// RenderLimit limits the number of attempts that render their message at the same time.
//
// Rendering takes milliseconds of CPU time, and Go's scheduler has no priorities. If a thousand
// attempts were runnable at once, each Raft message would wait seconds behind them. Their leases
// would expire, and other nodes would send duplicates.
//
// The types of integration take turns, and so do the integrations of each type. In a single queue, a
// notification for a pager would wait for all chat messages, and miss its deadline on a slow node.
//
// A RenderLimit is safe for concurrent use. A nil RenderLimit has no limit.
type RenderLimit struct {
	rendering *fairLimit
	pushover  *fairLimit
}

// fairLimit is a semaphore at which integrations take turns.
type fairLimit struct {
	// maxHold is the time after which an attempt loses its slot, but continues.
	maxHold time.Duration
	slots   chan struct{}

	mu sync.Mutex
	// queues holds the queues that are not empty.
	queues map[renderQueueKey]*renderQueue
}

// renderQueueKey identifies the queue of an integration or, if only kind is set, of a type.
type renderQueueKey struct{ kind, receiver, identity string }

// renderQueue lets attempts proceed one at a time, in the order of their arrival.
type renderQueue struct {
	// front is full while an attempt is at the front.
	front chan struct{}
	// length includes that attempt. fairLimit.mu guards it.
	length int
}

// A runaway template, a hung secret file or a hung request must not stop the other receivers.
const (
	maxRenderHold   = 100 * time.Millisecond
	maxPushoverHold = 5 * time.Second
)

// NewRenderLimit returns a limit of n attempts.
func NewRenderLimit(n int) *RenderLimit {
	return &RenderLimit{
		rendering: newFairLimit(n, maxRenderHold),
		pushover:  newFairLimit(catalog.Lookup("pushover").MaxRequests, maxPushoverHold),
	}
}

func newFairLimit(n int, maxHold time.Duration) *fairLimit {
	return &fairLimit{maxHold: maxHold, slots: make(chan struct{}, n), queues: make(map[renderQueueKey]*renderQueue)}
}

// acquire waits until an attempt of i may render, or ctx is done.
func (l *RenderLimit) acquire(ctx context.Context, i *Integration) (release func()) {
	if l == nil {
		return func() {}
	}
	return l.rendering.acquire(ctx, i)
}

// acquirePushover waits until an attempt of i may contact Pushover, or ctx is done.
func (l *RenderLimit) acquirePushover(ctx context.Context, i *Integration) (release func()) {
	if l == nil {
		return func() {}
	}
	return l.pushover.acquire(ctx, i)
}

// acquire waits until an attempt of i gets a slot or ctx is done. release may be called more than once.
func (l *fairLimit) acquire(ctx context.Context, i *Integration) (release func()) {
	if !l.awaitSlot(ctx, i) {
		return func() {}
	}
	// A goroutine that a channel wakes runs before those that the network has woken. Go to the back of
	// the queue, or the attempts would pass the CPU among themselves.
	runtime.Gosched()
	free := sync.OnceFunc(func() { <-l.slots })
	timer := time.AfterFunc(l.maxHold, free)
	return func() {
		timer.Stop()
		free()
	}
}

// awaitSlot takes a slot, or returns false if ctx is done first. Only an integration's first attempt
// queues for its type, and only a type's first attempt queues for a slot. That makes them take turns.
func (l *fairLimit) awaitSlot(ctx context.Context, i *Integration) bool {
	for _, key := range []renderQueueKey{{i.Name(), i.receiver, i.identity}, {kind: i.Name()}} {
		q := l.join(key)
		defer l.leave(key)
		if !occupy(ctx, q.front) {
			return false
		}
		defer func() { <-q.front }()
	}
	return occupy(ctx, l.slots)
}

// join counts an attempt in the queue for key, and returns that queue.
func (l *fairLimit) join(key renderQueueKey) *renderQueue {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queues[key]
	if q == nil {
		q = &renderQueue{front: make(chan struct{}, 1)}
		l.queues[key] = q
	}
	q.length++
	return q
}

// leave undoes join.
func (l *fairLimit) leave(key renderQueueKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queues[key]
	q.length--
	if q.length == 0 {
		delete(l.queues, key)
	}
}

// occupy takes a place in a semaphore, or returns false if ctx is done first.
func occupy(ctx context.Context, semaphore chan<- struct{}) bool {
	select {
	case semaphore <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}
