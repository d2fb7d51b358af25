package silence

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
	_ "time/tzdata" // for machines without zone data

	prommodel "github.com/prometheus/common/model"

	"tocsin/fsm/model"
)

const (
	// maxWindow is the maximum length of a window.
	maxWindow = 365 * 24 * time.Hour
	// checkedWindows is how many windows of a new rule are checked for overlaps.
	checkedWindows = 30
)

// ruleAnnotations lists the annotations that make up a rule.
var ruleAnnotations = []string{model.SilenceRepeat, model.SilenceZone, model.SilenceLength, model.SilenceSince, model.SilenceUntil}

// IsRuleAnnotation reports whether an annotation is part of a silence's rule.
func IsRuleAnnotation(p model.Pair) bool { return slices.Contains(ruleAnnotations, p.Name) }

// Window is one period in which a repeating silence is active.
type Window struct{ Start, End time.Time }

// applyTo sets the start and end of s to those of the window. If the window has already begun, s
// starts now.
func (w Window) applyTo(s *model.Silence, now time.Time) {
	s.StartsAt = model.Millis(max(w.Start.UnixMilli(), now.UnixMilli()))
	s.EndsAt = model.Millis(w.End.UnixMilli())
}

// RuleText describes the rule of s, for example "every tue 22:00 for 2h, Europe/Berlin". It returns
// "" if s has no rule.
func RuleText(s *model.Silence) string {
	text := s.Annotation(model.SilenceRepeat)
	switch {
	case IsUntilResolved(s):
		return "until resolved"
	case text == "":
		return ""
	case !IsRRule(text):
		text = "every " + text
	}
	return text + " for " + s.Annotation(model.SilenceLength) + ", " + cmp.Or(s.Annotation(model.SilenceZone), "UTC")
}

// NextWindows returns up to n windows after the current window of s, in the rule's time zone. It
// skips windows that have already ended. n must be at least 1. It returns an error if the rule is
// invalid.
func NextWindows(s *model.Silence, now time.Time, n int) ([]Window, error) {
	if !s.Repeats() {
		return nil, nil
	}
	return findWindows(s, n, func(w Window) bool {
		return w.Start.UnixMilli() > int64(s.StartsAt) && w.End.UnixMilli() > max(int64(s.EndsAt), now.UnixMilli())
	})
}

// errLastWindow means that no window follows the current window of a silence.
var errLastWindow = fmt.Errorf("%w: it has no further window, so expire it instead", ErrInvalid)

// Skip returns s advanced to its next window. It returns an error that wraps ErrInvalid if there is
// no next window, and another error if the rule is invalid.
func Skip(s model.Silence, now time.Time) (model.Silence, error) {
	next, err := NextWindows(&s, now, 1)
	if len(next) == 0 {
		return s, cmp.Or(err, errLastWindow)
	}
	next[0].applyTo(&s, now)
	return s, nil
}

// findWindows returns the first n windows of the silence's rule that satisfy the predicate.
func findWindows(s *model.Silence, n int, wanted func(Window) bool) ([]Window, error) {
	days, length, err := parseRule(s)
	if err != nil {
		return nil, err
	}
	var out []Window
	for start := range days.starts() {
		if w := (Window{start, start.Add(length)}); wanted(w) {
			out = append(out, w)
			if len(out) >= n {
				break
			}
		}
	}
	return out, nil
}

// parseRule returns the calendar and the window length of a repeating silence.
func parseRule(s *model.Silence) (calendar, time.Duration, error) {
	name := s.Annotation(model.SilenceZone)
	zone, err := time.LoadLocation(name)
	if err != nil || name == "Local" || name == "localtime" { // these differ between nodes
		return calendar{}, 0, fmt.Errorf("unknown time zone %.50q: give one such as Europe/Berlin", name)
	}
	parsed, err := prommodel.ParseDuration(s.Annotation(model.SilenceLength))
	length := time.Duration(parsed)
	if err != nil || length < time.Minute || length > maxWindow {
		return calendar{}, 0, fmt.Errorf("a window lasts from 1m to 1y, not %.50q", s.Annotation(model.SilenceLength))
	}
	since, err := time.Parse(time.RFC3339, s.Annotation(model.SilenceSince))
	if err != nil || since.Year() < 1970 || since.Year() > 2200 {
		return calendar{}, 0, fmt.Errorf("a rule starts at a time such as 2027-01-05T22:00:00Z, from 1970 to 2200, not %.50q",
			s.Annotation(model.SilenceSince))
	}
	text := s.Annotation(model.SilenceRepeat)
	if !IsRRule(text) {
		since = since.Add(-length) // include a window that has already started
	}
	days, err := newCalendar(text, since.In(zone))
	return days, length, err
}

// applyRule validates the rule of a requested silence, and gives a new rule its first window. If
// the stored silence has the same rule, the client's times are kept, so that the client can change
// the current window.
func applyRule(existing, requested *model.Silence, now time.Time) error {
	isLive := existing != nil && !existing.IsOver(model.Millis(now.UnixMilli()))
	if isLive && len(requested.Annotations) == 0 { // the client may not know about annotations
		for _, name := range ruleAnnotations {
			annotate(requested, name, existing.Annotation(name))
		}
	}
	switch {
	case requested.Annotation(model.SilenceUntil) != "":
		return validateUntil(requested, now)
	case requested.Annotation(model.SilenceRepeat) == "", isLive && sameRule(existing, requested) && int64(requested.EndsAt) > now.UnixMilli():
		return nil
	default:
		_, err := FirstWindows(requested, now)
		return err
	}
}

func sameRule(a, b *model.Silence) bool {
	return !slices.ContainsFunc(ruleAnnotations, func(name string) bool { return a.Annotation(name) != b.Annotation(name) })
}

// ErrNoWindow means that all windows of a requested silence are over.
var ErrNoWindow = errors.New("its rule has no window in the future")

// FirstWindows prepares a new repeating silence. If the rule lacks a start or a window length, it
// takes them from the silence's times. It then moves the silence to its first window. It returns
// that window and some of the following ones, or an error if the rule is invalid.
func FirstWindows(s *model.Silence, now time.Time) ([]Window, error) {
	completeRule(s)
	from := s.StartsAt.Time()
	if from.Before(now) {
		from = now
	}
	all, err := findWindows(s, checkedWindows, func(w Window) bool { return w.End.After(from) })
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, ErrNoWindow
	}
	for i, w := range all[1:] {
		if !w.Start.After(all[i].End) {
			return nil, fmt.Errorf("the window of %s lasts until the next begins: make them shorter, or fewer and longer",
				all[i].Start.Format("Mon Jan 2 15:04"))
		}
	}
	all[0].applyTo(s, from)
	return all, nil
}

// completeRule takes the start and the window length that the rule of s lacks from the silence's times.
func completeRule(s *model.Silence) {
	from, to := s.StartsAt.Time(), s.EndsAt.Time()
	annotate(s, model.SilenceSince, from.Format(time.RFC3339))
	annotate(s, model.SilenceLength, prommodel.Duration(to.Sub(from).Round(time.Second)).String())
}

// annotate adds an annotation to s, unless s already has it. It copies the annotations, which may
// be shared.
func annotate(s *model.Silence, name, value string) {
	i, found := slices.BinarySearchFunc(s.Annotations, name, func(p model.Pair, name string) int { return cmp.Compare(p.Name, name) })
	if !found && value != "" {
		s.Annotations = slices.Insert(slices.Clone(s.Annotations), i, model.Pair{Name: name, Value: value})
	}
}
