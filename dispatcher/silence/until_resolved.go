package silence

import (
	"errors"
	"fmt"
	"time"

	"tocsin/fsm/model"
)

const (
	// MaxUntilResolved is the maximum duration of a silence that lasts until its alerts resolve.
	MaxUntilResolved = 7 * 24 * time.Hour
	// ResolveDelay is how long such a silence stays active after the last of its alerts has
	// resolved.
	ResolveDelay = 10 * time.Minute
)

// IsUntilResolved reports whether s expires when its alerts resolve.
func IsUntilResolved(s *model.Silence) bool {
	return s.Annotation(model.SilenceUntil) == model.UntilResolved
}

// scanInterval is how often the alerts of until-resolved silences are checked. Resolved alerts stay
// in the store until its next garbage collection, so an alert that fires between two scans is
// usually seen.
const scanInterval = 30 * time.Second

// expireResolved finds the until-resolved silences whose alerts have not fired for ResolveDelay,
// and returns expired copies of them.
func (sch *Scheduler) expireResolved(now time.Time) (due []model.Silence) {
	at, before := model.Millis(now.UnixMilli()), sch.lastFiring
	sch.lastScan, sch.lastFiring = now, make(map[string]time.Time)
	for _, s := range sch.withRule {
		if !IsUntilResolved(s) || s.State(at) != model.SilenceActive {
			continue
		}
		sch.lastFiring[s.ID] = now
		if last, known := before[s.ID]; known {
			sch.lastFiring[s.ID] = sch.lastFired(s, last, now)
		}
		if now.Sub(sch.lastFiring[s.ID]) >= ResolveDelay {
			ended := *s
			ended.EndsAt, ended.UpdatedAt = at, at
			due = append(due, ended)
		}
	}
	return due
}

// lastFired returns the last time at which any alert that matches s was firing. The result is never
// earlier than lastKnown.
func (sch *Scheduler) lastFired(s *model.Silence, lastKnown, now time.Time) time.Time {
	matches, err := Matcher(s)
	if err != nil {
		return lastKnown // the silence mutes nothing, and the Silencer has logged the error
	}
	for a := range sch.alerts {
		if !matches(a.Labels) {
			continue
		}
		if !a.Resolved(now) {
			return now
		}
		if end, _ := a.ExpiresAt(); end.After(lastKnown) {
			lastKnown = end
		}
	}
	return lastKnown
}

func validateUntil(s *model.Silence, now time.Time) error {
	switch {
	case !IsUntilResolved(s):
		return fmt.Errorf("annotation %s can only be %q", model.SilenceUntil, model.UntilResolved)
	case s.Annotation(model.SilenceRepeat) != "":
		return errors.New("it can repeat or last until resolved, not both")
	case int64(s.EndsAt)-max(int64(s.StartsAt), now.UnixMilli()) > MaxUntilResolved.Milliseconds():
		return errors.New("until resolved lasts 7 days at most")
	}
	return nil
}
