package exchange

import (
	"context"
	"math"
	"math/bits"
	"time"

	"tocsin/fsm/model"
)

const (
	// backOff and maxBackOff are the waits between tries to reach a peer.
	backOff    = 100 * time.Millisecond
	maxBackOff = time.Second
	// settledAge is how old an update must be to be part of a regular comparison: newer ones may
	// still be on their way.
	settledAge = 30 * time.Second
	// compareCostFactor: before a requested comparison the link waits this many times as long as the
	// last one took, and a second at least.
	compareCostFactor = 20
	// maxPeerSilence is how long a peer that answers may send no requests. After that it probably does
	// not reach this node, which then fetches its alerts.
	maxPeerSilence = 5 * time.Second
)

// runComparer compares this node's alerts with the peer's: when the peer is first reached, after
// each failure, on request, and at regular intervals.
func (l *link) runComparer(ctx context.Context) {
	wait, horizon := backOff, int64(always)
	for {
		began := time.Now()
		err := l.reconcile(ctx, horizon)
		if ctx.Err() != nil {
			return
		}
		least, most := max(time.Second, compareCostFactor*time.Since(began)), l.x.opts.CompareEvery
		if err != nil {
			l.failed(err)
			least, most, wait = wait, wait, min(2*wait, maxBackOff)
		} else {
			wait = backOff
		}
		asked, ok := l.waitForCompare(ctx, least, most)
		if !ok {
			return
		}
		horizon = always
		if !asked && l.inStep() {
			horizon = l.x.opts.Now().Add(-settledAge).UnixNano()
		}
	}
}

// waitForCompare waits for most, or after least until a comparison is requested. It returns at once
// when a peer that answered stops answering.
func (l *link) waitForCompare(ctx context.Context, least, most time.Duration) (asked, ok bool) {
	end, earliest := time.NewTimer(most), time.NewTimer(least)
	defer end.Stop()
	defer earliest.Stop()
	up := l.isUp()
	for early := true; early || !asked; {
		select {
		case <-l.compareNow:
			asked = true
			if up && !l.isUp() {
				return true, true
			}
		case <-earliest.C:
			early = false
		case <-end.C:
			return asked, true
		case <-ctx.Done():
			return false, false
		}
	}
	return true, true
}

// reconcile makes both sides have the same alerts.
func (l *link) reconcile(ctx context.Context, horizon int64) error {
	if err := l.runBefore(ctx); err != nil {
		return err
	}
	doubts := l.begin()
	for from := 0; from < buckets; {
		q := comparison{horizon: horizon, from: from, sums: *sumsOf(l.x.opts.Store, horizon)}
		answer, err := l.ask(ctx, kindCompare, q.append(l.x.question()))
		if err != nil {
			return err
		}
		c := answer.contrast()
		if answer.err != nil || c.next <= from || c.next > buckets {
			return errWire
		}
		l.reached()
		if err := l.settle(ctx, c, from); err != nil {
			return err
		}
		from = c.next
	}
	l.x.metrics.compared(horizon)
	l.matched(doubts)
	return nil
}

// runBefore calls Options.Before, unless the peer answers already.
func (l *link) runBefore(ctx context.Context) error {
	if l.isUp() || l.x.opts.Before == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, l.x.opts.Timeout)
	defer cancel()
	l.mu.Lock()
	p := Peer{ID: l.id, Address: l.address}
	l.mu.Unlock()
	return l.x.opts.Before(ctx, p)
}

// begin skips the feed for a peer that did not answer: the comparison brings everything.
func (l *link) begin() (doubts uint64) {
	f := l.x.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.up {
		l.read, l.since, l.urgent = f.end(), time.Time{}, false
	}
	return l.invalidations
}

// reached is called when the peer answers: changes are sent from now on.
func (l *link) reached() {
	l.mu.Lock()
	was := l.up
	l.up = true
	l.mu.Unlock()
	if !was {
		signal(l.wake)
	}
}

// matched is called when both have the same alerts. It counts only if nothing was invalidated since
// the comparison began.
func (l *link) matched(doubts uint64) {
	l.mu.Lock()
	was := l.compared
	l.compared = l.up && l.invalidations == doubts
	is := l.compared
	l.mu.Unlock()
	if is && !was {
		l.x.opts.Logger.Info("alerts are in step with a node", "peer", model.NodeID(l.id))
		l.x.setSynced("this node has the alerts of the others")
	}
}

