package clock

import (
	"slices"
	"time"
)

// Base is a wall clock's reading in Unix nanoseconds, minus this node's monotonic time. It stays
// constant while the clock runs normally, so readings taken at different moments can be compared.
type Base int64

// Sub returns how far b is ahead of o.
func (b Base) Sub(o Base) time.Duration { return time.Duration(b - o) }

const (
	// maxStep is the largest jump of the machine's clock that is followed immediately.
	maxStep = 2 * time.Second
	// Tolerance is how far the machine's clock may be from the median and still be used.
	Tolerance = 5 * time.Second
	// returnTolerance and maxJitter provide hysteresis. A node with a corrected time returns to its
	// machine's clock only when that clock is within returnTolerance of the median. Until then, it
	// keeps the same correction as long as the corrected time is within maxJitter of the median.
	returnTolerance = Tolerance / 2
	maxJitter       = 500 * time.Millisecond
	// holdTimeout is how long a node ignores a jump of its machine's clock while no peer is
	// reachable.
	holdTimeout = 6 * time.Hour
)

// Vote is a measurement of another node's clock.
type Vote struct {
	// Wall is the time on the node's machine. Believed is the time that the node uses.
	Wall, Believed Base
	// Confirmed is set if a majority once agreed with Believed.
	Confirmed bool
}

// Belief is the time that a node uses.
type Belief struct {
	Base Base
	// Confirmed is set if a majority once agreed with Base and it has not been contradicted since.
	Confirmed bool
	// Corrected is set if Base overrides the machine's clock.
	Corrected bool
	// Alone is how long the machine's clock has contradicted Base while no peer was reachable. It
	// stays 0 if the peers outvoted the machine's clock while they were still reachable.
	Alone time.Duration
}

// Evidence is the input of Judge.
type Evidence struct {
	Own      Base
	Votes    []Vote
	Voters   int // voters in the cluster, or 0 if unknown
	Previous Belief
	// Elapsed is the time since the previous verdict.
	Elapsed time.Duration
}

// Verdict is the result of Judge.
type Verdict struct {
	Belief Belief
	// Median is the median of the compared clocks, or the machine's clock if there were fewer than
	// three. Clocks is the number of clocks, including this one.
	Median Base
	Clocks int
}

// Judge decides which time to use. See the package comment for the rules.
func Judge(e Evidence) Verdict {
	clocks := []Base{e.Own}
	for _, v := range e.Votes {
		clocks = append(clocks, v.Wall)
	}
	votes := clocks
	if len(clocks) < 3 || len(clocks) <= e.Voters/2 {
		if past, ok := e.lastConfirmed(); ok {
			votes = append(clocks[:len(clocks):len(clocks)], past)
		}
	}
	out := Verdict{Median: e.Own, Clocks: len(clocks)}
	switch {
	case len(votes) >= 3:
		out.Median = median(votes, e.Previous)
		out.Belief = e.beliefFromMedian(out.Median)
	case len(votes) == 2 && len(clocks) == 1:
		out.Belief = e.beliefWithoutPeers()
	default:
		out.Belief = Belief{Base: e.Own}
	}
	out.Belief.Confirmed = out.Belief.Confirmed || isConfirmed(clocks, out.Belief.Base, e.Voters)
	return out
}

// lastConfirmed returns the time that a majority last confirmed. It prefers this node's memory of
// that time to a peer's. It reports false if no node remembers one, or if the cluster has a single
// node.
func (e Evidence) lastConfirmed() (Base, bool) {
	if e.Voters == 1 && len(e.Votes) == 0 {
		return 0, false
	}
	if e.Previous.Confirmed {
		return e.Previous.Base, true
	}
	for _, v := range e.Votes {
		if v.Confirmed {
			return v.Believed, true
		}
	}
	return 0, false
}

// beliefFromMedian chooses the time to use, given the median of the clocks.
func (e Evidence) beliefFromMedian(med Base) Belief {
	tolerance := Tolerance
	if e.Previous.Corrected {
		tolerance = returnTolerance
	}
	b := Belief{Base: e.Own, Confirmed: e.Previous.Confirmed}
	switch {
	case near(e.Own, med, tolerance):
	case e.Previous.Corrected && near(e.Previous.Base, med, maxJitter):
		b.Base, b.Corrected = e.Previous.Base, true
	default:
		b.Base, b.Corrected = med, true
	}
	return b
}

// beliefWithoutPeers chooses the time to use while no peer is reachable.
func (e Evidence) beliefWithoutPeers() Belief {
	if near(e.Own, e.Previous.Base, Tolerance) {
		return Belief{Base: e.Own, Confirmed: true}
	}
	b := e.Previous
	if b.Corrected && b.Alone == 0 {
		return b // peers have already outvoted the machine's clock
	}
	b.Corrected, b.Alone = true, b.Alone+max(1, e.Elapsed)
	if b.Alone > holdTimeout {
		return Belief{Base: e.Own}
	}
	return b
}

// isConfirmed reports whether a majority of the voters, and at least two clocks, agree with b.
func isConfirmed(clocks []Base, b Base, voters int) bool {
	n := 0
	for _, c := range clocks {
		if near(c, b, Tolerance) {
			n++
		}
	}
	return n >= 2 && n > voters/2
}

// median returns the middle value. If the number of clocks is even, it picks the middle value that
// is closer to the previous belief. It does not average the two, because they may come from two
// groups of clocks that disagree, and the average would be wrong for both.
func median(clocks []Base, previous Belief) Base {
	s := slices.Clone(clocks)
	slices.Sort(s)
	low, high := s[(len(s)-1)/2], s[len(s)/2]
	if previous.Base.Sub(low).Abs() <= high.Sub(previous.Base).Abs() {
		return low
	}
	return high
}

func near(a, b Base, tolerance time.Duration) bool { return a.Sub(b).Abs() <= tolerance }
