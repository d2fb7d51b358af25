package ui

import (
	"context"
	"strings"
	"time"

	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// silenceLimits returns the limits that apply to the caller's silences.
func (u *UI) silenceLimits(ctx context.Context) silence.Limits {
	if access.Caller(ctx).IsAdmin {
		return silence.Limits{}
	}
	return u.svc.Silences.Limits()
}

// limitOpenEnd ends b.draft within the limit if the user has chosen no end, as with "until resolved" or a repeat.
func (b *silenceBody) limitOpenEnd(start time.Time) {
	longest := b.limits.MaxDuration
	if longest == 0 {
		return
	}
	note := "Silences last at most " + wording.Period(longest) + " here"
	if b.IsUntilResolved() && longest < silence.MaxUntilResolved {
		b.draft.EndsAt, b.Schedule.Limit = model.MillisOf(start.Add(longest)), note+"."
	} else if b.Repeats() {
		if end := b.limits.LimitWindows(&b.draft, b.now); !end.IsZero() {
			b.Schedule.Limit = note + ", so the last window ends on " + end.Format(zonedLayout) + "."
		}
	}
}

// checkLimits shows in the form what saving it would refuse.
func (b *silenceBody) checkLimits() {
	if len(b.draft.MatcherSets) == 0 || b.Problems != (silenceProblems{}) || b.Preview.Denied != "" {
		return
	}
	planned, old := b.draft, b.Original
	if !b.IsEdit {
		old = nil
	}
	if b.Schedule.Every != "" && b.limits.MaxDuration > 0 { // saving moves it to its first window
		_, _ = silence.FirstWindows(&planned, b.now) // readSchedule has checked the rule
	}
	if b.KeptRule == "" && (silence.Limits{MaxDuration: b.limits.MaxDuration}).Check(old, &planned, b.now) != nil {
		b.Problems.Until = "Choose at most " + wording.Period(b.limits.MaxDuration) +
			", the silences.max_duration in tocsin.yml, or ask an admin."
	} else if err := b.limits.Check(old, &planned, b.now); err != nil {
		b.Preview.Denied = sentence(strings.TrimPrefix(err.Error(), silence.ErrInvalid.Error()+": "))
	}
}
