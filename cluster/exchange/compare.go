package exchange

import (
	"context"
	"math"
	"math/bits"
	"time"

	"tocsin/fsm/model"
)

const (
	// minBackoff and maxBackoff limit the delay between attempts to reach a peer.
	backOff    = 100 * time.Millisecond
	maxBackOff = time.Second
	// settledAge is the minimum age of the updates in a periodic comparison. Newer ones may still
	// be in transit.
	settledAge = 30 * time.Second
	// compareCostFactor limits the cost of requested comparisons. The link waits this many times as
	// long as the last one took, and at least a second.
	compareCostFactor = 20
	// maxPeerSilence is how long a responsive peer may send no requests before this node assumes
	// that the peer cannot reach it, and fetches the peer's alerts.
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

// waitForCompare waits for at least minDelay, and then until a comparison is requested or maxDelay
// has passed. It returns immediately if the peer goes down. ok is false if ctx is canceled.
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

// reconcile runs one comparison and transfers the differences.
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

// runOnConnect calls Options.OnConnect, unless the peer is already up.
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

// beginCompare returns the current invalidation count. If the peer is down, it also skips the feed,
// because the comparison covers it.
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

// markUp records that the peer responds, which starts the sender.
func (l *link) reached() {
	l.mu.Lock()
	was := l.up
	l.up = true
	l.mu.Unlock()
	if !was {
		signal(l.wake)
	}
}

// markCompared records a completed comparison, unless the link was invalidated after beginCompare.
func (l *link) matched(doubts uint64) {
	l.mu.Lock()
	was := l.compared
	l.compared = l.up && l.invalidations == doubts
	is := l.compared
	l.mu.Unlock()
	if is && !was {
		l.x.opts.Logger.Info("Alerts in sync with peer", "peer", model.NodeID(l.id))
		l.x.setSynced("Received alerts from peers")
	}
}

// repair transfers the differences in the buckets that c covers.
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

// plan lists the transfers that bring two nodes in sync.
type plan struct {
	push, pull, refresh []uint64
	moves               []State
	own                 map[uint64]Entry // entries of the current bucket
}

// addBucket adds the transfers that one bucket needs.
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
			// The update times are equal, so either side may lack something.
			p.pull, p.push = append(p.pull, t.Hash), append(p.push, t.Hash)
		}
	}
	for h, e := range p.own {
		if e.Offer {
			p.push = append(p.push, h)
		}
	}
}

// maxPull limits the alerts in one pull request.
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

// buckets is the number of checksums in a comparison. With 50,000 alerts, one differing alert costs
// a listing of about 50.
const buckets = 1024

// bucketOf uses the upper bits of the hash, because the store uses the lower ones.
func bucketOf(hash uint64) int { return int(hash >> (64 - 10)) }

// noHorizon includes all alerts in a comparison.
const always = math.MaxInt64

// sums holds one order-independent checksum per bucket.
type sums [buckets]uint64

// sumsOf computes the checksums of the offered alerts that were last updated at or before horizon.
// Some refreshes are in transit at any moment, so a horizon in the past compares only those that
// should have arrived.
func sumsOf(s Store, horizon int64) *sums {
	var out sums
	for e := range s.Entries() {
		if e.Offer && e.Updated <= horizon {
			out[bucketOf(e.Hash)] += mix(e.State)
		}
	}
	return &out
}

// mix hashes a state so that every input bit affects the whole result.
func mix(s State) uint64 {
	h := s.Hash
	for _, v := range [...]uint64{uint64(s.Updated), uint64(s.Ends), s.Sum} {
		h = (bits.RotateLeft64(h, 27) ^ v) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	h *= 0xbf58476d1ce4e5b9
	return h ^ h>>32
}

// bucketSet is a bitmap of buckets.
type differing [buckets / 8]byte

func (d *differing) add(b int)      { d[b/8] |= 1 << (b % 8) }
func (d *differing) has(b int) bool { return d[b/8]&(1<<(b%8)) != 0 }

// listing returns the entries of the buckets in d, indexed by bucket.
func (d *differing) listing(s Store) [][]Entry {
	out := make([][]Entry, buckets)
	for e := range s.Entries() {
		if b := bucketOf(e.Hash); d.has(b) {
			out[b] = append(out[b], e)
		}
	}
	return out
}

// action is how to handle a state received from a peer.
type verdict uint8

const (
	// actionKeep means that the local state is the same or newer.
	keep verdict = iota
	// actionRefresh means that only the timestamps are newer.
	move
	// actionMerge means that the whole alert must be merged.
	take
)

// chooseAction compares a peer's state with the local one. known is false if there is no local
// state.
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
