package exchange

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// link is this node's side of the exchange with one peer. One goroutine sends changes and another
// runs comparisons. Nothing is sent while the peer is down, because the next comparison covers it.
type link struct {
	x  *Exchange
	id string
	// wake makes the sender read the feed, and compareNow requests a comparison.
	wake, compareNow chan struct{}
	stop             context.CancelFunc

	mu      sync.Mutex // guards the fields below
	address string
	read    position
	// since is when the oldest unsent transition was added, or zero if there is none.
	since time.Time
	// urgent is set if refreshes must not wait for the next round.
	urgent bool
	// up is set while the peer responds. compared is set once a comparison has completed since the
	// last invalidation.
	up, compared bool
	// invalidations counts how often compared was reset.
	invalidations uint64
	// boot identifies the peer's process. lastRequest is when the peer last sent a request.
	boot        uint64
	lastRequest time.Time
}

func newLink(x *Exchange, p Peer) *link {
	return &link{
		x: x, id: p.ID, address: p.Address, lastRequest: time.Now(),
		wake: make(chan struct{}, 1), compareNow: make(chan struct{}, 1),
	}
}

// start runs the link until stop is called or ctx is canceled.
func (l *link) start(ctx context.Context, wg *sync.WaitGroup) {
	ctx, l.stop = context.WithCancel(ctx)
	wg.Go(func() { l.runSender(ctx) })
	wg.Go(func() { l.runComparer(ctx) })
}

func (l *link) isUp() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.up
}

func (l *link) isInSync() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.up && l.compared
}

// isBehind reports whether the peer is down, has not been compared, or has lacked a transition for
// more than a second.
func (l *link) isBehind() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.up || !l.compared || !l.since.IsZero() && time.Since(l.since) > time.Second
}

func (l *link) setAddress(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.address = address
}

// notify wakes the sender. The caller must hold the feed's lock.
func (l *link) notify(transitions, urgent bool) {
	l.mu.Lock()
	if transitions && l.since.IsZero() {
		l.since = time.Now()
	}
	l.urgent = l.urgent || urgent
	l.mu.Unlock()
	signal(l.wake)
}

// requestCompare marks the peer as out of sync and requests a comparison.
func (l *link) requestCompare() {
	l.mu.Lock()
	l.compared = false
	l.invalidations++
	l.mu.Unlock()
	signal(l.compareNow)
}

// resetAfterSuspend treats a suspension of this process as an outage, so the link starts over with
// Options.OnConnect.
func (l *link) resetAfterSuspend() {
	l.mu.Lock()
	l.up, l.compared = false, false
	l.invalidations++
	l.mu.Unlock()
	signal(l.compareNow)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// markDown records a failed request.
func (l *link) markDown(err error) {
	l.mu.Lock()
	was := l.up
	l.up, l.compared = false, false
	l.invalidations++
	l.mu.Unlock()
	if was {
		l.x.opts.Logger.Warn("Alert exchange with peer failed", "peer", model.NodeID(l.id), "err", err)
		signal(l.compareNow)
	}
}

// observeBoot records the peer's boot number, and requests a comparison if the peer has restarted.
func (l *link) observeBoot(boot uint64) {
	l.mu.Lock()
	restarted := l.boot != 0 && l.boot != boot
	l.boot = boot
	l.mu.Unlock()
	if restarted {
		l.requestCompare()
	}
}

// flushTimeout is how long a stopping node keeps sending pending changes.
const flushTimeout = time.Second

// runSender sends transitions as they arrive, and refreshes once per round.
func (l *link) runSender(ctx context.Context) {
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(flushTimeout, cancel) })()
	round := time.NewTicker(l.x.opts.RefreshInterval)
	defer round.Stop()
	for ctx.Err() == nil {
		due := false
		select {
		case <-l.wake:
		case <-round.C:
			due = true
			l.checkPeerSilence()
		case <-ctx.Done():
		}
		if !l.isUp() {
			continue
		}
		if err := l.send(sending, due); err != nil {
			l.markDown(err)
		}
	}
}

// checkPeerSilence requests a comparison if the peer responds but sends no requests, which suggests
// that it cannot reach this node.
func (l *link) checkPeerSilence() {
	l.mu.Lock()
	silent := l.up && time.Since(l.lastRequest) > maxPeerSilence
	l.mu.Unlock()
	if silent {
		signal(l.compareNow)
	}
}

// Limits on the hashes read from the feed at a time.
const (
	maxTransitions = 2048
	maxRefreshes   = 8192
)

