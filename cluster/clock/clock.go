// Package clock is a node's corrected wall clock: its own, unless most other nodes contradict it.
//
// It owns the decision (Judge, a pure function) and the clock that follows it. It is given
// measurements, and must not know how they are taken or which nodes vote.
//
// It keeps I16: a wall clock that is wrong or is set, by any amount, changes neither what is
// notified nor when. Alerts' ends, silences, time intervals and the leader's stamps use Clock.Now.
//
// It computes with bases. A base is a wall clock's time minus this node's monotonic time, and it
// is constant until somebody sets that clock. So measurements of different moments can be
// compared, and a paused process sees no jump. Only raw wall clocks are compared, never corrected
// ones, so that nodes cannot pull each other along.
//
// The rules:
//
//   - Three or more clocks, from a majority of the voters: their median is right. A node uses
//     its own clock while that is within Tolerance of the median.
//   - Fewer clocks: the time that either node has used so far counts as one more clock, if a
//     majority once agreed with it.
//   - No other node is reachable: a jump is ignored for holdTime, if a majority agreed before.
//     The monotonic clock counts sleep, so a machine that slept sees no jump.
//   - A single node, or one that never had a majority, uses its own clock.
//
// A jump of more than Step is never accepted before the next measurement.
package clock

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/fsm/model"
)

// Options say what a Clock reads.
type Options struct {
	// Wall is the machine's wall clock; default time.Now.
	Wall func() time.Time
	// Elapsed is the time that has passed since some moment, on a clock that
	// nobody sets. Default: the monotonic clock of package time, which may
	// stand still while the machine sleeps.
	Elapsed func() time.Duration
}

// Clock is the node's corrected wall clock. All methods may be called from several goroutines;
// Now takes no lock.
type Clock struct {
	opts  Options
	now   atomic.Pointer[course]
	steps chan struct{}

	mu      sync.Mutex // guards the rest
	heard   map[model.NodeID]sample
	verdict Verdict
	judged  time.Duration // when, by Elapsed
}

// course is what Now follows until the next judgement.
type course struct {
	base Base
	own  bool // the own wall clock, while it stays near base
}

// New makes a clock that follows the machine's until it has readings of other clocks.
func New(o Options) *Clock {
	if o.Wall == nil {
		o.Wall = time.Now
	}
	if o.Elapsed == nil {
		begun := time.Now()
		o.Elapsed = func() time.Duration { return time.Since(begun) }
	}
	c := &Clock{opts: o, steps: make(chan struct{}, 1), heard: make(map[model.NodeID]sample)}
	_, own, at := c.read()
	c.verdict = Verdict{Belief: Belief{Base: own}, Median: own, Clocks: 1}
	c.judged = at
	c.now.Store(&course{base: own, own: true})
	return c
}

// read is the machine's wall clock now, its base, and the time elapsed.
func (c *Clock) read() (time.Time, Base, time.Duration) {
	wall, elapsed := c.opts.Wall().Round(0), c.opts.Elapsed()
	return wall, Base(wall.UnixNano() - int64(elapsed)), elapsed
}

// Now returns the corrected time. It has no monotonic reading.
func (c *Clock) Now() time.Time {
	wall, own, elapsed := c.read()
	by := c.now.Load()
	stepped := by.own && !near(own, by.base, Step)
	if by.own && !stepped {
		return wall
	}
	if stepped {
		select {
		case c.steps <- struct{}{}:
		default:
		}
	}
	return time.Unix(0, int64(by.base)+int64(elapsed)).In(wall.Location())
}

// Steps gets a value when Now has seen the machine's clock jump: it is time to
// ask the others.
func (c *Clock) Steps() <-chan struct{} { return c.steps }

// Elapsed is the time on the clock that nobody sets.
func (c *Clock) Elapsed() time.Duration { return c.opts.Elapsed() }

// Report is what a node reports of its clock when it is asked.
type Report struct {
	// Wall is its wall clock in nanoseconds since 1970, Believed the time that it uses, Sure
	// whether a majority agreed with that once, Corrected whether that is not its own.
	Wall      int64 `json:"wall"`
	Believed  int64 `json:"believed"`
	Sure      bool  `json:"sure,omitempty"`
	Corrected bool  `json:"corrected,omitempty"`
	// Skew is by how many nanoseconds its wall clock is ahead of the median,
	// as it judges itself.
	Skew int64 `json:"skew,omitempty"`
}

