//go:build linux

package chaos

import (
	"fmt"
	"slices"
)

// Want limits the anomalies of a run. The zero value allows none.
type Want struct {
	Missed, Duplicates, FalseResolves, Unresolved int
	// PerState limits the number of duplicates for any one state of a group, that is, for one set
	// of firing and resolved alerts. If PerState is set, Duplicates is ignored.
	PerState int
	// SameID requires every duplicate to have the ID of the original.
	SameID bool
	// QuietFrom, if set, is the time at which duplicates must stop.
	QuietFrom float64
	// RepeatedEndsFrom, if set, is the time from which the resolved notification of an ended group may be
	// repeated maxRepeatedEnds times, with any ID. Duplicates, SameID and QuietFrom ignore these repeats.
	RepeatedEndsFrom float64
	// First limits the delay of each group's first notification, depending on when the group began
	// to fire.
	First []FirstWant
	// OnTime allows no late firing.
	OnTime bool
	// Posts, if set, limits the failures and latency of the sources' requests.
	Posts *PostWant
}

// maxRepeatedEnds allows each of the other two nodes to repeat a group's resolved notification.
const maxRepeatedEnds = 2

// FirstWant limits how long a group may wait for its first notification. It applies to the groups
// that began to fire during Span. MaxDelay is in seconds, and assumes an idle machine and no split
// vote; noise.allowance adds a margin.
type FirstWant struct {
	Span     Span
	MaxDelay float64
}

// PostWant requires the sources' requests in a span to succeed quickly.
type PostWant struct {
	Span Span
	// P99 limits the 99th percentile of the latency, in seconds. It assumes an idle machine;
	// postAllowance adds a margin for load.
	P99 float64
}

// The allowed delays of a first notification when there are no faults, in seconds.
const (
	// sendDelay is the time after group_wait.
	sendDelay = 0.5
	// baseDelay includes the group_wait of shortTiming.
	baseDelay = 2 + sendDelay
)

// firstWithin returns a limit that applies to the first notifications of all groups.
func firstWithin(maxDelay float64) []FirstWant { return []FirstWant{{Span{-1, forever}, maxDelay}} }

// violations lists the expectations that the run did not meet.
func (w Want) violations(v Verdict, posts []Post, n *noise) []string {
	var out []string
	if w.RepeatedEndsFrom > 0 {
		v, out = withoutRepeatedEnds(v, w.RepeatedEndsFrom)
	}
	limit := func(kind string, got []Anomaly, want int) {
		if len(got) > want {
			out = append(out, fmt.Sprintf("%s: got %d, want at most %d", kind, len(got), want))
		}
	}
	limit("missed", v.Missed, w.Missed)
	limit("false resolves", v.FalseResolves, w.FalseResolves)
	limit("missed resolves", v.Unresolved, w.Unresolved)
	if w.OnTime {
		limit("late firings", v.Late, 0)
	}
	if w.PerState == 0 {
		limit("duplicates", v.Duplicates, w.Duplicates)
	} else if v.PerState > w.PerState {
		out = append(out, fmt.Sprintf("one state of a group had %d duplicates, want at most %d", v.PerState, w.PerState))
	}
	if w.SameID && v.SameID < len(v.Duplicates) {
		out = append(out, fmt.Sprintf("%d of %d duplicates have a new ID", len(v.Duplicates)-v.SameID, len(v.Duplicates)))
	}
	if late := slices.IndexFunc(v.Duplicates, func(m Anomaly) bool { return m.At >= w.QuietFrom }); w.QuietFrom > 0 && late >= 0 {
		out = append(out, fmt.Sprintf("a duplicate at %.1f s, want none from %.1f s on", v.Duplicates[late].At, w.QuietFrom))
	}
	for _, f := range w.First {
		out = append(out, f.violations(v, n)...)
	}
	if w.Posts != nil {
		out = append(out, w.Posts.violations(posts)...)
	}
	return out
}

// withoutRepeatedEnds returns v without the duplicates of ended groups from the given time on, and a
// violation for each group that has more than maxRepeatedEnds of them.
func withoutRepeatedEnds(v Verdict, from float64) (rest Verdict, violations []string) {
	rest = v
	rest.Duplicates = nil
	repeats := map[string]int{}
	for _, d := range v.Duplicates {
		if !d.GroupEnded || d.At < from {
			rest.Duplicates = append(rest.Duplicates, d)
			continue
		}
		if d.SameID {
			rest.SameID--
		}
		repeats[d.Group]++
		if repeats[d.Group] == maxRepeatedEnds+1 {
			violations = append(violations, fmt.Sprintf("the resolved notification of %s was repeated more than %d times", d.Group, maxRepeatedEnds))
		}
	}
	return rest, violations
}

// violations reports the first group that was notified too late, if any.
func (w FirstWant) violations(v Verdict, n *noise) []string {
	for _, f := range v.First {
		allowance := n.allowance(Span{f.From, f.From + f.Delay})
		if w.Span.From <= f.From && f.From < w.Span.To && f.Delay > w.MaxDelay+allowance {
			return []string{fmt.Sprintf("%s, which began at %.1f s, was notified after %.2f s, want at most %.2f s plus %.2f s for machine load and split votes",
				f.Group, f.From, f.Delay, w.MaxDelay, allowance)}
		}
	}
	return nil
}

func (w PostWant) violations(posts []Post) []string {
	var out []string
	s, allowance := summarize(filterPosts(posts, false), w.Span), postAllowance(posts, w.Span).Seconds()
	if s.Failed > 0 || s.Count == 0 {
		out = append(out, fmt.Sprintf("%d of %d requests did not get a 200 response", s.Failed, s.Count))
	}
	if s.P99 > w.P99+allowance {
		out = append(out, fmt.Sprintf("requests: p99 is %.3f s, want at most %.3f s plus %.3f s for machine load", s.P99, w.P99, allowance))
	}
	return out
}

// PostSummary summarizes the sources' requests. Failed counts the requests without a 200 response.
// The latencies are in seconds.
type PostSummary struct {
	Count, Failed int
	P50, P99      float64
}

func summarize(posts []Post, span Span) PostSummary {
	var s PostSummary
	var latencies []float64
	for _, p := range posts {
		if p.At < span.From || p.At >= span.To {
			continue
		}
		s.Count++
		if p.Code != 200 {
			s.Failed++
		}
		if p.Code != 0 {
			latencies = append(latencies, p.Took.Seconds())
		}
	}
	if len(latencies) > 0 {
		slices.Sort(latencies)
		s.P50, s.P99 = latencies[len(latencies)/2], latencies[len(latencies)*99/100]
	}
	return s
}
