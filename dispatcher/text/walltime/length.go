package walltime

import (
	"strconv"
	"strings"
	"time"
)

// FormatLength returns the length of a period to the minute, as in "4 h" or "2 d 6 h 30 min". It does not
// round to one unit, because people check the result against what they have typed.
func FormatLength(d time.Duration) string {
	const day = 24 * time.Hour
	if d = max(0, d.Round(time.Second)); d < time.Minute {
		return strconv.Itoa(int(d.Seconds())) + " s"
	}
	d = d.Round(time.Minute)
	var parts []string
	take := func(size time.Duration, unit string) {
		if d >= size {
			parts = append(parts, strconv.Itoa(int(d/size))+" "+unit)
			d %= size
		}
	}
	if d >= 2*day {
		take(day, "d")
	}
	take(time.Hour, "h")
	take(time.Minute, "min")
	return strings.Join(parts, " ")
}
