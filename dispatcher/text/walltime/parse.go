package walltime

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Layout is the form of a date with a time.
const Layout = "2006-01-02 15:04"

// PrintedLayout is the form in which commands print a time.
const PrintedLayout = "2006-01-02 15:04:05 MST"

// ErrSyntax is returned for a text that has none of the forms that [Next] accepts.
var ErrSyntax = errors.New("not a time")

// LateStart is how long after a time people still mean that time when they type it as a start.
const LateStart = time.Hour

// Parser is the type of [Next], [Last], [Start] and [End]. Words such as "tomorrow" and "in 2h" refer to now,
// and all else that the text leaves open to from.
type Parser func(text string, from, now time.Time) (time.Time, error)

// Next parses a time of day ("18:00", "6pm") with an optional day ("Fri", "next Friday", "tomorrow", "Jan 9",
// "2027-01-09"), or "in 2h", "2h ago", or a time in RFC 3339 format or [PrintedLayout]. The time zone is that
// of from, unless the text ends with another. A time with at most a weekday means its first occurrence after
// from. A date may be before from.
//
// It returns an error if the day is unknown, if the text has two meanings, or if a clock change skips the time.
func Next(text string, from, now time.Time) (time.Time, error) { return parse(text, from, now, 1) }

// Last is like Next, but a time without a date means its last occurrence before from.
func Last(text string, from, now time.Time) (time.Time, error) { return parse(text, from, now, -1) }

// Start is like Next, for the start of a period. It also accepts "now", and a duration from from. A time
// of day within [LateStart] before from is not tomorrow's: people who type 09:00 at 09:02 are late, not early.
func Start(text string, from, now time.Time) (time.Time, error) {
	if d, err := ParseDuration(text); d > 0 || errors.Is(err, errMonthsOrMinutes) {
		return from.Add(d), err
	}
	if strings.EqualFold(strings.TrimSpace(text), "now") {
		return now.In(from.Location()), nil
	}
	if t, err := Last(text, from.Add(time.Nanosecond), now); err == nil && from.Sub(t) < LateStart {
		return t, nil
	}
	return Next(text, from, now)
}

// End is like Next, for the end of a period. It also accepts a duration from start. It refuses the weekday of
// start with an earlier time: "Fri 22:00" to "Fri 02:00" is more likely a night than 148 hours. A whole week
// is accepted.
func End(text string, start, now time.Time) (time.Time, error) {
	if d, err := ParseDuration(text); d > 0 || errors.Is(err, errMonthsOrMinutes) {
		return start.Add(d), err
	}
	end, err := Next(text, start, now)
	r, _ := read(text, start.Location(), now) // Next has the same error
	if err != nil || !r.recurs() || len(r.day) == 0 {
		return end, err
	}
	start = start.In(end.Location())
	seventhDay := time.Date(start.Year(), start.Month(), start.Day()+7, 0, 0, 0, 0, start.Location())
	if end.Before(seventhDay) || end.Equal(start.AddDate(0, 0, 7)) {
		return end, nil
	}
	return time.Time{}, fmt.Errorf("%q is %.0f hours after %s; correct the day, or write %q if you mean that",
		text, end.Sub(start).Hours(), start.Format("Mon 15:04"), r.withDate(end))
}

// ZoneOf returns the time zone of the time of day in text. That is zone, unless the text ends with another.
func ZoneOf(text string, zone *time.Location, now time.Time) *time.Location {
	if r, err := read(text, zone, now); err == nil && r.zone != nil {
		return r.zone
	}
	return zone
}

// NeedsZone reports whether text has a time on a wall clock, unlike a duration or a time in RFC 3339 format.
func NeedsZone(text string) bool { return slices.ContainsFunc(splitWords(text), isClock) }

// SuggestDate checks a new start for a planned period. start is the result of parsing text. Without a date,
// text means its next occurrence, which can be days or weeks before the planned start. If a later occurrence
// is closer to the planned start, and start is on another day, SuggestDate returns that occurrence in [Layout]
// and start's time zone. Otherwise it returns "".
func SuggestDate(text string, start, planned time.Time) string {
	planned = planned.In(start.Location())
	period := 24 * time.Hour
	r, _ := read(text, start.Location(), start)
	if !r.recurs() {
		return ""
	}
	if len(r.day) > 0 {
		period *= 7
	}
	closest, _ := Next(text, planned.Add(-period/2), start) // close enough at a clock change
	if !closest.After(start) || start.Format(time.DateOnly) == planned.Format(time.DateOnly) {
		return ""
	}
	return r.withDate(closest)
}

// FormatInZone returns t in [Layout], with the name of its zone. The text means the same in every zone.
func FormatInZone(t time.Time) string { return t.Format(Layout) + " " + t.Location().String() }

// IsTextOf reports whether text is what FormatInZone returns for t in some zone. Parsing the text could
// give another time, because it lacks the seconds, and may occur twice on that day.
func IsTextOf(text string, t time.Time) bool {
	zone, err := LoadZone(text[strings.LastIndexByte(text, ' ')+1:])
	return err == nil && text == FormatInZone(t.In(zone))
}

// parse implements Next if direction is 1, and Last if it is -1.
func parse(text string, from, now time.Time, direction int) (time.Time, error) {
	r, err := read(text, from.Location(), now)
	if err != nil || r.zone == nil {
		return r.exact, err
	}
	from = from.In(r.zone)
	if !r.recurs() {
		date, err := r.date(from, now.In(r.zone), direction)
		if err != nil {
			return time.Time{}, err
		}
		return inZone(r.wallOn(date), r.zone)
	}
	weekday, hasWeekday := ParseWeekday(strings.Join(r.day, ""))
	for wall := r.wallOn(from); ; wall = wall.AddDate(0, 0, direction) {
		if t, err := inZone(wall, r.zone); t.Compare(from) == direction && (!hasWeekday || wall.Weekday() == weekday) {
			return t, err
		}
	}
}

// inZone returns the time at which the clocks of a zone show the date and time of wall. If a clock
// change skips or repeats that time, inZone returns a nearby time and an error.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	t := time.Date(wall.Year(), wall.Month(), wall.Day(), wall.Hour(), wall.Minute(), wall.Second(), 0, zone)
	text := wall.Format(Layout)
	if t.Format(Layout) != text {
		return t, fmt.Errorf("the clocks skip %s in %s; choose another time", text, zone)
	}
	_, before := t.Add(-24 * time.Hour).Zone()
	_, after := t.Add(24 * time.Hour).Zone()
	shift := time.Duration(before-after) * time.Second
	if shift > 0 && (t.Add(shift).Format(Layout) == text || t.Add(-shift).Format(Layout) == text) {
		return t, fmt.Errorf("%s occurs twice in %s; choose another time, or use UTC", text, zone)
	}
	return t, nil
}
