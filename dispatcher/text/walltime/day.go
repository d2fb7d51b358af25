package walltime

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// recentDays is how far a date without a year may lie in the unexpected direction. Whoever types
// yesterday's date as a start has made a mistake, and does not mean next year.
const recentDays = 31

// date returns the day of a reading that does not recur. from and now are in the reading's zone.
func (r reading) date(from, now time.Time, direction int) (time.Time, error) {
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)
	if i := slices.Index([]string{"yesterday", "today", "tomorrow"}, r.day[0]); i >= 0 && len(r.day) == 1 {
		return today.AddDate(0, 0, i-1), nil
	}
	if weekday, ok := ParseWeekday(r.day[len(r.day)-1]); ok && len(r.day) == 2 {
		ahead := int(weekday-today.Weekday()+7) % 7
		switch {
		case r.day[0] == "next" && direction < 0:
			return time.Time{}, ErrSyntax
		case r.day[0] == "next":
			return r.nextWeekday(today, ahead, from)
		case r.day[0] == "this" && direction > 0:
			return today.AddDate(0, 0, ahead), nil
		}
	}
	words := r.day
	weekday, hasWeekday := ParseWeekday(words[0])
	if hasWeekday {
		words = words[1:]
	}
	date, err := parseDate(words, from, direction)
	if err == nil && hasWeekday && date.Weekday() != weekday {
		err = fmt.Errorf("%s is a %s, not a %s; correct one of them", date.Format(time.DateOnly), date.Weekday(), weekday)
	}
	return date, err
}

// nextWeekday returns the day that "next Friday" means, if a Friday is the given number of days ahead. If that
// Friday is in this week, which ends on Sunday, some people mean it, and others the one after it.
func (r reading) nextWeekday(today time.Time, ahead int, from time.Time) (time.Time, error) {
	first, second := today.AddDate(0, 0, ahead), today.AddDate(0, 0, ahead+7)
	_, thisWeek := today.ISOWeek()
	if _, week := first.ISOWeek(); week != thisWeek {
		return first, nil
	}
	if t, _ := inZone(r.wallOn(first), r.zone); ahead == 0 || !t.After(from) { // an error leaves a nearby time
		return second, nil
	}
	return time.Time{}, fmt.Errorf(`"next %s" can mean %s or %s; write the date`,
		first.Weekday(), first.Format("Jan 2"), second.Format("Jan 2"))
}

// parseDate parses "2027-01-08", "jan 8" or "8th january 2027". Without a year, it searches from from.
func parseDate(words []string, from time.Time, direction int) (time.Time, error) {
	words = slices.Clone(words)
	for i, word := range words {
		words[i] = strings.TrimSuffix(word, ".")
		if isDigit(word[0]) {
			words[i] = strings.TrimRight(words[i], "stndrh")
		} else if words[i] == "sept" {
			words[i] = "sep"
		}
	}
	text := strings.Join(words, " ")
	if date, ok := parseFullDate(text); ok {
		return date, nil
	}
	limit := from.AddDate(0, 0, -direction*recentDays)
	for _, year := range []int{limit.Year(), limit.Year() + direction} {
		if date, ok := parseFullDate(fmt.Sprint(text, " ", year)); ok && date.Compare(limit) == direction {
			return date, nil
		}
	}
	if parts := strings.FieldsFunc(text, func(r rune) bool { return r == '/' || r == '.' }); len(parts) > 1 {
		monthFirst, err1 := time.Parse("1 2", parts[0]+" "+parts[1])
		dayFirst, err2 := time.Parse("2 1", parts[0]+" "+parts[1])
		if err1 == nil && err2 == nil && !monthFirst.Equal(dayFirst) {
			return time.Time{}, fmt.Errorf("%q can mean %s or %s; write one of those", text, monthFirst.Format("Jan 2"), dayFirst.Format("Jan 2"))
		}
	}
	return time.Time{}, fmt.Errorf("%.50q is not a day of the week, or a date such as %s", text, from.Format(time.DateOnly))
}

func parseFullDate(text string) (time.Time, bool) {
	for _, layout := range []string{"2006-1-2", "2006/1/2", "Jan 2 2006", "January 2 2006", "2 Jan 2006", "2 January 2006"} {
		if date, err := time.Parse(layout, text); err == nil {
			return date, true
		}
	}
	return time.Time{}, false
}

// ParseWeekday returns the day that begins with the two or more letters of word.
func ParseWeekday(word string) (time.Weekday, bool) {
	for day := range time.Saturday + 1 {
		if len(word) >= 2 && strings.HasPrefix(strings.ToLower(day.String()), word) {
			return day, true
		}
	}
	return 0, false
}

func isWeekday(word string) bool {
	_, ok := ParseWeekday(word)
	return ok
}

// isDayWord reports whether a word belongs to a day, and not to the name of a zone.
func isDayWord(word string) bool {
	_, isMonth := parseFullDate(word + " 1 2000")
	return isMonth || isDigit(word[0]) || isWeekday(word) || slices.Contains([]string{"yesterday", "today", "tomorrow", "this", "next"}, word)
}
