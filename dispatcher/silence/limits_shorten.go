package silence

import (
	"slices"
	"time"

	"tocsin/fsm/model"
)

// LimitWindows ends the rule of a new repeating silence with the last window that MaxDuration allows, and
// returns the end of that window. It returns the zero time, and leaves s as it is, if the rule is invalid,
// if all windows are allowed, or if none is.
func (l Limits) LimitWindows(s *model.Silence, now time.Time) (end time.Time) {
	planned := *s
	if _, err := FirstWindows(&planned, now); err != nil || l.MaxDuration == 0 || !lastsLonger(&planned, l.MaxDuration, now) {
		return end
	}
	days, length, _ := parseRule(&planned) // FirstWindows has checked the rule
	rule, limit := days.rule.OrigOptions, planned.StartsAt.Time().Add(l.MaxDuration)
	rule.Count = 0
	for start := range days.starts() {
		if start.Add(length).After(limit) {
			break
		}
		rule.Count++
		end = start.Add(length)
	}
	if !end.After(planned.StartsAt.Time()) {
		return time.Time{}
	}
	// Only an RFC 5545 rule can have an end. It counts from the calendar's start, which the short form has moved.
	since := fromWall(rule.Dtstart.AddDate(-yearsAhead, 0, 0), days.zone)
	s.Annotations = slices.DeleteFunc(slices.Clone(planned.Annotations), func(p model.Pair) bool {
		return p.Name == model.SilenceRepeat || p.Name == model.SilenceSince
	})
	annotate(s, model.SilenceRepeat, rule.RRuleString())
	annotate(s, model.SilenceSince, since.UTC().Format(time.RFC3339))
	return end
}
