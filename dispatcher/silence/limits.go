package silence

import (
	"fmt"
	"slices"
	"strings"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
)

// Limits restricts how long and how broad a silence may be. The zero value allows every silence.
type Limits struct {
	// MaxDuration limits how long a silence lasts from now, or from a later start.
	MaxDuration time.Duration
	// RequireLabels lists labels, of which each matcher set must match one to named values.
	RequireLabels []string
}

// clockTolerance lets a client whose clock is ahead ask for exactly MaxDuration.
const clockTolerance = time.Minute

// Check returns an error that wraps ErrInvalid if the planned silence s breaks a limit. It allows any
// edit that mutes no more than old, the stored version, which may be nil.
func (l Limits) Check(old, s *model.Silence, now time.Time) error {
	switch {
	case len(l.RequireLabels) > 0 && slices.ContainsFunc(s.MatcherSets, l.lacksLabel) && !mutesNoMore(old, s, now):
		return fmt.Errorf("%w: silences.require_labels in tocsin.yml requires a matcher for %s that names its values, without wildcards; "+
			"add one, or ask an admin",
			ErrInvalid, strings.Join(l.RequireLabels, " or "))
	case l.MaxDuration == 0 || !lastsLonger(s, l.MaxDuration+clockTolerance, now) || mutesNoMore(old, s, now):
		return nil
	case s.Repeats():
		return fmt.Errorf("%w: it repeats for longer than %s, the silences.max_duration in tocsin.yml; "+
			"end its rule with COUNT or UNTIL, or ask an admin",
			ErrInvalid, prommodel.Duration(l.MaxDuration))
	default:
		return fmt.Errorf("%w: it lasts longer than %s, the silences.max_duration in tocsin.yml; shorten it, or ask an admin",
			ErrInvalid, prommodel.Duration(l.MaxDuration))
	}
}

func (l Limits) lacksLabel(set []model.Matcher) bool {
	return !slices.ContainsFunc(set, func(m model.Matcher) bool {
		return slices.Contains(l.RequireLabels, m.Name) && match.NamesValues(m)
	})
}

// lastsLonger reports whether s, or one of its windows, ends more than d after now and after its start.
func lastsLonger(s *model.Silence, d time.Duration, now time.Time) bool {
	start := s.StartsAt
	if s.Repeats() { // skipped windows count, because anyone may bring them back
		if first, _ := findWindows(s, 1, func(w Window) bool { return w.End.After(now) }); len(first) > 0 {
			start = min(start, model.MillisOf(first[0].Start))
		}
	}
	limit := max(start, model.MillisOf(now)).Time().Add(d)
	if s.EndsAt.Time().After(limit) {
		return true
	}
	if !s.Repeats() {
		return false
	}
	later, err := findWindows(s, 1, func(w Window) bool { return w.End.After(limit) })
	return err != nil || len(later) > 0
}

// mutesNoMore reports whether old has the matchers and the rule of s, and covers its remaining time.
func mutesNoMore(old, s *model.Silence, now time.Time) bool {
	at := model.MillisOf(now)
	if old == nil || old.IsOver(at) || !sameMatchers(old, s) || !sameRule(old, s) {
		return false
	}
	start := max(s.StartsAt, at)
	if start >= old.StartsAt && s.EndsAt <= old.EndsAt {
		return true
	}
	if !old.Repeats() {
		return false
	}
	next, _ := findWindows(old, 1, func(w Window) bool { return model.MillisOf(w.End) >= s.EndsAt }) // an invalid rule has no windows
	return len(next) > 0 && start >= model.MillisOf(next[0].Start)
}
