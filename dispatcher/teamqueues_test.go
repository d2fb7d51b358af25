package dispatcher_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
)

// slowSilences takes a minute for each alert of the team db.
type slowSilences struct {
	dispatcher.Silences
	over <-chan struct{}
}

func (s slowSilences) Mutes(a *alert.Alert, now time.Time) []string {
	if a.Labels.Get("team") == "db" {
		select {
		case <-time.After(time.Minute):
		case <-s.over:
		}
	}
	return s.Silences.Mutes(a, now)
}

func TestSlowGroupsOfOneTeamDelayNoOther(t *testing.T) {
	var slow slowSilences
	var over chan struct{}
	yaml := simple("10s", "5m", "4h") + secondFile + "teams: {db: {matchers: [team=db]}, web: {matchers: [team=web]}}"
	withRig(t, 1, yaml, func(r *rig) {
		defer close(over)
		for i := range 4 * runtime.GOMAXPROCS(0) {
			r.fire(fmt.Sprintf("slow team=db job=db%d", i))
		}
		r.until(5 * sec)
		r.fire("a team=web job=web", "b job=none")
		r.until(16 * sec)
		if got := r.notifications(); len(got) != 2 {
			t.Errorf("notifications after the group wait: %v", got)
		}
	}, func(o *dispatcher.Options) {
		over = make(chan struct{})
		slow.Silences, slow.over = o.Silences, over
		o.Silences = slow
	})
}
