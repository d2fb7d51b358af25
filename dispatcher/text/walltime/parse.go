package walltime

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Layout is the form of a date with a time.
const Layout = "2006-01-02 15:04"

// PrintedLayout is the form in which commands print a time.
const PrintedLayout = "2006-01-02 15:04:05 MST"

// ErrSyntax is returned for a text that has none of the forms that [Next] accepts.
var ErrSyntax = errors.New("not a time")

// dateLayouts lists the accepted forms of a date with a time.
var dateLayouts = []string{Layout, time.DateTime, "2006-01-02T15:04", "2006-01-02T15:04:05"}

// LateStart is how long after a time people still mean that time when they type it as a start.
const LateStart = time.Hour

// Next parses "18:00", "Fri 18:00", "next Friday 18:00" or "2027-01-09 18:00", or a time in RFC 3339 format
// or [PrintedLayout]. The time zone is that of from, unless the text ends with the name of another. A time
// without a date means its first occurrence after from; "next" excludes the day of from. A date may be
// before from.
//
// It returns an error if the day is unknown, or if a clock change skips or repeats the time.
func Next(text string, from time.Time) (time.Time, error) { return parse(text, from, 1) }

// Last is like Next, but a time without a date means its last occurrence before from.
func Last(text string, from time.Time) (time.Time, error) { return parse(text, from, -1) }

// Start is like Next, for the start of a period. It also accepts "now", and a duration from now. A time
// of day within [LateStart] before now is not tomorrow's: people who type 09:00 at 09:02 are late, not early.
func Start(text string, now time.Time) (time.Time, error) {
	if d, err := ParseDuration(text); err == nil && d > 0 {
		return now.Add(d), nil
	}
	if strings.EqualFold(strings.TrimSpace(text), "now") {
		return now, nil
	}
	if t, err := Last(text, now.Add(time.Nanosecond)); err == nil && now.Sub(t) < LateStart {
		return t, nil
	}
	return Next(text, now)
}

// End is like Next, for the end of a period. It also accepts a duration from start. It refuses the weekday of
// start with an earlier time: "Fri 22:00" to "Fri 02:00" is more likely a night than 148 hours. A whole week
// is accepted.
func End(text string, start time.Time) (time.Time, error) {
	if d, err := ParseDuration(text); err == nil && d > 0 {
		return start.Add(d), nil
	}
	end, err := Next(text, start)
	r, _ := read(text, start.Location()) // Next has the same error
	if err != nil || r.day == "" || r.isNext {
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

// NeedsZone reports whether text is a time whose meaning depends on a time zone.
func NeedsZone(text string) bool {
	_, offsetErr := time.Parse(time.RFC3339, text)
	_, err := Next(text, time.Time{})
	return offsetErr != nil && err == nil
}

// SuggestDate checks a new start for a planned period. start is the result of parsing text. Without a date,
// text means its next occurrence, which can be days or weeks before the planned start. If a later occurrence
// is closer to the planned start, and start is on another day, SuggestDate returns that occurrence in [Layout]
// and start's time zone. Otherwise it returns "".
func SuggestDate(text string, start, planned time.Time) string {
	planned = planned.In(start.Location())
	period := 24 * time.Hour
	r, _ := read(text, start.Location())
	if r.isNext || r.zone == nil {
		return ""
	}
	if r.day != "" {
		period *= 7
	}
	closest, _ := Next(text, planned.Add(-period/2)) // close enough at a clock change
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

// reading holds the parts of a typed time.
type reading struct {
	// exact is set if the text has a date. Otherwise the other fields describe it.
	exact time.Time
	zone  *time.Location
	// namesZone is set if the text ends with the zone's name, and isNext if it begins with "next".
	namesZone, isNext bool
	day               string
	clock             time.Time
}

// withDate returns the text that r would be with the date of t.
func (r reading) withDate(t time.Time) string {
	if r.namesZone {
		return FormatInZone(t)
	}
	return t.Format(Layout)
}

// read splits a text into its parts. zone applies unless the text names another.
func read(text string, zone *time.Location) (reading, error) {
	words := strings.Fields(text)
	text = strings.Join(words, " ")
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return reading{exact: t}, nil
	}
	// For an abbreviation that is neither UTC nor one of this zone, the parser makes up a zone.
	if t, err := time.ParseInLocation(PrintedLayout, text, zone); err == nil && (t.Location() == zone || t.Location() == time.UTC) {
		return reading{exact: t}, nil
	}
	r := reading{zone: zone}
	if last := len(words) - 1; last > 0 && !strings.Contains(words[last], ":") {
		named, err := LoadZone(words[last])
		if errors.Is(err, ErrUnknownZone) || named == time.Local {
			return reading{}, ErrSyntax
		} else if err != nil {
			return reading{}, err
		}
		r.zone, r.namesZone, words = named, true, words[:last]
	}
	for _, layout := range dateLayouts {
		if wall, err := time.Parse(layout, strings.Join(words, " ")); err == nil {
			t, err := inZone(wall, r.zone)
			return reading{exact: t}, err
		}
	}
	if len(words) == 3 && strings.EqualFold(words[0], "next") {
		r.isNext, words = true, words[1:]
	}
	if len(words) == 2 {
		r.day, words = words[0], words[1:]
	}
	var err error
	if r.clock, err = time.Parse("15:04", strings.Join(words, " ")); err != nil {
		return reading{}, ErrSyntax
	}
	return r, nil
}

// parse implements Next if direction is 1, and Last if it is -1.
func parse(text string, from time.Time, direction int) (time.Time, error) {
	r, err := read(text, from.Location())
	if err != nil || r.zone == nil {
		return r.exact, err
	}
	if r.isNext && direction < 0 {
		return time.Time{}, ErrSyntax
	}
	from = from.In(r.zone)
	for i := range 8 {
		wall := time.Date(from.Year(), from.Month(), from.Day()+i*direction, r.clock.Hour(), r.clock.Minute(), 0, 0, time.UTC)
		t, err := inZone(wall, r.zone)
		if t.Compare(from) == direction && (r.day == "" || namesWeekday(r.day, wall.Weekday())) && (i > 0 || !r.isNext) {
			return t, err
		}
	}
	return time.Time{}, fmt.Errorf("%q is not a day of the week, or a date such as %s", r.day, from.Format(time.DateOnly))
}

// namesWeekday reports whether text has the first two or more letters of day, in any case.
func namesWeekday(text string, day time.Weekday) bool {
	return len(text) >= 2 && strings.HasPrefix(strings.ToLower(day.String()), strings.ToLower(text))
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
