package silence

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/teambition/rrule-go"

	"tocsin/dispatcher/text/walltime"
)

// calendar computes the days and the time of day at which windows start.
//
// Package rrule is given wall-clock times labeled as UTC, not a time zone. Otherwise it would leave
// daylight saving transitions to time.Date, whose result for them is unspecified.
type calendar struct {
	rule *rrule.RRule
	zone *time.Location
	// until is the latest time at which a window may start, or zero for no limit.
	until time.Time
}

// yearsAhead is added to all dates that package rrule sees. If a rule asks for a day that never
// comes, such as February 30, rrule searches up to the year 9999. The offset makes that search
// twenty times shorter. It changes nothing else, because weekdays and leap years repeat every 400
// years.
const yearsAhead = 19 * 400

// Limits of a rule.
const (
	maxRuleBytes = 200
	maxInterval  = 1000
)

// ruleParts lists the supported parts of an RFC 5545 rule.
var ruleParts = []string{"FREQ", "INTERVAL", "COUNT", "UNTIL", "BYMONTH", "BYMONTHDAY", "BYDAY", "BYSETPOS", "BYHOUR", "BYMINUTE", "WKST"}

// IsRRule reports whether text is an RFC 5545 rule, as opposed to the short form "tue 22:00".
func IsRRule(text string) bool { return strings.Contains(text, "=") }

// newCalendar parses a rule that takes effect at ruleStart, and uses the time zone of ruleStart.
func newCalendar(text string, ruleStart time.Time) (calendar, error) {
	if len(text) > maxRuleBytes {
		return calendar{}, fmt.Errorf("the rule is longer than %d bytes", maxRuleBytes)
	}
	o, err := parseWeekly(text)
	if IsRRule(text) {
		o, err = parseRRule(text, ruleStart.Location())
	}
	if err != nil {
		return calendar{}, fmt.Errorf("rule %q: %w", text, err)
	}
	c := calendar{zone: ruleStart.Location(), until: o.Until}
	o.Dtstart, o.Until = toWall(ruleStart).Truncate(time.Minute).AddDate(yearsAhead, 0, 0), time.Time{}
	if c.rule, err = rrule.NewRRule(*o); err != nil {
		return calendar{}, fmt.Errorf("rule %q: %w", text, err)
	}
	return c, nil
}

var errWeekly = errors.New(`write days and a time, such as "tue 22:00", "mon-fri 02:30", "sat,sun 06:00" or "day 03:00"`)

func parseWeekly(text string) (*rrule.ROption, error) {
	days, clock, _ := strings.Cut(strings.ToLower(strings.TrimSpace(text)), " ")
	at, err := time.Parse("15:04", strings.TrimSpace(clock))
	if err != nil {
		return nil, errWeekly
	}
	if days == "day" {
		days = "mon-sun"
	}
	week := [...]rrule.Weekday{rrule.SU, rrule.MO, rrule.TU, rrule.WE, rrule.TH, rrule.FR, rrule.SA}
	o := &rrule.ROption{Freq: rrule.WEEKLY, Byhour: []int{at.Hour()}, Byminute: []int{at.Minute()}}
	for span := range strings.SplitSeq(days, ",") {
		ends := strings.SplitN(span, "-", 2)
		first, hasFirst := walltime.ParseWeekday(ends[0])
		last, hasLast := walltime.ParseWeekday(ends[len(ends)-1])
		if !hasFirst || !hasLast {
			return nil, errWeekly
		}
		for i := range (last-first+7)%7 + 1 {
			o.Byweekday = append(o.Byweekday, week[(first+i)%7])
		}
	}
	return o, nil
}

// parseRRule parses an RFC 5545 rule. It accepts only a subset, with at most one window per day.
// Package rrule is slow or wrong for some other rules, and panics on the 53rd Monday of a month.
func parseRRule(text string, zone *time.Location) (*rrule.ROption, error) {
	text = strings.TrimPrefix(strings.ToUpper(strings.Join(strings.Fields(text), "")), "RRULE:")
	for part := range strings.SplitSeq(text, ";") {
		if name, _, _ := strings.Cut(part, "="); !slices.Contains(ruleParts, name) {
			return nil, fmt.Errorf("%q is not supported: use %s", name, strings.Join(ruleParts, ", "))
		}
	}
	o, err := rrule.StrToROptionInLocation(text, zone)
	switch {
	case err != nil:
		return nil, err
	case o.Freq > rrule.DAILY:
		return nil, errors.New("FREQ must be DAILY, WEEKLY, MONTHLY or YEARLY")
	case len(o.Byhour) > 1 || len(o.Byminute) > 1:
		return nil, errors.New("give one time of day, and add a silence for each other one")
	case o.Interval > maxInterval:
		return nil, fmt.Errorf("INTERVAL must be at most %d", maxInterval)
	case strings.Contains(text, "COUNT=") && o.Count < 1:
		return nil, errors.New("COUNT must be at least 1")
	case slices.ContainsFunc(o.Byweekday, func(d rrule.Weekday) bool { return d.N() < -5 || d.N() > 5 }):
		return nil, errors.New("the number in BYDAY must be from -5 to 5")
	}
	if len(o.Byhour) == 1 && len(o.Byminute) == 0 {
		o.Byminute = []int{0} // the default would be the minute at which the rule was created
	}
	return o, nil
}

// starts yields the start of every window, in ascending order.
func (c calendar) starts() iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		next := c.rule.Iterator()
		for wall, ok := next(); ok; wall, ok = next() {
			at := fromWall(wall.AddDate(-yearsAhead, 0, 0), c.zone)
			if !c.until.IsZero() && at.After(c.until) || !yield(at) {
				return
			}
		}
	}
}

// toWall returns the wall-clock time of t in its zone, labeled as UTC.
func toWall(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// fromWall returns the instant at which clocks in the zone show the given wall-clock time. If a
// daylight saving transition repeats or skips that time, the offset from before the transition
// applies, as in RFC 5545.
func fromWall(wall time.Time, zone *time.Location) time.Time {
	byOffsetOn := func(day int) time.Time {
		_, offset := wall.AddDate(0, 0, day).In(zone).Zone()
		return wall.Add(-time.Duration(offset) * time.Second).In(zone)
	}
	before, after := byOffsetOn(-1), byOffsetOn(1)
	if !toWall(before).Equal(wall) && toWall(after).Equal(wall) {
		return after
	}
	return before
}
