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
	testDone <-chan struct{}
}

func (s slowSilences) Mutes(a *alert.Alert, now time.Time) []string {
	if a.Labels.Get("team") == "db" {
		select {
		case <-time.After(time.Minute):
		case <-s.testDone:
		}
	}
	return s.Silences.Mutes(a, now)
}

func TestSlowGroupsOfOneTeamDelayNoOther(t *testing.T) {
	var slow slowSilences
	var testDone chan struct{}
	yaml := simpleConfig("10s", "5m", "4h") + tocsinSeparator + "teams: {db: {matchers: [team=db]}, web: {matchers: [team=web]}}"
	withCluster(t, 1, yaml, func(tc *testCluster) {
		defer close(testDone)
		for i := range 4 * runtime.GOMAXPROCS(0) {
			tc.fire(fmt.Sprintf("slow team=db job=db%d", i))
		}
		tc.sleepUntil(5 * sec)
		tc.fire("a team=web job=web", "b job=none")
		tc.sleepUntil(16 * sec)
		if got := tc.notifications(); len(got) != 2 {
			t.Errorf("notifications after the group wait: %v, want those of a and b", got)
		}
	}, func(o *dispatcher.Options) {
		testDone = make(chan struct{})
		slow.Silences, slow.testDone = o.Silences, testDone
		o.Silences = slow
	})
}