// settle exchanges what differs in the buckets that the answer is about.
func (l *link) settle(ctx context.Context, c *contrast, from int) error {
	p := plan{own: make(map[uint64]Entry)}
	own, theirs := c.differ.listing(l.x.opts.Store), make([][]Entry, buckets)
	for _, e := range c.entries {
		theirs[bucketOf(e.Hash)] = append(theirs[bucketOf(e.Hash)], e)
	}
	for b := from; b < c.next; b++ {
		if c.differ.has(b) {
			p.weigh(own[b], theirs[b])
		}
	}
	if len(p.moves) > 0 {
		l.x.opts.Store.Move(p.moves)
	}
	if err := l.pull(ctx, p.pull); err != nil {
		return err
	}
	if err := l.push(ctx, p.push); err != nil {
		return err
	}
	for rest := p.refresh; len(rest) > 0; {
		n := min(len(rest), maxRefreshes)
		if err := l.refresh(ctx, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// plan is what has to be done so that both have the same.
type plan struct {
	push, pull, refresh []uint64
	moves               []State
	own                 map[uint64]Entry // of the bucket at hand
}

// weigh adds the work that one bucket needs.
func (p *plan) weigh(own, theirs []Entry) {
	clear(p.own)
	for _, e := range own {
		p.own[e.Hash] = e
	}
	for _, t := range theirs {
		o, known := p.own[t.Hash]
		delete(p.own, t.Hash)
		switch {
		case !known:
			if t.Offer {
				p.pull = append(p.pull, t.Hash)
			}
		case o.State == t.State:
		case judge(o.State, true, t.State) == move:
			p.moves = append(p.moves, t.State)
		case o.Sum == t.Sum:
			p.refresh = append(p.refresh, t.Hash)
		case o.Updated > t.Updated:
			p.push = append(p.push, t.Hash)
		case o.Updated < t.Updated:
			p.pull = append(p.pull, t.Hash)
		default:
			// Both are of one time: either may lack something.
			p.pull, p.push = append(p.pull, t.Hash), append(p.push, t.Hash)
		}
	}
	for h, e := range p.own {
		if e.Offer {
			p.push = append(p.push, h)
		}
	}
}

// maxPull is how many alerts are asked for in one question.
const maxPull = 16384

// pull fetches alerts.
func (l *link) pull(ctx context.Context, hashes []uint64) error {
	for len(hashes) > 0 {
		q := appendHashes(l.x.question(), hashes[:min(len(hashes), maxPull)])
		answer, err := l.ask(ctx, kindPull, q)
		if err != nil {
			return err
		}
		done := int(answer.uint32())
		records := answer.records()
		if answer.err != nil || done <= 0 || done > len(hashes) {
			return errWire
		}
		l.x.receive(records)
		hashes = hashes[done:]
	}
	return nil
}

// buckets is how many parts the alerts are compared in. With 50,000 alerts a
// difference in one costs a listing of about fifty.
const buckets = 1024

// bucketOf takes the upper bits: the store uses the lower ones.
func bucketOf(hash uint64) int { return int(hash >> (64 - 10)) }

// always is the horizon that leaves nothing out.
const always = math.MaxInt64

// sums is a checksum of each bucket. It does not depend on the order of alerts.
type sums [buckets]uint64

// sumsOf adds the offered alerts up that were last updated at the horizon or
// before. Alerts that are refreshed all the time are on their way at any moment;
// a horizon in the past compares what should have arrived.
func sumsOf(s Store, horizon int64) *sums {
	var out sums
	for e := range s.Entries() {
		if e.Offer && e.Updated <= horizon {
			out[bucketOf(e.Hash)] += mix(e.State)
		}
	}
	return &out
}

// mix spreads every bit of a state over the sum.
func mix(s State) uint64 {
	h := s.Hash
	for _, v := range [...]uint64{uint64(s.Updated), uint64(s.Ends), s.Sum} {
		h = (bits.RotateLeft64(h, 27) ^ v) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	h *= 0xbf58476d1ce4e5b9
	return h ^ h>>32
}

// differing is a set of buckets.
type differing [buckets / 8]byte

func (d *differing) add(b int)      { d[b/8] |= 1 << (b % 8) }
func (d *differing) has(b int) bool { return d[b/8]&(1<<(b%8)) != 0 }

// listing is the alerts of the differing buckets, by bucket.
func (d *differing) listing(s Store) [][]Entry {
	out := make([][]Entry, buckets)
	for e := range s.Entries() {
		if b := bucketOf(e.Hash); d.has(b) {
			out[b] = append(out[b], e)
		}
	}
	return out
}

// verdict is what to do about a state that a peer has.
type verdict uint8

const (
	// keep: it is the same, or ours is newer.
	keep verdict = iota
	// move: only the end and the time of update are newer.
	move
	// take: merge it as a whole.
	take
)

// judge compares a peer's state with ours, if we have one.
func judge(own State, known bool, theirs State) verdict {
	switch {
	case !known || own.Sum != theirs.Sum:
		return take
	case theirs.Updated > own.Updated, theirs.Updated == own.Updated && theirs.Ends > own.Ends:
		return move
	default:
		return keep
	}
}
