package cli

import (
	"io"
	"testing"
	"time"

	"tocsin/dispatcher/text/walltime"
)

func TestTimesOfDay(t *testing.T) {
	at := func(day, hour int) time.Time { return time.Date(2027, 1, day, hour, 0, 0, 0, time.UTC) }
	for _, now := range []time.Time{at(9, 23), at(10, 5), at(10, 7)} {
		con := &console{stderr: io.Discard, utc: true, now: func() time.Time { return now }}
		if since, until, err := con.parseRange("18:00", "06:00"); err != nil || !since.Equal(at(9, 18)) || !until.Equal(at(10, 6)) {
			t.Errorf("at %v, the night is from %v to %v (%v), want the latest one", now, since, until, err)
		}
	}
	for now, want := range map[time.Time]time.Time{at(9, 8): at(9, 9), at(9, 9).Add(2 * time.Minute): at(9, 9), at(9, 11): at(10, 9)} {
		if got, err := walltime.Start("09:00", now, now); err != nil || !got.Equal(want) {
			t.Errorf("at %v, 09:00 is %v (%v), want %v", now, got, err, want)
		}
	}
}
