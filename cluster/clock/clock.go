package clock

import (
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

	mu       sync.Mutex // guards the fields below
	samples  map[model.NodeID]sample
	verdict  Verdict
	judgedAt time.Duration // Elapsed at the last call of Judge
}

// source tells Now how to compute the time. Each call of Judge replaces it.
type source struct {
	base       Base
	useMachine bool // use the machine's clock as long as it stays near base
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
	_, machineBase, at := c.read()
	c.verdict = Verdict{Belief: Belief{Base: machineBase}, Median: machineBase, Clocks: 1}
	c.judgedAt = at
	c.source.Store(&source{base: machineBase, useMachine: true})
	return c
}

// read returns the machine's wall time, the same reading as a Base, and the elapsed time.
func (c *Clock) read() (time.Time, Base, time.Duration) {
	wall, elapsed := c.opts.Wall().Round(0), c.opts.Elapsed()
	return wall, Base(wall.UnixNano() - int64(elapsed)), elapsed
}

// Now returns the corrected time. It has no monotonic reading.
func (c *Clock) Now() time.Time {
	wall, machineBase, elapsed := c.read()
	src := c.source.Load()
	stepped := src.useMachine && !near(machineBase, src.base, maxStep)
	if src.useMachine && !stepped {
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

// Report is a clock reading that one node sends to another.
type Report struct {
	// Wall is the machine's time and Believed is the time that the node uses, both in Unix
	// nanoseconds. Confirmed is set if a majority once agreed with Believed. Corrected is set if
	// Believed does not come from the machine's clock.
	Wall      int64 `json:"wall"`
	Believed  int64 `json:"believed"`
	Confirmed bool  `json:"sure,omitempty"`
	Corrected bool  `json:"corrected,omitempty"`
}

// Report returns the current reading, to be sent to another node.
func (c *Clock) Report() Report {
	wall, machineBase, elapsed := c.read()
	src := c.source.Load()
	believed := int64(src.base) + int64(elapsed)
	if src.useMachine && near(machineBase, src.base, maxStep) {
		believed = wall.UnixNano()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return Report{
		Wall: wall.UnixNano(), Believed: believed, Confirmed: c.verdict.Belief.Confirmed, Corrected: c.verdict.Belief.Corrected,
	}
}

// Observe records another node's report. The last two arguments are the values of Elapsed when the
// request was sent and when the response arrived.
func (c *Clock) Observe(from model.NodeID, report Report, sent, received time.Duration) {
	s, ok := newSample(report, sent, received)
	if !ok {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old, had := c.samples[from]; !had || s.replaces(old) {
		c.samples[from] = s
	}
}

// Judge decides which time to use. It considers the recent measurements of the nodes for which
// mayVote returns true. voters is the number of voters in the cluster, or 0 if unknown.
func (c *Clock) Judge(voters int, mayVote func(model.NodeID) bool) Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, machineBase, at := c.read()
	e := Evidence{Own: machineBase, Voters: voters, Previous: c.verdict.Belief, Elapsed: at - c.judgedAt}
	for id, s := range c.samples {
		switch {
		case at-s.at > sampleTTL:
			delete(c.samples, id)
		case at-s.at <= sampleFreshTTL && mayVote(id):
			e.Votes = append(e.Votes, s.vote)
		}
	}
	c.verdict, c.judgedAt = Judge(e), at
	c.source.Store(&source{base: c.verdict.Belief.Base, useMachine: !c.verdict.Belief.Corrected})
	return c.verdict
}
