package app_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// I33: a Watchdog that is routed to a dead man's switch stops when Prometheus does, however many nodes fail
// with it. It resumes when Prometheus returns.
func TestWatchdogStopsWithItsSource(t *testing.T) {
	const repostInterval, validFor = 15 * time.Second, time.Minute
	config := strings.NewReplacer("group_interval: 30s", "group_interval: 10s", "12h", "5s").Replace(testConfig)
	for _, survivors := range []int{3, 2, 1} {
		t.Run(fmt.Sprint(survivors, " of 3 nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScenario(newTestClusterWith(t, 3, func(n *testNode) {
					if err := os.WriteFile(n.opts.Settings.ConfigFile, []byte(config), 0o600); err != nil {
						t.Fatal(err)
					}
				}))
				began := time.Now()
				runPrometheus := func(nodes []*testNode) {
					for range 3 {
						time.Sleep(repostInterval)
						for _, n := range nodes {
							s.postTo(n, "Watchdog", began, time.Now().Add(validFor))
						}
					}
				}
				pings := func() int { return len(s.receiver.notificationsFor("Watchdog", "firing")) }

				runPrometheus(s.nodes)
				if got := pings(); got < 2 {
					t.Fatalf("%d pings while Prometheus ran, want at least 2", got)
				}
				s.closeTogether(s.nodes[survivors:])
				time.Sleep(validFor + 10*time.Second) // a flush may have begun just before the timeout
				before := pings()
				time.Sleep(3 * time.Minute)
				if got := pings() - before; got > 0 {
					t.Fatalf("%d pings after the alert timed out, want none", got)
				}
				if survivors == 1 {
					s.wantNotified("Watchdog", "resolved", 0, 0)
				}

				runPrometheus(s.nodes[:survivors])
				if got := pings() - before; got < 2 {
					t.Errorf("%d pings after Prometheus returned, want at least 2", got)
				}
			})
		})
	}
}
