package walltime

import (
	"errors"
	"slices"
	"strings"
	"time"
)

// reading holds the parts of a typed time.
type reading struct {
	// exact is set, and zone is nil, if the text means the same in every zone.
	exact time.Time
	zone  *time.Location
	// namesZone is set if the text ends with a zone.
	namesZone bool
	// day holds the words for the day, such as "next fri" or "jan 8", in lower case.
	day   []string
	clock time.Time
}

// recurs reports whether the text has no more than a weekday, and thus means a time in every week.
func (r reading) recurs() bool {
	return r.zone != nil && (len(r.day) == 0 || len(r.day) == 1 && isWeekday(r.day[0]))
}

// withDate returns the text that r would be with the date of t.
func (r reading) withDate(t time.Time) string {
	if r.namesZone {
		return FormatInZone(t)
	}
	return t.Format(Layout)
}

// wallOn returns the time of day of r on a date, labeled as UTC.
func (r reading) wallOn(date time.Time) time.Time {
	return time.Date(date.Year(), date.Month(), date.Day(), r.clock.Hour(), r.clock.Minute(), r.clock.Second(), 0, time.UTC)
}

// read splits a text into its parts. zone applies unless the text names another.
func read(text string, zone *time.Location, now time.Time) (reading, error) {
	text = strings.Join(strings.Fields(text), " ")
	if t, ok := readExact(text, zone, now); ok {
		return reading{exact: t}, nil
	}
	words := splitWords(text)
	at := slices.IndexFunc(words, isClock)
	if at < 0 {
		return reading{}, ErrSyntax
	}
	r := reading{zone: zone, day: words[:at]}
	r.clock, _ = parseClock(words[at])
	rest := words[at+1:]
	if at == 0 { // as in "10pm tomorrow"
		n := slices.IndexFunc(rest, func(word string) bool { return !isDayWord(word) })
		if n < 0 {
			n = len(rest)
		}
		r.day, rest = rest[:n], rest[n:]
	}
	name := strings.Join(rest, " ")
	r.namesZone = name != ""
	if !r.namesZone || isAbbreviationOf(name, zone, now.Year()) {
		return r, nil
	}
	var err error
	if r.zone, err = LoadZone(name); errors.Is(err, ErrUnknownZone) || name == "local" {
		return reading{}, ErrSyntax
	}
	return r, err
}

// readExact parses the forms that need no calendar: RFC 3339, [PrintedLayout], "in 2h" and "2h ago".
func readExact(text string, zone *time.Location, now time.Time) (time.Time, bool) {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, true
	}
	for _, layout := range []string{PrintedLayout, "Mon " + PrintedLayout} {
		// For an abbreviation that is neither UTC nor one of this zone, the parser makes up a zone. It
		// does not check the weekday.
		t, err := time.ParseInLocation(layout, text, zone)
		if err == nil && (t.Location() == zone || t.Location() == time.UTC) && (layout == PrintedLayout || t.Format(layout) == text) {
			return t, true
		}
	}
	if first, rest, _ := strings.Cut(text, " "); strings.EqualFold(first, "in") {
		d, err := ParseDuration(rest)
		return now.Add(d).In(zone), err == nil && d > 0
	}
	rest, isPast := strings.CutSuffix(text, " ago")
	d, err := ParseDuration(rest)
	return now.Add(-d).In(zone), isPast && err == nil && d > 0
}

// splitWords returns the words of a text that have a meaning, in lower case. A time of day is one word.
func splitWords(text string) (words []string) {
	isSeparator := func(r rune) bool { return strings.ContainsRune(" ,()", r) }
	for _, word := range strings.FieldsFunc(strings.ToLower(text), isSeparator) {
		word = strings.Replace(strings.Replace(word, "a.m.", "am", 1), "p.m.", "pm", 1)
		date, clock, hasT := strings.Cut(word, "t")
		switch {
		case word == "at" || word == "on":
		case (word == "am" || word == "pm") && len(words) > 0:
			words[len(words)-1] += word
		case hasT && len(date) == len(time.DateOnly) && isDigit(date[0]) && clock != "":
			words = append(words, date, clock)
		default:
			words = append(words, word)
		}
	}
	return words
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

// parseClock parses a time of day, such as "22:00" or "10pm".
func parseClock(word string) (time.Time, bool) {
	if word == "noon" {
		word = "12:00"
	}
	for _, layout := range []string{"15:04", time.TimeOnly, "3pm", "3:04pm"} {
		if t, err := time.Parse(layout, word); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

func isClock(word string) bool {
	_, ok := parseClock(word)
	return ok
}

// With24HourClock rewrites the time of day at the end of a schedule, so that "tue 10pm" becomes "tue 22:00".
// It returns any other text unchanged.
func With24HourClock(text string) string {
	words := splitWords(text)
	if len(words) < 2 || !strings.HasSuffix(words[len(words)-1], "m") {
		return text
	}
	clock, ok := parseClock(words[len(words)-1])
	if !ok {
		return text
	}
	return strings.Join(words[:len(words)-1], ",") + " " + clock.Format("15:04")
}
