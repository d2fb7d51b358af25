package history

import (
	"cmp"
	"slices"
	"sort"

	"tocsin/fsm/model"
)

// versionAfter returns the index of the first version that became active after t.
func (b *builder) versionAfter(t model.Millis) int {
	return sort.Search(len(b.src.Versions), func(i int) bool { return model.MillisOf(b.src.Versions[i].At) > t })
}

// hasVersion reports whether a version became active between two times, given in any order.
func (b *builder) hasVersion(t, u model.Millis) bool { return b.versionAfter(t) != b.versionAfter(u) }

// joinRerouted joins the spans that are one run under several group keys. A route edit moves alerts
// to another group, so the old group gets no more firing notifications. At most its end is recorded.
func (b *builder) joinRerouted() {
	var stopped []*span
	earliest := forever
	for _, s := range b.spans {
		since := s.lastSeen()
		// An end that was recorded after an edit may concern only the alerts that one receiver knew.
		endedBeforeEdit := s.ended && !b.hasVersion(since, max(since, s.end, s.lastDelivery()))
		isGone := since != 0 && s.live == nil
		if isGone && b.hasVersion(since, forever) && !endedBeforeEdit {
			stopped = append(stopped, s)
			earliest = min(earliest, since)
		}
	}
	if len(stopped) == 0 {
		return
	}
	byAlert := make(map[model.AlertHash][]*span)
	for _, s := range stopped {
		for _, h := range s.hashes() {
			byAlert[h] = nil
		}
	}
	for _, s := range b.spans {
		if s.end <= earliest {
			continue
		}
		for _, h := range s.hashes() {
			if spans, wanted := byAlert[h]; wanted {
				byAlert[h] = append(spans, s)
			}
		}
	}
	slices.SortStableFunc(stopped, func(x, y *span) int { return cmp.Compare(x.lastSeen(), y.lastSeen()) })
	for _, old := range stopped {
		var next *span
		since := old.lastSeen()
		for _, h := range old.hashes() {
			for _, s := range byAlert[h] {
				if b.succeeds(s, old) && (next == nil || s.firstSeenAfter(since) < next.firstSeenAfter(since)) {
					next = s
				}
			}
		}
		if next != nil {
			b.join(old, next)
		}
	}
}

// succeeds reports whether s, which shares an alert with old, took over from it. A group that was
// notified under the same version as old did not: it is on another route that matches as well.
func (b *builder) succeeds(s, old *span) bool {
	since := old.lastSeen()
	edit := model.MillisOf(b.src.Versions[b.versionAfter(since)].At)
	if s.joined || s.group == old.group {
		return false
	}
	if s.start > since || s.firstSeenAfter(since) < edit || s.end < edit {
		return false
	}
	inUse := map[int]bool{b.versionAfter(since): true} // identifies each version by its successor
	for _, d := range old.deliveries {
		if d.Firing > 0 {
			inUse[b.versionAfter(leaderTime(d))] = true
		}
	}
	return !slices.ContainsFunc(s.deliveries, func(d *model.Delivery) bool { return d.Firing > 0 && inUse[b.versionAfter(leaderTime(d))] })
}

func (b *builder) join(old, next *span) {
	moved := old.hashes()
	if len(moved) < old.maxFiring() {
		moved = nil
	}
	// After a rollback, the run is back in a group that it had left for old.
	if left := next.lastSeenBefore(old.firstSeenAfter(0)); left != 0 && len(old.former) == 0 && b.hasVersion(left, old.firstSeenAfter(0)) {
		next.reroutes = append(next.reroutes, b.reroute(next, old, left, moved))
	}
	old.joined = true
	old.reroutes = append(old.reroutes, b.reroute(old, next, old.lastSeen(), moved))
	next.former = slices.Concat(next.former, old.former, []*span{old})
	next.start = min(next.start, old.start)
}

// leaderTime returns when a delivery began, on the clock that also stamps the versions if possible.
// The beginning tells which version it used, because a send can outlast an edit.
func leaderTime(d *model.Delivery) model.Millis {
	if d.Degraded || d.Stamp == 0 {
		return d.At - model.Millis(d.Took)
	}
	return d.Stamp - model.Millis(d.Took)
}

// reroute returns the event for a move between two spans. The run was last seen in the first at the
// given time.
func (b *builder) reroute(from, to *span, since model.Millis, moved model.AlertSet) Event {
	first := b.versionAfter(since)
	last := max(first, b.versionAfter(to.firstSeenAfter(since))-1)
	return Event{Kind: Rerouted, At: b.src.Versions[first].At, Reroute: &Reroute{
		From: from.group.receiver, To: to.group.receiver, FirstRev: b.src.Versions[first].Rev, LastRev: b.src.Versions[last].Rev,
		Alerts: moved,
	}}
}

// lastSeen returns the last time at which the span's group is known to have had firing alerts, or 0.
func (s *span) lastSeen() model.Millis { return s.lastSeenBefore(forever) }

func (s *span) lastSeenBefore(t model.Millis) (last model.Millis) {
	for _, d := range slices.Backward(s.deliveries) {
		if d.Firing > 0 && leaderTime(d) < t {
			last = leaderTime(d)
			break
		}
	}
	for _, a := range s.muted {
		if at := model.MillisOf(a.changes[len(a.changes)-1].At); at < t {
			last = max(last, at)
		}
	}
	return last
}

// firstSeenAfter returns the first time after t at which the span's group is known to have existed.
func (s *span) firstSeenAfter(t model.Millis) model.Millis {
	first := forever
	if i := slices.IndexFunc(s.deliveries, func(d *model.Delivery) bool { return leaderTime(d) > t }); i >= 0 {
		first = leaderTime(s.deliveries[i])
	}
	for _, a := range s.muted {
		if at := model.MillisOf(a.changes[0].At); at > t {
			first = min(first, at)
		}
	}
	return first
}
