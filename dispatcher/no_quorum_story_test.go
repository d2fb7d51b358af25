package dispatcher_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
)

// The timing of a night. Prometheus posts an alert every nightRepostInterval, and each post is valid for twice as long.
const (
	nightInterval       = time.Minute
	nightRepostInterval = 30 * time.Second
	nightLength         = 40 * time.Minute
	nightGroups         = 4
)

var allNodes = []int{0, 1, 2}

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

// The alert outage has a group of its own, and inhibits the alerts in inhibited.
var (
	outage    = firing{job: "site", name: "outage"}
	inhibited = []string{"a20", "a31"}
)

// unheardJobs has what a cut can hide from a node besides its peers: no sources, half of them, or all.
var unheardJobs = [][]string{nil, {"0", "1"}, {"0", "1", "2", "3", outage.job}}

// newNight returns a story that is mostly without a quorum, and whose alerts keep ending and returning. Now and then,
// they are silenced or inhibited.
func newNight(seed uint64) *story {
	s := &story{rng: rand.New(rand.NewPCG(seed, 11)), sendResolved: true}
	s.config = simpleConfig("10s", nightInterval.String(), "4h") + fmt.Sprintf(
		"inhibit_rules: [{source_matchers: [alertname=%s], target_matchers: ['alertname=~%q']}]\n", outage.name, strings.Join(inhibited, "|"))
	for group := range nightGroups {
		for i := range 1 + group%2 {
			s.addReturningAlert(firing{job: fmt.Sprint(group), name: fmt.Sprintf("a%d%d", group, i)}, 6)
		}
	}
	s.addNodeFaults()
	s.addReturningAlert(outage, 12)
	s.addSilences()
	s.hideSources()
	s.add(storyStep{at: nightLength + 10*nightInterval, op: "end"})
	slices.SortStableFunc(s.steps, func(a, b storyStep) int { return cmp.Compare(a.at, b.at) })
	return s
}

// minutes returns a random duration between two numbers of minutes.
func (s *story) minutes(lo, hi float64) time.Duration {
	return time.Duration((lo + (hi-lo)*s.rng.Float64()) * float64(time.Minute))
}

