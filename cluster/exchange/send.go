package exchange

import (
	"context"
	"slices"
	"time"
)

// flushTimeout is how long a stopping node keeps sending pending changes.
const flushTimeout = time.Second

// runSender sends transitions as they arrive, and refreshes in rounds, once per
// Options.RefreshInterval.
func (l *link) runSender(ctx context.Context) {
	sendCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(flushTimeout, cancel) })()
	round := time.NewTicker(l.x.opts.RefreshInterval)
	defer round.Stop()
	for ctx.Err() == nil {
		refreshDue := false
		select {
		case <-l.wake:
		case <-round.C:
			refreshDue = true
			l.checkPeerSilence()
		case <-ctx.Done():
		}
		if !l.isUp() {
			continue
		}
		if err := l.send(sendCtx, refreshDue); err != nil {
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

// Limits on the number of hashes read from the feed at a time.
const (
	maxTransitions = 2048
	maxRefreshes   = 8192
)

// send sends all pending transitions and then, if refreshDue is set, the refreshes.
func (l *link) send(ctx context.Context, refreshDue bool) error {
	for {
		hashes, since, urgent := l.nextTransitions()
		refreshDue = refreshDue || urgent
		if len(hashes) == 0 {
			break
		}
		if err := l.push(ctx, hashes); err != nil {
			return err
		}
		l.x.metrics.lag.Observe(time.Since(since).Seconds())
	}
	if !refreshDue {
		return nil
	}
	hashes, hasMore := l.nextRefreshes()
	if err := l.refresh(ctx, hashes); err != nil || !hasMore {
		return err
	}
	// More refreshes are pending, but any new transitions must be sent first.
	return l.send(ctx, true)
}

// nextTransitions reads unsent transitions from the feed. It requests a comparison if any were
// lost.
func (l *link) nextTransitions() (hashes []uint64, since time.Time, urgent bool) {
	f := l.x.feed
	f.mu.Lock()
	l.mu.Lock()
	var lost uint64
	hashes, l.feedPos.transitions, lost = f.transitions.read(nil, l.feedPos.transitions, maxTransitions)
	since, urgent = l.unsentSince, l.urgent
	l.urgent = false
	if l.feedPos.transitions == f.transitions.end() {
		l.unsentSince = time.Time{}
	}
	l.mu.Unlock()
	f.mu.Unlock()
	if lost > 0 {
		l.x.metrics.overflows.Add(float64(lost))
		l.requestCompare()
	}
	return unique(hashes), since, urgent
}

func (l *link) nextRefreshes() (hashes []uint64, hasMore bool) {
	f := l.x.feed
	f.mu.Lock()
	l.mu.Lock()
	var lost uint64
	hashes, l.feedPos.refreshes, lost = f.refreshes.read(nil, l.feedPos.refreshes, maxRefreshes)
	hasMore = l.feedPos.refreshes < f.refreshes.end()
	l.mu.Unlock()
	f.mu.Unlock()
	if lost > 0 {
		l.x.metrics.shed.Add(float64(lost))
		l.requestCompare()
	}
	return unique(hashes), hasMore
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
		headerLen, sent := len(b), 0
		for len(hashes) > 0 && len(b) < chunkBytes {
			lenBefore := len(b)
			b = appendRecord(b, l.x.opts.Store, hashes[0])
			if len(b) > lenBefore {
				sent++
			}
			hashes = hashes[1:]
		}
		if len(b) == headerLen {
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
