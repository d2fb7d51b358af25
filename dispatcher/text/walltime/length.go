package walltime

import (
	"math"
	"time"

	"tocsin/dispatcher/text/wording"
)

// FormatLength returns the length of a period to the minute, as in "4 h" or "2 d 6 h 30 min". It does not
// round to one unit, because people check the result against what they have typed.
func FormatLength(d time.Duration) string {
	d = max(0, d.Round(time.Second))
	if d >= time.Minute && d < math.MaxInt64 { // the maximum stands for an overflow
		d = d.Round(time.Minute)
	}
	return wording.Period(d)
}