// addReturningAlert adds the firings of one alert. Two out of three time out, and Prometheus resolves the others. A pause
// lasts for at most maxPause minutes.
func (s *story) addReturningAlert(f firing, maxPause float64) {
	for f.from = s.minutes(0, 3); f.from < nightLength; {
		post := storyStep{op: "post", firing: len(s.firings)}
		for i := range 1 + s.rng.IntN(7) {
			post.at = f.from + time.Duration(i)*nightRepostInterval
			post.endsAt = post.at + 2*nightRepostInterval
			s.add(post)
		}
		f.to = post.endsAt
		next := f.to + s.minutes(0.3, maxPause)
		f.timesOut = s.rng.IntN(3) > 0
		if !f.timesOut {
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

// addSilences adds silences of single alerts. Most begin in the pause before a firing, or soon after its start, as when
// somebody silences an alert that keeps returning.
func (s *story) addSilences() {
	for _, f := range s.firings {
		if f.name == outage.name || s.rng.IntN(4) > 0 {
			continue
		}
		p := &plannedSilence{matcher: orPanic(labels.NewMatcher(labels.MatchEqual, "alertname", f.name))}
		p.starts = (f.from + s.minutes(-2, 1)).Abs()
		p.ends = p.starts + s.minutes(0.5, 4)
		p.expires = p.ends
		s.add(storyStep{at: p.starts, op: "silence", silence: p})
	}
}

// hideSources decides which sources each cut hides.
func (s *story) hideSources() {
	for i := range s.steps {
		if s.steps[i].op == "cut" {
			s.steps[i].unheard = unheardJobs[s.rng.IntN(len(unheardJobs))]
		}
	}
}

// events returns the steps of a finished story, without the posts.
func (s *story) events() []storyStep {
	if s.nonPosts == nil {
		s.nonPosts = slices.DeleteFunc(slices.Clone(s.steps), func(step storyStep) bool { return step.op == "post" || step.op == "" })
	}
	return s.nonPosts
}

// isMuted reports whether an alert is silenced or inhibited at the given time.
func (s *story) isMuted(name string, at time.Duration) bool {
	return slices.Contains(inhibited, name) && s.isFiring(outage.name, at) || slices.ContainsFunc(s.events(), func(step storyStep) bool {
		p := step.silence
		return p != nil && p.starts <= at && at < p.ends && p.matcher.Matches(name)
	})
}

// isHeard reports whether a running node gets the posts of a job at the given time.
func (s *story) isHeard(job string, at time.Duration) bool {
	return slices.ContainsFunc(allNodes, func(node int) bool { return s.hears(node, job, at) })
}

// hears reports whether a node runs, and gets the posts of a job at the given time.
func (s *story) hears(node int, job string, at time.Duration) bool {
	fault := s.faultStepAt(node, at)
	return fault.op != "stop" && !slices.Contains(fault.unheard, job)
}

// faultAt returns the op that has begun a node's condition at the given time, or "" if the node is healthy.
func (s *story) faultAt(node int, at time.Duration) string { return s.faultStepAt(node, at).op }

// faultStepAt is like faultAt, but returns the whole step.
func (s *story) faultStepAt(node int, at time.Duration) (fault storyStep) {
	for _, step := range s.events() {
		if step.at > at || step.node != node {
			continue
		}
		for _, c := range nodeConditions {
			if step.op == c.begin {
				fault = step
			} else if step.op == c.end && fault.op == c.begin {
				fault = storyStep{}
			}
		}
	}
	return fault
}

// isDownWithin reports whether a node is down at some time between from and to.
func (s *story) isDownWithin(node int, from, to time.Duration) bool {
	return s.faultAt(node, from) == "stop" || slices.ContainsFunc(s.events(), func(step storyStep) bool {
		return step.op == "stop" && step.node == node && from < step.at && step.at < to
	})
}

// isAlone reports whether a node runs, and reaches no other.
func (s *story) isAlone(node int, at time.Duration) bool {
	isAway := func(node int) bool { return slices.Contains([]string{"stop", "cut"}, s.faultAt(node, at)) }
	fault := s.faultAt(node, at)
	return fault == "cut" || fault != "stop" && isAway((node+1)%3) && isAway((node+2)%3)
}

// isAloneWithin reports whether a node is alone at some time between from and to.
func (s *story) isAloneWithin(node int, from, to time.Duration) bool {
	return s.isAlone(node, from) || slices.ContainsFunc(s.events(), func(step storyStep) bool {
		return from < step.at && step.at < to && s.isAlone(node, step.at)
	})
}

// describeFaults lists the steps that affect the nodes.
func (s *story) describeFaults() string {
	var text strings.Builder
	for _, step := range s.events() {
		if len(step.unheard) > 0 {
			step.op += fmt.Sprint(" also from the jobs ", step.unheard)
		}
		if !slices.Contains([]string{"rank first", "silence", "end"}, step.op) {
			fmt.Fprintf(&text, " %.0fs: n%d %s;", step.at.Seconds(), step.node, step.op)
		}
	}
	return text.String()
}

// describeFirings lists the firings of a group, and what mutes them.
func (s *story) describeFirings(job string) string {
	var text strings.Builder
	var names []string
	for n, f := range s.firings {
		if f.job == job || f.job == outage.job && slices.ContainsFunc(inhibited, func(name string) bool { return slices.Contains(names, name) }) {
			fmt.Fprintf(&text, " %d: %s %.0fs to %.0fs, times out: %v;", n, f.name, f.from.Seconds(), f.to.Seconds(), f.timesOut)
			names = append(names, f.name)
		}
	}
	for _, step := range s.events() {
		if p := step.silence; p != nil && slices.Contains(names, p.matcher.Value) {
			fmt.Fprintf(&text, " %s silenced %.0fs to %.0fs;", p.matcher.Value, p.starts.Seconds(), p.ends.Seconds())
		}
	}
	return text.String()
}
