package clock

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/fsm/model"
)

// Options configures a Clock.
type Options struct {
	// Wall returns the machine's wall clock time. The default is time.Now.
	Wall func() time.Time
	// Elapsed returns the time since an arbitrary moment, on a clock that cannot be set. The
	// default is the monotonic clock of package time, which may stop while the machine is
	// suspended.
	Elapsed func() time.Duration
}

// Clock is the node's corrected wall clock. It is safe for concurrent use, and Now does not
// take a lock.
type Clock struct {
	opts   Options
	source atomic.Pointer[source]
	steps  chan struct{}

	mu      sync.Mutex // guards the fields below
	samples map[model.NodeID]sample
	verdict Verdict
	judged  time.Duration // Elapsed at the last call of Judge
}

// source is what Now reads until the next call of Judge.
type source struct {
	base Base
	own  bool // use the machine's clock while it stays near base
}

// New returns a Clock that follows the machine's clock until it has measurements of other clocks.
func New(o Options) *Clock {
	if o.Wall == nil {
		o.Wall = time.Now
	}
	if o.Elapsed == nil {
		start := time.Now()
		o.Elapsed = func() time.Duration { return time.Since(start) }
	}
	c := &Clock{opts: o, steps: make(chan struct{}, 1), samples: make(map[model.NodeID]sample)}
	_, own, at := c.read()
	c.verdict = Verdict{Belief: Belief{Base: own}, Median: own, Clocks: 1}
	c.judged = at
	c.source.Store(&source{base: own, own: true})
	return c
}

// read returns the machine's wall time, its base, and the elapsed time.
func (c *Clock) read() (time.Time, Base, time.Duration) {
	wall, elapsed := c.opts.Wall().Round(0), c.opts.Elapsed()
	return wall, Base(wall.UnixNano() - int64(elapsed)), elapsed
}

// Now returns the corrected time. It has no monotonic reading.
func (c *Clock) Now() time.Time {
	wall, own, elapsed := c.read()
	src := c.source.Load()
	stepped := src.own && !near(own, src.base, MaxStep)
	if src.own && !stepped {
		return wall
	}
	if stepped {
		select {
		case c.steps <- struct{}{}:
		default:
		}
	}
	return time.Unix(0, int64(src.base)+int64(elapsed)).In(wall.Location())
}

// Steps returns a channel that is signaled when Now sees the machine's clock jump. The receiver
// should then measure the other clocks.
func (c *Clock) Steps() <-chan struct{} { return c.steps }

// Elapsed returns the reading of the monotonic clock, Options.Elapsed.
func (c *Clock) Elapsed() time.Duration { return c.opts.Elapsed() }

// Report is a clock reading for another node.
type Report struct {
	// Wall is the machine's time and Believed is the time that the node uses, both in Unix
	// nanoseconds. Confirmed is set if a majority once agreed with Believed. Corrected is set if
	// Believed does not come from the machine's clock.
	Wall      int64 `json:"wall"`
	Believed  int64 `json:"believed"`
	Confirmed bool  `json:"sure,omitempty"`
	Corrected bool  `json:"corrected,omitempty"`
	// Skew is the node's own estimate of how far its clock is ahead of the median, in nanoseconds.
	Skew int64 `json:"skew,omitempty"`
}

