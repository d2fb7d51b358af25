package ui

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/walltime"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// maxWindows is how many windows of a repeating silence the form shows.
const maxWindows = 3

// defaultLength is selected in a new form, unless silences.max_duration is shorter.
const defaultLength = 4 * time.Hour

// silenceSchedule is the part of the silence form that says when the silence is active.
type silenceSchedule struct {
	// Start, Zone, Until and Every hold the text fields, as typed.
	Start, Zone, Until, Every string
	For                       []choice
	// Windows holds the resulting period, or the first few if the silence repeats. It is empty if a
	// field is invalid.
	Windows []silence.Window
	// Limit says how silences.max_duration has ended a silence for which the user chose no end.
	Limit string

	// zone is nil if its field is invalid or not shown.
	zone *time.Location
}

// Length returns how long the first window lasts.
func (f silenceSchedule) Length() string {
	return walltime.FormatLength(f.Windows[0].End.Sub(f.Windows[0].Start))
}

// formZone returns the browser's time zone, or else UTC. The node's zone has no name that a form
// could send to another node.
func formZone(r *http.Request) *time.Location {
	if zone := browserZone(r); zone != time.Local {
		return zone
	}
	return time.UTC
}

// readSchedule sets the times and the rule of b.draft from the form, or reports in b.Problems which
// field is invalid. home is the browser's time zone.
func (b *silenceBody) readSchedule(q url.Values, home *time.Location, now time.Time) {
	length := cmp.Or(q.Get("for"), durationText(min(defaultLength, cmp.Or(b.limits.MaxDuration, defaultLength))))
	b.Schedule = silenceSchedule{
		Start: strings.TrimSpace(q.Get("start")), Zone: cmp.Or(strings.TrimSpace(q.Get("tz")), "UTC"),
		Until: strings.TrimSpace(q.Get("until")),
		Every: walltime.With24HourClock(strings.TrimSpace(q.Get("every"))),
		For:   durationChoices(length, b.limits.MaxDuration),
	}
	f, s := &b.Schedule, &b.draft
	zone, err := walltime.LoadZone(f.Zone)
	switch {
	case errors.Is(err, walltime.ErrUnknownZone) || zone == time.Local:
		b.Problems.Zone = "Enter a time zone such as Europe/Berlin, Tokyo or UTC+2."
		return
	case err != nil:
		b.Problems.Zone = problemText(err)
		return
	}
	f.zone = zone
	now = now.In(zone)
	start, problem := b.readStart(now)
	if problem != "" {
		b.Problems.Start = problem
		return
	}

	if length == "other" {
		length = f.Until
	}
	var end time.Time
	switch _, notDuration := parseDuration(length); {
	case f.Every != "" && notDuration != nil:
		b.Problems.Until = "Enter the length of each window, such as 2h."
		return
	case q.Get("for") == model.UntilResolved:
		end = start.Add(silence.MaxUntilResolved)
		s.Annotations = append(s.Annotations, model.Pair{Name: model.SilenceUntil, Value: model.UntilResolved})
	default:
		if end, err = b.parseEnd(length, start); err != nil {
			b.Problems.Until = problemText(err)
			return
		}
	}
	start = model.MaxTime(start, now)
	if !end.After(start) {
		b.Problems.Until = "Enter an end after " + start.Format(wallLayout) + "."
		return
	}
	// An active silence keeps its start, because a new start would replace the silence.
	if isActive := b.IsEdit && s.StartsAt <= model.MillisOf(now); !isActive || start.After(now) || f.Every != "" {
		s.StartsAt = model.MillisOf(start)
	}
	s.EndsAt = model.MillisOf(end)
	if f.Every != "" {
		s.Annotations = append(s.Annotations, model.Pair{Name: model.SilenceRepeat, Value: f.Every})
	}
	// A zone that somebody has chosen is kept for the next edit.
	if f.Every != "" || zone.String() != home.String() || b.Original != nil && b.Original.Annotation(model.SilenceZone) != "" {
		s.Annotations = append(s.Annotations, model.Pair{Name: model.SilenceZone, Value: zone.String()})
	}
	slices.SortFunc(s.Annotations, func(x, y model.Pair) int { return cmp.Compare(x.Name, y.Name) })
	b.limitOpenEnd(start)
	if f.Every == "" {
		f.Windows = []silence.Window{{Start: start, End: s.EndsAt.Time().In(zone)}}
		return
	}
	windows, err := silence.FirstWindows(new(*s), now)
	if err != nil {
		b.Problems.Every = problemText(err)
	}
	f.Windows = windows[:min(len(windows), maxWindows)]
}

