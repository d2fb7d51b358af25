package wording

import (
	"math"
	"strconv"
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

// Period is Duration for a computed time, which it splits into two units if that is easier to read, such as
// "4 h 5 min" for 245 minutes.
func Period(d time.Duration) string {
	for _, u := range units {
		if rest := d % u.size; d >= u.minimum && rest != 0 && u.size > time.Second {
			return strconv.FormatInt(int64(d/u.size), 10) + " " + u.name + " " + Duration(rest)
		}
	}
	return Duration(d)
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