// send sends all pending transitions and then, if due is set, the refreshes.
func (l *link) send(ctx context.Context, due bool) error {
	for {
		hashes, since, urgent := l.nextTransitions()
		due = due || urgent
		if len(hashes) == 0 {
			break
		}
		if err := l.push(ctx, hashes); err != nil {
			return err
		}
		l.x.metrics.lag.Observe(time.Since(since).Seconds())
	}
	if !due {
		return nil
	}
	hashes, more := l.nextRefreshes()
	if err := l.refresh(ctx, hashes); err != nil || !more {
		return err
	}
	// Transitions go first.
	return l.send(ctx, true)
}

// nextTransitions reads unsent transitions from the feed. It requests a comparison if any were
// lost.
func (l *link) nextTransitions() (hashes []uint64, since time.Time, urgent bool) {
	f := l.x.feed
	f.mu.Lock()
	l.mu.Lock()
	var lost uint64
	hashes, l.read.transitions, lost = f.transitions.read(nil, l.read.transitions, maxTransitions)
	since, urgent = l.since, l.urgent
	l.urgent = false
	if l.read.transitions == f.transitions.end() {
		l.since = time.Time{}
	}
	l.mu.Unlock()
	f.mu.Unlock()
	if lost > 0 {
		l.x.metrics.overflows.Add(float64(lost))
		l.requestCompare()
	}
	return unique(hashes), since, urgent
}

func (l *link) nextRefreshes() (hashes []uint64, more bool) {
	f := l.x.feed
	f.mu.Lock()
	l.mu.Lock()
	var lost uint64
	hashes, l.read.refreshes, lost = f.refreshes.read(nil, l.read.refreshes, maxRefreshes)
	more = l.read.refreshes < f.refreshes.end()
	l.mu.Unlock()
	f.mu.Unlock()
	if lost > 0 {
		l.x.metrics.shed.Add(float64(lost))
		l.requestCompare()
	}
	return unique(hashes), more
}

func unique(hashes []uint64) []uint64 {
	slices.Sort(hashes)
	return slices.Compact(hashes)
}

// push sends alerts with their bodies.
func (l *link) push(ctx context.Context, hashes []uint64) error {
	for len(hashes) > 0 {
		// Most alerts take less than 512 bytes.
		b := slices.Grow(l.x.newRequest(), min(chunkBytes+chunkBytes/8, 512*len(hashes)))
		empty, sent := len(b), 0
		for len(hashes) > 0 && len(b) < chunkBytes {
			was := len(b)
			b = appendRecord(b, l.x.opts.Store, hashes[0])
			if len(b) > was {
				sent++
			}
			hashes = hashes[1:]
		}
		if len(b) == empty {
			continue
		}
		if _, err := l.call(ctx, kindPush, b); err != nil {
			return err
		}
		l.x.metrics.alertsSent.Add(float64(sent))
	}
	return nil
}

// refresh sends states, and then the bodies that the peer requests.
func (l *link) refresh(ctx context.Context, hashes []uint64) error {
	b := slices.Grow(l.x.newRequest(), stateBytes*len(hashes))
	for _, h := range hashes {
		if s, ok := l.x.opts.Store.State(h); ok {
			b = appendState(b, s)
		}
	}
	response, err := l.call(ctx, kindRefresh, b)
	if err != nil {
		return err
	}
	wanted := response.hashes()
	if response.err != nil {
		return response.err
	}
	return l.push(ctx, wanted)
}

// newRequest returns an encoded request header.
func (x *Exchange) newRequest() []byte {
	return header{from: x.opts.Self, boot: x.boot, unreachable: x.unreachable()}.append(nil)
}

// call sends a request and returns a reader positioned after the response's header.
func (l *link) call(ctx context.Context, kind uint8, request []byte) (*reader, error) {
	ctx, cancel := context.WithTimeout(ctx, l.x.opts.Timeout)
	defer cancel()
	l.mu.Lock()
	address := l.address
	l.mu.Unlock()
	l.x.metrics.sent(kind, request)
	response, err := l.x.client.Call(ctx, address, kind, request)
	if err != nil {
		if remoteErr := (*transport.RemoteError)(nil); errors.As(err, &remoteErr) {
			l.x.metrics.received(kind, nil)
		}
		return nil, err
	}
	l.x.metrics.received(kind, response)
	r := &reader{rest: response}
	boot := r.uint64()
	if r.err != nil {
		return nil, r.err
	}
	l.observeBoot(boot)
	return r, nil
}