// readStart returns the start, or else what is wrong with its field. The start is before now only if it is the
// stored one: a planned silence may begin while its form is open, and that must not move its end.
func (b *silenceBody) readStart(now time.Time) (start time.Time, problem string) {
	f, stored := &b.Schedule, b.draft.StartsAt.Time().In(now.Location())
	switch {
	case f.Start == "" && f.Every == "" && b.wasCanceled():
		return now, "This silence was expired before it began. Enter a start, or “now”."
	case f.Start == "":
		return now, ""
	case b.IsEdit && walltime.IsTextOf(f.Start, stored):
		return stored, ""
	}
	start, err := parseMoment(f.Start, now, now, walltime.Start)
	if err != nil {
		return now, problemText(err)
	}
	if b.IsEdit && start.Equal(stored.Truncate(time.Minute)) {
		return stored, ""
	}
	if now.Sub(start) >= walltime.LateStart {
		return now, "This time has passed. Leave the field empty to start now."
	}
	if dated := walltime.SuggestDate(f.Start, start, stored); dated != "" && b.IsEdit && f.Every == "" {
		return now, "This means " + start.Format(wallLayout) + ", long before the planned start. Add the date, as in " + dated + "."
	}
	return model.MaxTime(start, now), ""
}

// parseEnd parses the end. If text is the stored end or length as the form showed it, parseEnd returns the
// stored end.
func (b *silenceBody) parseEnd(text string, start time.Time) (time.Time, error) {
	s := &b.draft
	end := s.EndsAt.Time().In(start.Location())
	if b.IsEdit && (walltime.IsTextOf(text, end) || text == lengthText(s) && model.MillisOf(start) == s.StartsAt) {
		return end, nil
	}
	t, err := parseMoment(text, start.In(b.endZone(start.Location())), b.now, walltime.End)
	return t.In(start.Location()), err
}

// endZone returns the time zone of an end that names none. If the user has named one in the start, that applies to
// both. A start that the form has filled in doesn't count, or choosing another zone would have no effect.
func (b *silenceBody) endZone(chosen *time.Location) *time.Location {
	if b.Original != nil && walltime.IsTextOf(b.Schedule.Start, b.Original.StartsAt.Time()) {
		return chosen
	}
	return walltime.ZoneOf(b.Schedule.Start, chosen, b.now)
}

// describePeriod says when s is active as of its last change, as in "for 4 h, until Sat Jan 9 2027 02:00 (UTC+01:00)".
func describePeriod(s *model.Silence, zone *time.Location) string {
	start, end := max(s.StartsAt, s.UpdatedAt).Time().In(zone), s.EndsAt.Time().In(zone)
	text := "for " + walltime.FormatLength(end.Sub(start)) + ", "
	if s.StartsAt > s.UpdatedAt {
		text += "from " + start.Format(zonedLayout) + " "
	}
	return text + "until " + end.Format(zonedLayout)
}

// describeActive is like describePeriod, but begins with "is active" or "will be active".
func describeActive(s *model.Silence, zone *time.Location) string {
	if s.StartsAt > s.UpdatedAt {
		return "will be active " + describePeriod(s, zone)
	}
	return "is active " + describePeriod(s, zone)
}

// problemText turns an error into a sentence to show beside a field.
func problemText(err error) string {
	text := strings.TrimPrefix(err.Error(), errForm.Error()+": ")
	return clip(wording.Capitalize(text) + ".")
}

// durationText returns a length as the form posts it.
func durationText(d time.Duration) string { return prommodel.Duration(d).String() }

// durationChoices returns the lengths that the form offers. longest, unless it is 0, replaces those that exceed it.
func durationChoices(selected string, longest time.Duration) []choice {
	all := []choice{
		{Value: "30m", Text: "30 min"},
		{Value: "1h", Text: "1 h"},
		{Value: "4h", Text: "4 h"},
		{Value: "1d", Text: "1 day"},
		{Value: "1w", Text: "1 week"},
	}
	lengthOf := func(c choice) time.Duration {
		d, _ := parseDuration(c.Value) // all are valid
		return d
	}
	if i := slices.IndexFunc(all, func(c choice) bool { return lengthOf(c) > longest }); i >= 0 && longest > 0 {
		// An admin's silence may be longer, and an edit must be able to keep its length.
		kept := slices.DeleteFunc(slices.Clone(all[i:]), func(c choice) bool { return c.Value != selected })
		if all = all[:i]; i == 0 || lengthOf(all[i-1]) < longest {
			all = append(all, choice{Value: durationText(longest), Text: walltime.FormatLength(longest)})
		}
		all = append(all, kept...)
	}
	all = append(all, choice{Value: model.UntilResolved, Text: "until resolved"}, choice{Value: "other", Text: "other"})
	for i := range all {
		all[i].Selected = all[i].Value == selected
	}
	return all
}
