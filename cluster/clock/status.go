package clock

import (
	"time"

	"tocsin/fsm/model"
)

// Status describes the clocks that this node has measured.
type Status struct {
	// Skew is how far the machine's clock is ahead of the median. It is 0 if fewer than three
	// clocks are compared and the time is not corrected.
	Skew time.Duration
	// Corrected is set if Now returns a corrected time instead of the machine's.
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
	// Corrected is set if the peer uses a corrected time instead of its machine's.
	Corrected bool
}

// Status returns the current status.
func (c *Clock) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, machineBase, at := c.read()
	v := c.verdict
	if v.Clocks < 3 && !v.Belief.Corrected {
		v.Median = machineBase
	}
	s := Status{
		Skew: machineBase.Sub(v.Median), Corrected: v.Belief.Corrected, Clocks: v.Clocks,
		Peers: make(map[model.NodeID]PeerClock, len(c.samples)),
	}
	for id, measured := range c.samples {
		if at-measured.at > sampleFreshTTL {
			continue
		}
		s.Peers[id] = PeerClock{
			Offset: measured.vote.Wall.Sub(machineBase), Skew: measured.vote.Wall.Sub(v.Median), Error: measured.roundTrip / 2,
			Corrected: measured.corrected,
		}
	}
	return s
}
