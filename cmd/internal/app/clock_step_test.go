package app_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// clockFault is a step of so many clocks that the nodes cannot outvote it.
type clockFault struct {
	name string
	step time.Duration
	// atBoot restarts the nodes with the wrong clock. withSource steps the clock of Prometheus too.
	atBoot, withSource bool
}

// Once the clocks are right again, the receiver has the state of every alert within one repost and one
// group_interval (I16).
func TestMostClocksStep(t *testing.T) {
	t.Parallel()
	for _, size := range []struct{ wrong, nodes int }{{1, 1}, {2, 3}, {3, 3}} {
		for _, fault := range []clockFault{
			{name: "ahead", step: 2 * time.Hour},
			{name: "behind", step: -2 * time.Hour},
			{name: "years ahead at boot", step: 5 * 365 * 24 * time.Hour, atBoot: true},
			{name: "ahead with Prometheus", step: 10 * time.Minute, withSource: true},
		} {
			t.Run(fmt.Sprintf("%d of %d %s", size.wrong, size.nodes, fault.name), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					newSkewedCluster(t, make([]time.Duration, size.nodes)...).checkRecovery(fault, size.wrong)
				})
			})
		}
	}
}

// checkRecovery gives the fault to the first nodes while alerts begin and end, and then corrects it.
func (tc *skewedCluster) checkRecovery(fault clockFault, wrongNodes int) {
	const repostAndInterval = 45 * time.Second
	// Rare is valid for an hour, and is not reposted while the clocks are wrong.
	tc.starts["Rare"] = time.Now()
	tc.postAlert("Rare", time.Now().Add(time.Hour))
	tc.simulatePrometheus(15*time.Second, "Steady", "Flaps", "Ends")

	if fault.atBoot {
		tc.restart(tc.nodes[:wrongNodes], fault.step)
	}
	for _, n := range tc.nodes[:wrongNodes] {
		tc.setSkew(n, fault.step)
	}
	if fault.withSource {
		tc.sourceSkew = fault.step
	}
	tc.resolve("Flaps")
	tc.simulatePrometheus(time.Minute, "Steady", "Ends", "During")

	for _, n := range tc.nodes {
		tc.setSkew(n, 0)
	}
	tc.sourceSkew = 0
	tc.resolve("Ends")
	delete(tc.starts, "Flaps")
	delete(tc.ends, "Flaps")
	firing := []string{"Steady", "Flaps", "During", "After"}
	tc.simulatePrometheus(repostAndInterval, firing...)
	tc.wantLastStatus("firing", append(firing, "Rare")...)
	tc.wantLastStatus("resolved", "Ends")

	// The times from the wrong clocks are on disk by now.
	tc.restart(tc.nodes, 0)
	tc.resolve("Steady")
	delete(tc.starts, "Ends")
	delete(tc.ends, "Ends")
	tc.simulatePrometheus(repostAndInterval, "Ends", "During")
	tc.wantLastStatus("firing", "Ends", "During")
	tc.wantLastStatus("resolved", "Steady")
}

// An alert with a distant end is dropped by a clock that is further ahead. Its next post is identical.
func TestRareRepostAfterClockStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newSkewedCluster(t, 0)
		tc.starts["Rare"] = time.Now()
		end := time.Now().Add(time.Hour)
		tc.postAlert("Rare", end)
		time.Sleep(10 * time.Second)
		tc.setSkew(tc.nodes[0], 2*time.Hour)
		time.Sleep(6 * time.Minute)
		tc.wantLastStatus("resolved", "Rare")
		tc.setSkew(tc.nodes[0], 0)
		time.Sleep(15 * time.Second)
		tc.postAlert("Rare", end)
		time.Sleep(30 * time.Second)
		tc.wantLastStatus("firing", "Rare")
	})
}

// A restart keeps alerts for one refresh window. That must not become hours if the clock was ahead.
func TestRestoredAlertStopsInhibitingAfterClockStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newSkewedCluster(t, 0)
		n := tc.nodes[0]
		const rule = "inhibit_rules: [{source_matchers: [alertname=Outage], target_matchers: [alertname=Disk]}]\n"
		if err := os.WriteFile(n.opts.Settings.ConfigFile, []byte(testConfig+rule), 0o600); err != nil {
			t.Fatal(err)
		}
		n.mustDo(t, http.MethodPost, "/-/reload", "")
		tc.simulatePrometheus(15*time.Second, "Outage")
		tc.restart(tc.nodes, 2*time.Hour)
		time.Sleep(10 * time.Second)
		tc.setSkew(n, 0)
		tc.simulatePrometheus(105*time.Second, "Disk") // a repost, the refresh window and a group_interval
		tc.wantLastStatus("firing", "Disk")
		tc.wantLastStatus("resolved", "Outage")
	})
}

func TestWhyNamesTheClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newSkewedCluster(t, 0, 0, 0)
		tc.simulatePrometheus(15*time.Second, "Known", "Resolved")
		tc.resolve("Resolved")
		tc.starts["OnlyResolved"] = time.Now().Add(-time.Hour)
		tc.starts["Known"] = time.Now().Add(-time.Hour)
		oldEnd := time.Now().Add(-5 * time.Minute)
		tc.sourceSkew = -10 * time.Minute
		for range 8 {
			// Two servers repost an end that the nodes have missed.
			tc.postAlert("OnlyResolved", oldEnd)
			tc.postAlert("OnlyResolved", oldEnd.Add(7*time.Second))
			tc.simulatePrometheus(15*time.Second, "Known", "New")
		}
		for name, want := range map[string]bool{"New": true, "Known": true, "Resolved": false, "OnlyResolved": false} {
			for _, n := range tc.nodes {
				answer := n.mustDo(t, http.MethodGet, "/api/tocsin/v1/why?filter=alertname%3D"+name, "")
				if got := strings.Contains(answer, "clock"); got != want {
					t.Errorf("why %s on %s names the clocks: %v, want %v\n%s", name, n.ip, got, want, answer)
				}
				if strings.Contains(answer, "No node has received") {
					t.Errorf("why %s on %s denies that the alert arrived:\n%s", name, n.ip, answer)
				}
			}
		}
	})
}

// restart stops all of the nodes, and then starts them with clocks that are ahead by skew.
func (tc *skewedCluster) restart(nodes []*testNode, skew time.Duration) {
	tc.t.Helper()
	for _, n := range nodes {
		if err := n.Close(context.Background()); err != nil {
			tc.t.Fatal(err)
		}
	}
	for _, n := range nodes {
		tc.setSkew(n, skew)
		tc.start(n)
	}
	for _, n := range nodes {
		waitFor(tc.t, time.Minute, n.ip+" is ready", func() bool { return isClosed(n.Ready()) })
	}
}

// wantLastStatus checks the latest notification of each alert.
func (tc *skewedCluster) wantLastStatus(want string, names ...string) {
	tc.t.Helper()
	for _, name := range names {
		got := "never notified"
		for _, m := range slices.Backward(tc.receiver.notifications()) {
			if m.Alerts[0].Labels["alertname"] == name {
				got = m.Status
				break
			}
		}
		if got != want {
			tc.t.Errorf("for the receiver, %s is %s, want %s", name, got, want)
		}
	}
}