// Report returns this clock's reading for another node.
func (c *Clock) Report() Report {
	wall, own, elapsed := c.read()
	by := c.now.Load()
	believed := int64(by.base) + int64(elapsed)
	if by.own && near(own, by.base, Step) {
		believed = wall.UnixNano()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return Report{
		Wall: wall.UnixNano(), Believed: believed, Sure: c.verdict.Sure, Corrected: c.verdict.Corrected,
		Skew: int64(own.Sub(c.verdict.Median)),
	}
}

// Observe records another node's reading; it was asked at sent and
// the answer came at received, both by Elapsed.
func (c *Clock) Observe(from model.NodeID, t Report, sent, received time.Duration) {
	s, ok := newSample(t, sent, received)
	if !ok {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old, had := c.heard[from]; !had || s.replaces(old) {
		c.heard[from] = s
	}
}

// Judge decides which time to use, from the clocks of those named that were heard lately, and
// forgets the others. voters is how many there are in the cluster, 0 if that is not known.
func (c *Clock) Judge(voters int, among func(model.NodeID) bool) Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, own, at := c.read()
	e := Evidence{Own: own, Voters: voters, Before: c.verdict.Belief, Passed: at - c.judged}
	for id, s := range c.heard {
		switch {
		case at-s.at > forgetAfter:
			delete(c.heard, id)
		case at-s.at <= freshFor && among(id):
			e.Heard = append(e.Heard, s.vote)
		}
	}
	c.verdict, c.judged = Judge(e), at
	c.now.Store(&course{base: c.verdict.Base, own: !c.verdict.Corrected})
	return c.verdict
}

// Standing is how the clocks stand.
type Standing struct {
	// Skew is by how much the machine's wall clock is ahead of the median of
	// the clocks that are compared; 0 where fewer than three are.
	Skew time.Duration
	// Corrected: Now returns another time than the machine's.
	Corrected bool
	// Clocks is how many are compared, this one included.
	Clocks int
	Peers  map[model.NodeID]PeerClock
}

// PeerClock is another node's clock.
type PeerClock struct {
	// Offset is by how much its wall clock is ahead of this machine's, Skew of
	// the median.
	Offset, Skew time.Duration
	// Error bounds how far the two may be off, from the time that the
	// measurement took.
	Error time.Duration
	// Corrected: it uses another time than its own clock's. Reported is its skew as it judges
	// itself.
	Corrected bool
	Reported  time.Duration
}

// Standing is how the clocks stand now.
func (c *Clock) Standing() Standing {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, own, at := c.read()
	v := c.verdict
	if v.Clocks < 3 && !v.Corrected {
		v.Median = own
	}
	s := Standing{
		Skew: own.Sub(v.Median), Corrected: v.Corrected, Clocks: v.Clocks,
		Peers: make(map[model.NodeID]PeerClock, len(c.heard)),
	}
	for id, h := range c.heard {
		if at-h.at > freshFor {
			continue
		}
		s.Peers[id] = PeerClock{
			Offset: h.vote.Wall.Sub(own), Skew: h.vote.Wall.Sub(v.Median), Error: h.trip / 2,
			Corrected: h.corrected, Reported: h.reported,
		}
	}
	return s
}

// The worth of a measurement.
const (
	// maxTrip is the longest round trip that counts: half of it is how far off
	// the measurement may be.
	maxTrip = time.Second
	// freshFor is how long a clock counts as heard, forgetAfter when it is
	// dropped.
	freshFor    = 15 * time.Second
	forgetAfter = time.Minute
	// bestFor is how long a better measurement is preferred to a later one.
	bestFor = 10 * time.Second
)

// sample is one measurement of another node's clock.
type sample struct {
	vote      Vote
	trip      time.Duration
	at        time.Duration // by Elapsed
	corrected bool
	reported  time.Duration
}

// newSample places an answer in the middle of its round trip.
func newSample(t Report, sent, received time.Duration) (sample, bool) {
	trip := received - sent
	if trip < 0 || trip > maxTrip {
		return sample{}, false
	}
	middle := int64(sent + trip/2)
	return sample{
		vote: Vote{Wall: Base(t.Wall - middle), Believed: Base(t.Believed - middle), Sure: t.Sure},
		trip: trip, at: received, corrected: t.Corrected, reported: time.Duration(t.Skew),
	}, true
}

// replaces reports whether s is better than old: it is more exact, or the old one is too old,
// or they cannot both be right, or the node uses another time now.
func (s sample) replaces(old sample) bool {
	return s.trip <= old.trip || s.at-old.at > bestFor ||
		!near(s.vote.Wall, old.vote.Wall, (s.trip+old.trip)/2) ||
		s.corrected != old.corrected || s.vote.Sure != old.vote.Sure
}

// Sleep waits for d or the end of ctx, and reports whether ctx is still valid.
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
