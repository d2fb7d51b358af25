package dispatcher_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// The timing of a night. Prometheus posts an alert every nightRepostInterval, and each post is valid for twice as long.
const (
	nightInterval       = time.Minute
	nightRepostInterval = 30 * time.Second
	nightLength         = 40 * time.Minute
	nightGroups         = 4
)

// nodeCondition is a fault of one node, with the ops of the steps that begin and end it.
type nodeCondition struct{ begin, end string }

// nodeConditions is the menu of a night. Three times out of four, three draws from it leave no quorum. A node that only
// gossips has a lagging ledger while the other two have one.
var nodeConditions = []nodeCondition{
	{},
	{},
	{},
	{"lose raft", "regain raft"},
	{"lose raft", "regain raft"},
	{"cut", "reconnect"},
	{"stop", "start"},
	{"stop", "start"},
	{"stop", "start"},
}

// newNight returns a story that is mostly without a quorum, and whose alerts keep ending and returning.
func newNight(seed uint64) *story {
	s := &story{rng: rand.New(rand.NewPCG(seed, 11)), sendResolved: true}
	s.config = simpleConfig("10s", nightInterval.String(), "4h")
	for group := range nightGroups {
		for i := range 1 + group%2 {
			s.addReturningAlert(firing{job: fmt.Sprint(group), name: fmt.Sprintf("a%d%d", group, i)})
		}
	}
	s.addNodeFaults()
	s.add(storyStep{at: nightLength + 10*nightInterval, op: "end"})
	slices.SortStableFunc(s.steps, func(a, b storyStep) int { return cmp.Compare(a.at, b.at) })
	return s
}

// minutes returns a random duration between two numbers of minutes.
func (s *story) minutes(lo, hi float64) time.Duration {
	return time.Duration((lo + (hi-lo)*s.rng.Float64()) * float64(time.Minute))
}

// addReturningAlert adds the firings of one alert. Two out of three time out, and Prometheus resolves the others.
func (s *story) addReturningAlert(f firing) {
	for f.from = s.minutes(0, 3); f.from < nightLength; {
		post := storyStep{op: "post", firing: len(s.firings)}
		for i := range 1 + s.rng.IntN(7) {
			post.at = f.from + time.Duration(i)*nightRepostInterval
			post.endsAt = post.at + 2*nightRepostInterval
			s.add(post)
		}
		f.to = post.endsAt
		next := f.to + s.minutes(0.3, 6)
		if isResolved := s.rng.IntN(3) == 0; isResolved {
			f.to = post.at + nightRepostInterval
			for post.at, post.endsAt = f.to, f.to; post.at < next; post.at += nightRepostInterval {
				s.add(post)
			}
		}
		s.firings = append(s.firings, f)
		f.from = next
	}
}

// addNodeFaults keeps giving one node another condition. One node always runs, and all faults end with the night.
func (s *story) addNodeFaults() {
	var conditions [3]nodeCondition
	change := func(at time.Duration, node int, next nodeCondition) {
		if next != conditions[node] {
			s.add(storyStep{at: at, op: next.begin, node: node}, storyStep{at: at, op: conditions[node].end, node: node})
			conditions[node] = next
		}
	}
	for at := s.minutes(0, 1); at < nightLength; at += s.minutes(0.1, 3) {
		node, next := s.rng.IntN(3), nodeConditions[s.rng.IntN(len(nodeConditions))]
		if isLast := conditions[(node+1)%3].begin == "stop" && conditions[(node+2)%3].begin == "stop"; !isLast || next.begin != "stop" {
			change(at, node, next)
		}
		s.add(storyStep{at: at, op: "rank first", node: s.rng.IntN(3)})
	}
	for node := range conditions {
		change(nightLength, node, nodeCondition{})
	}
}

// faultAt returns the op that has begun a node's condition at the given time, or "" if the node is healthy.
func (s *story) faultAt(node int, at time.Duration) (fault string) {
	for _, step := range s.steps {
		for _, c := range nodeConditions {
			switch {
			case step.at > at || step.node != node || step.op == "":
			case step.op == c.begin:
				fault = c.begin
			case step.op == c.end && fault == c.begin:
				fault = ""
			}
		}
	}
	return fault
}

// isDownWithin reports whether a node is down at some time between from and to.
func (s *story) isDownWithin(node int, from, to time.Duration) bool {
	return s.faultAt(node, from) == "stop" || slices.ContainsFunc(s.steps, func(step storyStep) bool {
		return step.op == "stop" && step.node == node && from < step.at && step.at < to
	})
}

// isAnyAloneWithin reports whether a running node reaches no other at some time between from and to.
func (s *story) isAnyAloneWithin(from, to time.Duration) bool {
	isAnyAlone := func(at time.Duration) bool {
		faults := []string{s.faultAt(0, at), s.faultAt(1, at), s.faultAt(2, at)}
		running := slices.DeleteFunc(faults, func(fault string) bool { return fault == "stop" })
		return len(running) == 1 || slices.Contains(running, "cut")
	}
	return isAnyAlone(from) || slices.ContainsFunc(s.steps, func(step storyStep) bool {
		return step.op != "post" && from < step.at && step.at < to && isAnyAlone(step.at)
	})
}

// describeFaults lists the steps that affect the nodes.
func (s *story) describeFaults() string {
	var text strings.Builder
	for _, step := range s.steps {
		if !slices.Contains([]string{"", "post", "rank first", "end"}, step.op) {
			fmt.Fprintf(&text, " %.0fs: n%d %s;", step.at.Seconds(), step.node, step.op)
		}
	}
	return text.String()
}