// Report returns this clock's reading for another node.
func (c *Clock) Report() Report {
	wall, own, elapsed := c.read()
	src := c.source.Load()
	believed := int64(src.base) + int64(elapsed)
	if src.own && near(own, src.base, MaxStep) {
		believed = wall.UnixNano()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return Report{
		Wall: wall.UnixNano(), Believed: believed, Confirmed: c.verdict.Belief.Confirmed, Corrected: c.verdict.Belief.Corrected,
		Skew: int64(own.Sub(c.verdict.Median)),
	}
}

// Observe records another node's report. sent and received are the values of Elapsed when the
// request was sent and the response arrived.
func (c *Clock) Observe(from model.NodeID, t Report, sent, received time.Duration) {
	s, ok := newSample(t, sent, received)
	if !ok {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old, had := c.samples[from]; !had || s.replaces(old) {
		c.samples[from] = s
	}
}

// Judge decides which time to use, from the recent measurements of the nodes for which among
// returns true. voters is the number of voters in the cluster, or 0 if unknown.
func (c *Clock) Judge(voters int, among func(model.NodeID) bool) Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, own, at := c.read()
	e := Evidence{Own: own, Voters: voters, Previous: c.verdict.Belief, Elapsed: at - c.judged}
	for id, s := range c.samples {
		switch {
		case at-s.at > sampleTTL:
			delete(c.samples, id)
		case at-s.at <= sampleFreshTTL && among(id):
			e.Votes = append(e.Votes, s.vote)
		}
	}
	c.verdict, c.judged = Judge(e), at
	c.source.Store(&source{base: c.verdict.Belief.Base, own: !c.verdict.Belief.Corrected})
	return c.verdict
}

// Status describes the clocks that this node has measured.
type Status struct {
	// Skew is how far the machine's clock is ahead of the median. It is 0 if fewer than three
	// clocks are compared and the time is not corrected.
	Skew time.Duration
	// Corrected is set if Now does not return the machine's time.
	Corrected bool
	// Clocks is the number of clocks compared, including this one.
	Clocks int
	Peers  map[model.NodeID]PeerClock
}

// PeerClock describes another node's clock.
type PeerClock struct {
	// Offset is how far the peer's clock is ahead of this machine's. Skew is how far it is ahead of
	// the median.
	Offset, Skew time.Duration
	// Error is the maximum measurement error, half of the round-trip time.
	Error time.Duration
	// Corrected is set if the peer does not use its machine's time. Reported is the peer's own
	// estimate of its skew.
	Corrected bool
	Reported  time.Duration
}

// Status returns the current status.
func (c *Clock) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, own, at := c.read()
	v := c.verdict
	if v.Clocks < 3 && !v.Belief.Corrected {
		v.Median = own
	}
	s := Status{
		Skew: own.Sub(v.Median), Corrected: v.Belief.Corrected, Clocks: v.Clocks,
		Peers: make(map[model.NodeID]PeerClock, len(c.samples)),
	}
	for id, h := range c.samples {
		if at-h.at > sampleFreshTTL {
			continue
		}
		s.Peers[id] = PeerClock{
			Offset: h.vote.Wall.Sub(own), Skew: h.vote.Wall.Sub(v.Median), Error: h.roundTrip / 2,
			Corrected: h.corrected, Reported: h.reported,
		}
	}
	return s
}

const (
	// maxRoundTrip limits the measurement error, which is half of the round trip.
	maxRoundTrip = time.Second
	// A sample is used for sampleFreshTTL, and deleted after sampleTTL.
	sampleFreshTTL = 15 * time.Second
	sampleTTL      = time.Minute
	// bestSampleTTL is how long a more precise sample is preferred to a newer one.
	bestSampleTTL = 10 * time.Second
)

// sample is one measurement of another node's clock.
type sample struct {
	vote      Vote
	roundTrip time.Duration
	at        time.Duration // value of Elapsed
	corrected bool
	reported  time.Duration
}

// newSample assumes that t was taken in the middle of the round trip. It reports false if the round
// trip was too long.
func newSample(t Report, sent, received time.Duration) (sample, bool) {
	trip := received - sent
	if trip < 0 || trip > maxRoundTrip {
		return sample{}, false
	}
	middle := int64(sent + trip/2)
	return sample{
		vote:      Vote{Wall: Base(t.Wall - middle), Believed: Base(t.Believed - middle), Confirmed: t.Confirmed},
		roundTrip: trip, at: received, corrected: t.Corrected, reported: time.Duration(t.Skew),
	}, true
}

// replaces reports whether s should replace old: s is at least as precise, old is stale, the two
// contradict each other, or the peer's state has changed.
func (s sample) replaces(old sample) bool {
	return s.roundTrip <= old.roundTrip || s.at-old.at > bestSampleTTL ||
		!near(s.vote.Wall, old.vote.Wall, (s.roundTrip+old.roundTrip)/2) ||
		s.corrected != old.corrected || s.vote.Confirmed != old.vote.Confirmed
}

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
