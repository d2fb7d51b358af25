package ui

import (
	"fmt"
	"strings"
	"time"

	prommodel "github.com/prometheus/common/model"
)

const (
	// wallLayout is how a form shows and accepts a date with a time.
	wallLayout = "2006-01-02 15:04"
	// zonedLayout shows a time with its offset, because abbreviations such as IST are ambiguous.
	zonedLayout = "Mon Jan 2 2006 15:04 (UTC-07:00)"
)

// parseUntil parses a duration such as "2h" or "3d", or a time such as "09:00", "Fri 18:00" or
// "2027-01-09 18:00", in the time zone of from. A duration is added to from, and a time without a
// date means its next occurrence. A date may be before from. Errors wrap errForm.
func parseUntil(text string, from time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if d, err := parseDuration(text); err == nil && d > 0 {
		return from.Add(d), nil
	}
	if wall, err := time.Parse(wallLayout, text); err == nil {
		return inZone(wall, from.Location())
	}
	day, clock, found := strings.Cut(text, " ")
	if !found {
		day, clock = "", text
	}
	at, err := time.Parse("15:04", strings.TrimSpace(clock))
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: enter a duration such as 2h or 3d, or a time such as 18:00, Fri 18:00 or %s 18:00", errForm, from.Format(time.DateOnly))
	}
	for i := range 8 {
		wall := time.Date(from.Year(), from.Month(), from.Day()+i, at.Hour(), at.Minute(), 0, 0, time.UTC)
		t, err := inZone(wall, from.Location())
		if t.After(from) && (day == "" || len(day) >= 2 && strings.HasPrefix(strings.ToLower(wall.Weekday().String()), strings.ToLower(day))) {
			return t, err
		}
	}
	return time.Time{}, fmt.Errorf("%w: %q is not a day of the week, or a date such as %s", errForm, day, from.Format(time.DateOnly))
}

// inZone returns the time at which the clocks of a zone show the date and time of wall. If a clock
// change skips or repeats that time, inZone returns a nearby time and an error that wraps errForm.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	t := time.Date(wall.Year(), wall.Month(), wall.Day(), wall.Hour(), wall.Minute(), 0, 0, zone)
	text := wall.Format(wallLayout)
	if t.Format(wallLayout) != text {
		return t, fmt.Errorf("%w: the clocks skip %s in %s; choose another time", errForm, text, zone)
	}
	_, before := t.Add(-24 * time.Hour).Zone()
	_, after := t.Add(24 * time.Hour).Zone()
	if shift := time.Duration(before-after) * time.Second; shift > 0 && (t.Add(shift).Format(wallLayout) == text || t.Add(-shift).Format(wallLayout) == text) {
		return t, fmt.Errorf("%w: %s occurs twice in %s; choose another time, or use UTC", errForm, text, zone)
	}
	return t, nil
}

// parseDuration parses a duration in the configuration's syntax, such as 1h30m or 2d.
func parseDuration(text string) (time.Duration, error) {
	d, err := prommodel.ParseDuration(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errForm, err)
	}
	return time.Duration(d), nil
}
