package history

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"tocsin/fsm/model"
)

// MergeParallelRuns returns runs, with each set of parallel runs merged into one. Runs are parallel if different groups
// had them for the same alerts at the same time. Both lists are sorted by start. It does not modify the runs.
func MergeParallelRuns(runs []*Run) []*Run {
	var sets []*parallelSet
	index := parallelIndex{open: make(map[string]*parallelSet), ended: make(map[model.AlertHash][]*parallelSet)}
	for _, r := range runs {
		set := index.setFor(r)
		if len(set.runs) == 0 {
			sets = append(sets, set)
		}
		set.runs = append(set.runs, r)
	}
	merged := make([]*Run, len(sets))
	for i, set := range sets {
		merged[i] = mergeRuns(set.runs)
	}
	return merged
}

// parallelSet holds runs with the same alerts, oldest first.
type parallelSet struct {
	runs []*Run
	// rejected is the last run that did not fit. It saves a comparison for each further shared alert.
	rejected *Run
}

// parallelIndex finds the set of a run among those that share an alert with it.
type parallelIndex struct {
	// open is keyed by all firing alerts, and ended by each known alert of a set's first run.
	open  map[string]*parallelSet
	ended map[model.AlertHash][]*parallelSet
}

// setFor returns the set that r belongs in, which may be new. Calls must be in the order of the starts.
func (x *parallelIndex) setFor(r *Run) *parallelSet {
	if r.Open {
		return x.openSetFor(r)
	}
	for _, h := range r.Hashes {
		x.ended[h] = slices.DeleteFunc(x.ended[h], func(s *parallelSet) bool { return s.runs[0].End.Before(r.Start) })
		for _, s := range x.ended[h] {
			if s.rejected != r && s.accepts(r) {
				return s
			}
			s.rejected = r
		}
	}
	s := &parallelSet{}
	for _, h := range r.Hashes {
		x.ended[h] = append(x.ended[h], s)
	}
	return s
}

// openSetFor compares only what fires now, as the list of alerts does.
func (x *parallelIndex) openSetFor(r *Run) *parallelSet {
	key, _ := r.firingHashes.MarshalBinary() // it never fails
	s := x.open[string(key)]
	if s == nil || len(key) == 0 {
		s = &parallelSet{}
		x.open[string(key)] = s
	}
	return s
}

// accepts reports whether an ended run, which overlaps the set's first run and shares an alert with
// it, is parallel to it.
func (s *parallelSet) accepts(r *Run) bool {
	first := s.runs[0]
	startTogether := r.Start.Sub(first.Start) <= time.Minute
	switch {
	case slices.ContainsFunc(s.runs, func(other *Run) bool { return other.ID == r.ID }):
		return false // a group with a shorter group_interval saw the alerts end and return
	case len(first.Hashes) < first.Count || len(r.Hashes) < r.Count:
		// The record of a large group names only a few alerts, and not the same ones for each group.
		return startTogether && (first.Count == r.Count || first.size() == r.size())
	case first.Hashes.Equal(r.Hashes):
		return true
	default:
		// An alert that came and went between two notifications is counted as resolved, but not named.
		size := r.size()
		return startTogether && first.size() == size && len(first.Hashes.Union(r.Hashes)) <= size
	}
}

// size returns the number of different alerts that the run is known to have had.
func (r *Run) size() int {
	n := max(r.Count, len(r.Hashes))
	for i := range r.Events {
		if d := r.Events[i].Delivery; d != nil {
			n = max(n, int(d.Firing+d.Resolved))
		}
	}
	return n
}

// mergeRuns returns one run for parallel runs, which are sorted by start.
func mergeRuns(runs []*Run) *Run {
	if len(runs) == 1 {
		return runs[0]
	}
	// Of a group that never notified, only the labels may be known.
	m := *runs[max(0, slices.IndexFunc(runs, (*Run).Reached))]
	// The ID must not depend on who was notified, or else two runs of one alert count as two groups.
	named := slices.MinFunc(runs, func(a, b *Run) int { return strings.Compare(a.ID, b.ID) })
	m.ID = named.ID
	m.Receiver = named.Receiver
	m.Group = named.Group
	m.Start = runs[0].Start
	m.FormerIDs, m.ParallelIDs, m.Unacked = nil, nil, nil
	for _, r := range runs {
		if r != named {
			m.ParallelIDs = append(m.ParallelIDs, r.ID)
		}
		m.FormerIDs = append(m.FormerIDs, r.FormerIDs...)
		if r.End.After(m.End) {
			m.End = r.End
		}
		m.EndUnknown = m.EndUnknown && r.EndUnknown
		m.Unacked = append(m.Unacked, r.Unacked...)
		m.PartlyAcked = m.PartlyAcked || r.PartlyAcked
		m.addNotes(r.Notes)
	}
	m.Answer, m.Events = jointAnswer(runs), mergeEvents(&m, runs)
	m.Muted = stretchMutes(runs[0], &m)
	for _, r := range runs[1:] {
		m.Muted = commonMutes(m.Muted, stretchMutes(r, &m))
	}
	return &m
}

// mergeEvents returns the events of the merged run. Acknowledgements, silences and the end concern the
// alerts, so they appear once.
func mergeEvents(merged *Run, runs []*Run) (events []Event) {
	type cause struct {
		kind    Kind
		ack     *model.Ack
		silence *model.Silence
	}
	seenIn := make(map[cause]*Run)
	for _, r := range runs {
		for _, e := range r.Events {
			if e.Ack != nil || e.Silence != nil {
				c := cause{e.Kind, e.Ack, e.Silence}
				seenIn[c] = cmp.Or(seenIn[c], r)
				if seenIn[c] != r {
					continue
				}
			}
			if e.Kind != Ended {
				events = append(events, e)
			}
		}
	}
	if !merged.Open && !merged.EndUnknown {
		events = append(events, Event{Kind: Ended, At: merged.End})
	}
	slices.SortStableFunc(events, func(a, b Event) int { return a.At.Compare(b.At) })
	return events
}

// stretchMutes returns the mutes of r. Those that reach its start or end reach that of the merged run.
func stretchMutes(r, merged *Run) []Mute {
	mutes := slices.Clone(r.Muted)
	for i := range mutes {
		if !mutes[i].From.After(r.Start) {
			mutes[i].From = merged.Start
		}
		if !r.Open && !mutes[i].Until.Before(r.End) {
			mutes[i].Until = merged.End
		}
	}
	return mutes
}

// commonMutes returns the periods that both lists cover, each with the reason that came last.
func commonMutes(a, b []Mute) (common []Mute) {
	for len(a) > 0 && len(b) > 0 {
		if a[0].Until.IsZero() || !b[0].Until.IsZero() && b[0].Until.Before(a[0].Until) {
			a, b = b, a // a[0] ends first
		}
		m := a[0]
		if b[0].From.After(m.From) {
			m = b[0]
		}
		m.Until = a[0].Until
		if m.Until.IsZero() || m.Until.After(m.From) {
			common = append(common, m)
		}
		a = a[1:]
	}
	return common
}
