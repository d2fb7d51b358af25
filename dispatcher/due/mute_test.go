package due_test

import (
	"slices"
	"testing"
	"time"

	"github.com/prometheus/alertmanager/timeinterval"

	"tocsin/dispatcher/due"
	"tocsin/dispatcher/route"
)

func TestMutingIntervals(t *testing.T) {
	morning := timeinterval.TimeInterval{Times: []timeinterval.TimeRange{{StartMinute: 0, EndMinute: 12 * 60}}}
	intervals := timeinterval.NewIntervener(map[string][]timeinterval.TimeInterval{"always": {{}, {}}, "morning": {morning}})
	evening := time.Date(2027, 1, 4, 20, 0, 0, 0, time.UTC)
	type names = []string
	for _, c := range []struct {
		active, mute names
		want         due.MuteReason
		by           names
	}{
		{nil, nil, due.NotMuted, nil},
		{names{"morning", "always"}, names{"morning"}, due.NotMuted, nil},
		{names{"morning"}, names{"always"}, due.OutsideActiveInterval, names{"morning"}},
		{names{"always"}, names{"morning", "always"}, due.InMuteInterval, names{"always"}},
	} {
		got, by := due.MutingIntervals(intervals, &route.Route{ActiveTimeIntervals: c.active, MuteTimeIntervals: c.mute}, evening)
		if got != c.want || !slices.Equal(by, c.by) {
			t.Errorf("active in %v, muted in %v: got %v by %v, want %v by %v", c.active, c.mute, got, by, c.want, c.by)
		}
	}
}
