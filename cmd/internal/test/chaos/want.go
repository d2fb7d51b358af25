package chaos

import (
	"fmt"
	"slices"
)

// Want limits the anomalies of a run. The zero value allows none.
type Want struct {
	Missed, Duplicates, FalseResolves, Unresolved int
	// PerState limits the duplicates per state of a group. If it is not zero, Duplicates is
	// ignored.
	PerState int
	// SameID requires every duplicate to have the ID of the original.
	SameID bool
	// QuietFrom, if not zero, is the time from which no duplicates are allowed.
	QuietFrom float64
	// First limits the delay of first notifications, by when their group began.
	First []FirstWant
	// Posts, if set, limits the failures and latency of the sources' requests.
	Posts *PostWant
}

// FirstWant limits the delay of first notifications, in seconds. The limit assumes an idle machine
// and no split vote; see noise.
type FirstWant struct {
	Span
	Most float64
}

// PostWant requires the sources' requests in a span to succeed quickly.
type PostWant struct {
	Span
	// P99 is in seconds, and assumes an idle machine; see control.
	P99 float64
}

// baseDelay limits the first notification delay without faults: group_wait plus half a second.
const baseDelay = 2.5

// within returns a limit for all first notifications.
func within(most float64) []FirstWant { return []FirstWant{{Span{-1, forever}, most}} }

// violations lists the expectations that the run did not meet.
func (w Want) violations(v Verdict, posts []Post, p *noise) []string {
	var out []string
	most := func(what string, got []Anomaly, want int) {
		if len(got) > want {
			out = append(out, fmt.Sprintf("%s: %d, at most %d wanted", what, len(got), want))
		}
	}
	most("missed", v.Missed, w.Missed)
	most("false resolves", v.FalseResolves, w.FalseResolves)
	most("missed resolves", v.Unresolved, w.Unresolved)
	if w.PerState == 0 {
		most("duplicates", v.Duplicates, w.Duplicates)
	} else if v.PerState > w.PerState {
		out = append(out, fmt.Sprintf("one state of a group had %d duplicates, at most %d wanted", v.PerState, w.PerState))
	}
	if w.SameID && v.SameID < len(v.Duplicates) {
		out = append(out, fmt.Sprintf("%d of %d duplicates have a new ID", len(v.Duplicates)-v.SameID, len(v.Duplicates)))
	}
	if late := slices.IndexFunc(v.Duplicates, func(m Anomaly) bool { return m.At >= w.QuietFrom }); w.QuietFrom > 0 && late >= 0 {
		out = append(out, fmt.Sprintf("a duplicate at %.1f s, none wanted from %.1f s on", v.Duplicates[late].At, w.QuietFrom))
	}
	for _, f := range w.First {
		out = append(out, f.violations(v, p)...)
	}
	if w.Posts != nil {
		out = append(out, w.Posts.violations(posts)...)
	}
	return out
}

// violations reports the first group that was notified too late, if any.
func (w FirstWant) violations(v Verdict, p *noise) []string {
	for _, f := range v.First {
		allowance := p.allowance(Span{f.From, f.From + f.Delay})
		if w.From <= f.From && f.From < w.To && f.Delay > w.Most+allowance {
			return []string{fmt.Sprintf("%s, which began at %.1f s, was notified after %.2f s, at most %.2f s wanted, and %.2f s for a busy machine and split votes",
				f.Group, f.From, f.Delay, w.Most, allowance)}
		}
	}
	return nil
}

func (w PostWant) violations(posts []Post) []string {
	var out []string
	s, allowance := summarize(filterPosts(posts, false), w.Span), postAllowance(posts, w.Span).Seconds()
	if s.Failed > 0 || s.Count == 0 {
		out = append(out, fmt.Sprintf("of %d requests %d did not get a 200 response", s.Count, s.Failed))
	}
	if s.P99 > w.P99+allowance {
		out = append(out, fmt.Sprintf("requests: p99 %.3f s, at most %.3f s wanted, and %.3f s for a busy machine and split votes", s.P99, w.P99, allowance))
	}
	return out
}

// PostSummary summarizes the sources' requests. Failed counts those without a 200 response. The
// latencies are in seconds.
type PostSummary struct {
	Count, Failed int
	P50, P99      float64
}

func summarize(posts []Post, in Span) PostSummary {
	var s PostSummary
	var took []float64
	for _, p := range posts {
		if p.At < in.From || p.At >= in.To {
			continue
		}
		s.Count++
		if p.Code != 200 {
			s.Failed++
		}
		if p.Code != 0 {
			took = append(took, p.Took.Seconds())
		}
	}
	if len(took) > 0 {
		slices.Sort(took)
		s.P50, s.P99 = took[len(took)/2], took[len(took)*99/100]
	}
	return s
}
