package escalation

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// The escalation timer stops whenever the group resolves or is muted. If the levels counted from its last start, an
// alert that fires for 5 minutes out of every 8 would never reach a level at 15 minutes. So each alert has a streak,
// which remembers from when the levels counted while it fired. If the alert is soon back, and nobody has acknowledged,
// the levels count from that time again. For other alerts they count from the timer's new start.
//
// A run of the timer lasts from a start to a stop. Each notification of the route's receiver or its member on call
// records the streaks, so that all nodes agree on them. A stop often causes no notification, so nodes also remember
// what they have seen.

// streak is the time for which one alert has fired, on and off, without an acknowledgement. The zero streak is none.
type streak struct {
	// from is the time from which the levels counted, and seen the last tick at which the alert was firing.
	from, seen model.Millis
}

// streaks holds the streaks of a group's alerts. The map of a Timer is immutable.
type streaks map[model.AlertHash]streak

// with returns a copy of all in which the given alerts have the streak s.
func (all streaks) with(alerts model.AlertSet, s streak) streaks {
	updated := make(streaks, len(all))
	maps.Copy(updated, all)
	for _, h := range alerts {
		updated[h] = s
	}
	return updated
}

// levelsSince returns the wall-clock time from which the levels count, or 0 if the timer is stopped.
func (t *Timer) levelsSince() model.Millis { return cmp.Or(t.continues, t.since) }

// levelsStart is like levelsSince, but on the monotonic clock.
func (t *Timer) levelsStart() time.Time {
	return t.start.Add(t.levelsSince().Time().Sub(t.since.Time()))
}

// streak returns the streak of the alerts that are waiting.
func (t *Timer) streak() streak { return streak{from: t.levelsSince(), seen: t.seen} }

// allStreaks returns the streaks of the alerts that are waiting, and of those that were.
func (t *Timer) allStreaks() streaks { return t.earlier.with(t.waiting, t.streak()) }

// TimerToResume returns the timer with which the resolved group begins if it fires again, and the wall-clock time at
// which its streaks have expired.
func (g *Group) TimerToResume() (_ Timer, until time.Time) {
	return Timer{earlier: g.Timer.allStreaks()}, g.Tick.Wall.Add(g.streakTTL())
}

// withStreaks returns t, the timer that follows prev, with the streaks of its alerts. If one of the alerts is back from
// a short pause, the levels count from the start of its streak.
func (g *Group) withStreaks(prev, t Timer) Timer {
	if !Escalates(g.Stages) {
		return t
	}
	sameRun := isSameRun(&prev, &t)
	t.earlier = g.streaksAfter(prev, sameRun)
	recordedFrom := g.mergeRecords(t.earlier, t.since)
	// A restarted node may find a run that began long ago. The ledger then says from when its levels count.
	isOldRun := !prev.observed() && t.recorded && !t.undelivered
	if t.Running() && !sameRun && !isOldRun {
		g.dropLapsed(t.earlier, t.since)
	} else {
		g.dropLapsed(t.earlier, g.tickMillis())
	}
	if !t.Running() {
		return t
	}
	// Alerts that were restored at a restart may have resolved long ago.
	t.waiting = slices.DeleteFunc(slices.Clone(g.Firing.Minus(g.Restored)), g.Facts.IsAcked)
	t.seen = g.tickMillis()
	var rememberedFrom model.Millis
	if sameRun {
		rememberedFrom = prev.continues
	}
	if from := g.resumedCount(&t, cmp.Or(recordedFrom, rememberedFrom, t.since)); from < t.since {
		t.continues = from
	}
	return t
}

// isSameRun reports whether the timer has run without a stop from prev to next.
func isSameRun(prev, next *Timer) bool {
	if !prev.Running() || !next.Running() {
		return false
	}
	// A start that the ledger has not recorded yet can be postponed, so a different start need not mean a new run.
	mayBePostponed := !prev.recorded && next.obsoleteStart != prev.since
	return next.since == prev.since || mayBePostponed
}

// dropLapsed deletes the streaks that had expired at the given time, and those from a clock that is ahead.
func (g *Group) dropLapsed(all streaks, at model.Millis) {
	lapsed := model.MillisOf(at.Time().Add(-g.streakTTL()))
	maps.DeleteFunc(all, func(_ model.AlertHash, s streak) bool { return s.seen <= lapsed || g.isAhead(s.seen) })
}

