package dispatcher

import (
	"math/bits"
	"sync"
	"time"

	"tocsin/dispatcher/due"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// maxCalendarHours limits the size of a muteCalendar. It must cover the longest search, which is a week.
const maxCalendarHours = 512

// muteCalendar caches when time intervals mute one route. The search for the end of the muting is
// therefore paid once for the route, and not for each group, tick and request. Package config limits
// the cost of evaluating one minute.
type muteCalendar struct {
	mu sync.Mutex
	// unmuted maps the Unix time of an hour to a bit for each minute in which the route is not
	// muted. Time intervals change only at full minutes.
	unmuted map[int64]uint64
}

// nextUnmuted returns the earliest time, from the given one on, at which no time interval mutes rt.
// It returns false if there is no such time within the horizon, or if the run ends during the search.
func (run *configRun) nextUnmuted(rt *route.Route, at time.Time, horizon time.Duration) (time.Time, bool) {
	if reason, _ := run.mutingIntervals(rt, at); reason == due.NotMuted {
		return at, true
	}
	end := at.Add(horizon)
	for hour := at.Truncate(time.Hour); hour.Before(end) && run.ctx.Err() == nil; hour = hour.Add(time.Hour) {
		minutes := run.unmutedMinutes(rt, hour)
		if hour.Before(at) {
			minutes &^= 1<<(at.Sub(hour)/time.Minute) - 1
		}
		if minutes == 0 {
			continue
		}
		if first := hour.Add(time.Duration(bits.TrailingZeros64(minutes)) * time.Minute); first.Before(end) {
			return first, true
		}
	}
	return time.Time{}, false
}

// wasMuted reports whether a time interval muted rt at some time from one time until another. It
// looks back for at most a day.
func (run *configRun) wasMuted(rt *route.Route, from, until time.Time) bool {
	_, ok := run.nextMuted(rt, model.MaxTime(from, until.Add(-24*time.Hour)), until)
	return ok
}

// nextMuted returns the first minute from one time until another in which a time interval mutes rt, if any.
func (run *configRun) nextMuted(rt *route.Route, from, until time.Time) (time.Time, bool) {
	if len(rt.MuteTimeIntervals)+len(rt.ActiveTimeIntervals) == 0 || !from.Before(until) {
		return time.Time{}, false
	}
	for hour := from.Truncate(time.Hour); hour.Before(until); hour = hour.Add(time.Hour) {
		first, last := max(0, from.Sub(hour)/time.Minute), min(59, until.Sub(hour)/time.Minute)
		span := uint64(1)<<(last+1) - uint64(1)<<first
		if muted := span &^ run.unmutedMinutes(rt, hour); muted != 0 {
			return hour.Add(time.Duration(bits.TrailingZeros64(muted)) * time.Minute), true
		}
	}
	return time.Time{}, false
}

// unmutedMinutes returns a bit for each minute of the hour in which no time interval mutes rt.
func (run *configRun) unmutedMinutes(rt *route.Route, hour time.Time) uint64 {
	entry, ok := run.calendars.Load(rt)
	if !ok {
		entry, _ = run.calendars.LoadOrStore(rt, &muteCalendar{unmuted: make(map[int64]uint64)})
	}
	c := entry.(*muteCalendar)
	c.mu.Lock()
	defer c.mu.Unlock()
	minutes, ok := c.unmuted[hour.Unix()]
	if ok {
		return minutes
	}
	for m := range time.Duration(60) {
		if reason, _ := run.mutingIntervals(rt, hour.Add(m*time.Minute)); reason == due.NotMuted {
			minutes |= 1 << m
		}
	}
	if len(c.unmuted) >= maxCalendarHours {
		clear(c.unmuted)
	}
	c.unmuted[hour.Unix()] = minutes
	return minutes
}
