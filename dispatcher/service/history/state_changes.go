package history

import (
	"cmp"
	"slices"

	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// mutedAlert is one firing of an alert in one group, which this node has seen muted or
// end within group_wait.
type mutedAlert struct {
	group *group
	// changes holds the mute changes, oldest first, or else only the end.
	changes []statelog.Change
	// end is 0 if the node has not seen the alert end.
	end model.Millis
}

// addChanges adds what only this node knows: muted and brief alerts, which may form runs that were
// never notified, and the ends that no delivery has recorded.
func (b *builder) addChanges() {
	if b.src.Changes == nil {
		return
	}
	unfinished := make(map[model.AlertHash][]*span)
	for _, s := range b.spans {
		if !s.ended && !s.open {
			for _, h := range s.hashes() {
				unfinished[h] = append(unfinished[h], s)
			}
		}
	}
	var all []*mutedAlert
	muted := make(map[model.AlertHash][]*mutedAlert)
	ends := make(map[*span]model.AlertSet)
	for c := range b.src.Changes {
		switch at := model.MillisOf(c.At); {
		case c.Kind == statelog.Resolved || c.Kind == statelog.TimedOut:
			b.addEnd(&c)
			if c.Group != "" {
				all = append(all, &mutedAlert{group: b.group(c.Receiver, c.Group), changes: []statelog.Change{c}, end: at})
			}
			for _, a := range muted[c.Hash] {
				a.end = at
			}
			delete(muted, c.Hash)
			for _, s := range unfinished[c.Hash] {
				if model.MillisOf(c.StartsAt) <= s.lastDelivery() && at >= s.start {
					s.end = max(s.end, at)
					ends[s] = ends[s].Union(model.AlertSet{c.Hash})
				}
			}
		case c.Kind == statelog.Received: // the alert fires again, so its earlier end does not end the span
			b.addReturn(&c)
			for _, s := range unfinished[c.Hash] {
				if model.MillisOf(c.StartsAt) <= s.lastDelivery() {
					ends[s] = ends[s].Minus(model.AlertSet{c.Hash})
				}
			}
		case c.Group != "":
			g := b.group(c.Receiver, c.Group)
			i := slices.IndexFunc(muted[c.Hash], func(a *mutedAlert) bool { return a.group == g })
			if i < 0 {
				a := &mutedAlert{group: g}
				all = append(all, a)
				i = len(muted[c.Hash])
				muted[c.Hash] = append(muted[c.Hash], a)
			}
			muted[c.Hash][i].changes = append(muted[c.Hash][i].changes, c)
		}
	}
	for s, ended := range ends {
		s.ended = len(ended) == len(s.hashes()) && len(ended) >= s.maxFiring()
	}
	slices.SortStableFunc(all, func(x, y *mutedAlert) int { return x.changes[0].StartsAt.Compare(y.changes[0].StartsAt) })
	for _, a := range all {
		b.addMuted(a)
	}
}

// addMuted adds a muted alert to the span that it overlaps, or begins a new one.
func (b *builder) addMuted(a *mutedAlert) {
	start := model.MillisOf(a.changes[0].StartsAt)
	seen := model.MillisOf(a.changes[0].At)
	end := cmp.Or(a.end, model.MillisOf(a.changes[len(a.changes)-1].At))
	i := slices.IndexFunc(a.group.spans, func(s *span) bool {
		firesEarly := s.open && a.end == 0 && start > seen // its start is in the future
		return firesEarly || start <= s.end && s.start <= max(end, seen)
	})
	var s *span
	if i >= 0 {
		s = a.group.spans[i]
	} else {
		s = b.newSpan(a.group, min(start, seen))
		s.ended = true
	}
	s.muted = append(s.muted, a)
	if s.live != nil {
		return
	}
	hasRecordedEnd := len(s.deliveries) > 0 && s.ended
	// An end without a notification may concern only the alerts that one receiver knew.
	if !hasRecordedEnd || a.end == 0 && s.lastSentFiring() {
		s.end, s.ended = max(s.end, end), s.ended && a.end != 0
	}
}
