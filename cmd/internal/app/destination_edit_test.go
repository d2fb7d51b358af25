package app_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// I1: an alert ends while an edit has taken its destination away. After the edit is taken back, the next
// firing is notified. Unlike the dispatcher's tests, this uses real identities and the alerts on disk.
func TestEditIsTakenBack(t *testing.T) {
	const withoutEnds = "        send_resolved: false\n"
	otherURL := strings.Replace(testConfig, "/hook", "/standby", 1)
	empty, _, _ := strings.Cut(testConfig, "    webhook_configs")
	for name, tt := range map[string]struct{ original, edited string }{
		"url":                 {testConfig, otherURL},
		"url without ends":    {testConfig + withoutEnds, otherURL + withoutEnds},
		"removed integration": {testConfig, empty},
		"renamed receiver":    {testConfig, strings.ReplaceAll(otherURL, "team", "crew")},
		"url and grouping":    {testConfig, strings.Replace(otherURL, "[alertname]", "[job]", 1)},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, restart %v", name, restart), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newScenario(newTestClusterWith(t, 1, func(n *testNode) { writeFile(t, n.opts.Settings.ConfigFile, tt.original) }))
					n := s.nodes[0]
					reload := func(text string) {
						writeFile(t, n.opts.Settings.ConfigFile, text)
						if err := n.Reload(socketContext(t.Context())); err != nil {
							t.Fatal(err)
						}
						time.Sleep(10 * time.Second)
					}
					s.wantNotification("A")
					reload(tt.edited)
					s.resolve("A")
					time.Sleep(35 * time.Minute) // past a garbage collection of the alerts
					if restart {
						n.Close(context.Background())
						s.start(n)
						time.Sleep(time.Minute)
					}
					reload(tt.original)
					before := len(s.receiver.notificationsFor("A", "firing"))
					s.fire("A")
					time.Sleep(time.Minute)
					if got := len(s.receiver.notificationsFor("A", "firing")) - before; got != 1 {
						t.Errorf("the second firing was notified %d times, want once", got)
					}
				})
			})
		}
	}
}

// I1: the alert ends and fires again while its URL has a typo.
func TestAlertFlapsBeforeEditIsTakenBack(t *testing.T) {
	for _, pause := range []time.Duration{2 * time.Second, 2 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := newScenario(newTestCluster(t, 1))
			reload := func(text string) {
				writeFile(t, s.nodes[0].opts.Settings.ConfigFile, text)
				if err := s.nodes[0].Reload(socketContext(t.Context())); err != nil {
					t.Fatal(err)
				}
				time.Sleep(40 * time.Second)
			}
			s.wantNotification("A")
			reload(strings.Replace(testConfig, ":80/", ":81/", 1))
			s.resolve("A")
			time.Sleep(pause)
			s.fire("A")
			time.Sleep(time.Minute)
			reload(testConfig)
			if got := len(s.receiver.notificationsFor("A", "firing")); got != 2 {
				t.Errorf("pause of %v: %d firings were notified, want 2", pause, got)
			}
		})
	}
}
