package wording

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// units lists the units of a duration, largest first. A unit is used for durations from its minimum on.
// The web UI's script has the same minimums.
var units = []struct {
	name          string
	size, minimum time.Duration
}{
	{"d", 24 * time.Hour, 48 * time.Hour},
	{"h", time.Hour, 2 * time.Hour},
	{"min", time.Minute, 90 * time.Second},
	{"s", time.Second, 0},
}

// Duration formats the absolute value of d in one unit, such as "90 min". It picks a smaller unit
// instead of rounding, so use it for configured values.
func Duration(d time.Duration) string {
	d = d.Abs()
	if d == math.MaxInt64 { // the result of time.Time.Sub and of rounding if they overflow
		return "over 292 years"
	}
	for _, u := range units {
		if d >= u.minimum && d%u.size == 0 {
			return strconv.FormatInt(int64(d/u.size), 10) + " " + u.name
		}
	}
	return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) + " s"
}

// Period is like Duration, but uses as many units as d needs, as in "4 h 5 min" or "2 d 6 h 30 min".
func Period(d time.Duration) string {
	d = d.Abs()
	if d < time.Minute || d == math.MaxInt64 {
		return Duration(d)
	}
	var parts []string
	take := func(size time.Duration, unit string) {
		if d >= size {
			parts = append(parts, strconv.FormatInt(int64(d/size), 10)+" "+unit)
			d %= size
		}
	}
	if days := units[0]; d >= days.minimum {
		take(days.size, days.name)
	}
	take(time.Hour, "h")
	take(time.Minute, "min")
	if d > 0 {
		parts = append(parts, Duration(d))
	}
	return strings.Join(parts, " ")
}

// Roughly is Duration for a measured time, such as an age, which it rounds to a whole unit.
func Roughly(d time.Duration) string {
	for _, u := range units {
		if d.Abs() >= u.minimum {
			d = d.Round(u.size)
			break
		}
	}
	return Duration(d)
}
