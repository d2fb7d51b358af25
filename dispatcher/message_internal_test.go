package dispatcher

import (
	"testing"
	"time"

	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

func TestIsAfterPause(t *testing.T) {
	const year = 365 * 24 * time.Hour
	last := time.Date(2027, 1, 14, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name                 string
		group, repeat, limit time.Duration
	}{
		{"default intervals", 5 * time.Minute, 4 * time.Hour, 8*time.Hour + 5*time.Minute},
		{"repeat_interval below group_interval", 10 * time.Minute, time.Minute, 12 * time.Minute},
		{"repeat_interval of a year", 5 * time.Minute, year, 120*time.Hour + 5*time.Minute},
		{"repeat_interval that overflows when doubled", 5 * time.Minute, 200 * year, 120*time.Hour + 5*time.Minute},
	} {
		rt := &route.Route{}
		rt.GroupInterval, rt.RepeatInterval = c.group, c.repeat
		for pause, want := range map[time.Duration]bool{c.limit: false, c.limit + time.Millisecond: true} {
			v := &view{group: &group{route: rt}, now: last.Add(pause)}
			if got := v.isAfterPause(&model.Entry{Stamp: model.MillisOf(last)}); got != want {
				t.Errorf("%s: isAfterPause() = %t after %v, want %t", c.name, got, pause, want)
			}
		}
	}
}