// streaksAfter returns the streaks as of the tick of prev, in a new map.
func (g *Group) streaksAfter(prev Timer, sameRun bool) streaks {
	alerts := prev.waiting
	if sameRun && prev.continues == 0 { // they need no streak yet, and it would keep their start from moving
		alerts = alerts.Minus(g.Firing)
	}
	if prev.Running() && !prev.recorded {
		prev = g.afterWait(prev)
		if g.awaitsRateLimit() {
			alerts = nil
		}
	}
	return prev.earlier.with(alerts, prev.streak())
}

// awaitsRateLimit reports whether a message to the first line waits for its first attempt.
func (g *Group) awaitsRateLimit() bool {
	return slices.ContainsFunc(g.targets(), func(to Target) bool {
		return g.Shifts.IsFirstLine(to.Stage) && to.RateLimited && to.FailingSince.IsZero()
	})
}

// mergeRecords adds the streaks in the ledger to all. It returns the time from which the levels count according to the
// notifications of the run that began at since, or 0. Those notifications override this node's memory.
func (g *Group) mergeRecords(all streaks, since model.Millis) (from model.Millis) {
	for _, to := range g.targets() {
		e := &to.Known
		// An older release records a new start, but leaves the values of the streaks as they were.
		recorded, _ := recordedTimer(e)
		isOfRun := since != 0 && recorded == since && timeIn(e.Data, streakSeenDatum, 0) >= since
		if at := timeIn(e.Data, streakDatum, 0); isOfRun && at != 0 {
			from = min(cmp.Or(from, at), at)
		}
		for h, s := range streaksIn(e.Data) {
			if own := all[h]; !g.isAhead(s.seen) && (s.seen > own.seen || isOfRun && s.seen >= since) {
				all[h] = streak{from: s.from, seen: max(s.seen, own.seen)}
			}
		}
	}
	return from
}

// resumedCount returns the start of the oldest unacknowledged streak of t's alerts, or limit if that is earlier.
func (g *Group) resumedCount(t *Timer, limit model.Millis) model.Millis {
	var starts []model.Millis
	for _, h := range t.waiting {
		if s, ok := t.earlier[h]; ok && s.from < limit {
			starts = append(starts, s.from)
		}
	}
	slices.Sort(starts)
	for _, from := range slices.Compact(starts) {
		if !g.wasAckedSince(t.earlier, from) {
			return from
		}
	}
	return limit
}

// streakTTL returns how long a streak lasts after the last tick at which its alert fired. That is the delay of the
// first level, counted from the next tick, which is the first that can see the alert resolved or muted.
func (g *Group) streakTTL() time.Duration {
	var first time.Duration
	for i := range g.Stages {
		for _, t := range g.Stages[i].Triggers {
			if t.isLevel() && g.Shifts.applies(t) {
				first = min(cmp.Or(first, t.After), t.After)
			}
		}
	}
	return g.GroupInterval + first
}

// wasAckedSince reports whether somebody has acknowledged an alert of the group since the given time.
func (g *Group) wasAckedSince(all streaks, since model.Millis) bool {
	alerts := model.NewAlertSet(slices.Collect(maps.Keys(all))...).Union(g.Firing)
	for _, to := range g.targets() {
		alerts = alerts.Union(to.Known.Must).Union(to.Known.Maybe).Union(to.Known.Resolved)
	}
	return slices.ContainsFunc(alerts, func(h model.AlertHash) bool { return g.Facts.AckChanged(h, since.Time()) })
}

// notifiedInStreak is like notifiedInShift, but also counts a notification from before the group briefly resolved.
// Later messages may have overwritten that time, so a member who was on call when the streak began counts from then.
func (g *Group) notifiedInStreak(e *model.Entry, shiftStart model.Millis) model.Millis {
	if at := timeIn(e.Data, onCallDatum, 0); g.Timer.continues != 0 && at >= max(shiftStart, g.Timer.continues) {
		if shiftStart <= g.Timer.continues {
			return g.Timer.continues
		}
		return at
	}
	return notifiedInShift(e, shiftStart)
}
