package app_test

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const (
	reportPath = "/api/tocsin/v1/report"
	planPath   = "/api/tocsin/v1/config/plan"
)

// setDown fires the alert Down for each of the firing values of a label, and resolves it for the other previous ones.
func (tc *testCluster) setDown(label string, previous, firing []string) {
	for _, v := range slices.Concat(previous, firing) {
		ends := time.Now().Add(-time.Millisecond)
		if slices.Contains(firing, v) {
			ends = ends.Add(time.Hour)
		}
		labels := map[string]string{"alertname": "Down", "severity": "critical", "instance": "db1", label: v}
		tc.post(string(toJSON(tc.t, labels)), ends)
	}
}

func TestEachPlaceThatPagedIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		label string
		// steps holds what fires for a minute each.
		steps       []string
		open, ended string
	}{
		"one host after another": {"instance", []string{"web-1", "db-7"}, `["db-7","earlier web-1"]`, `["web-1","also db-7"]`},
		"a pod after the peak":   {"pod", []string{"pod-a pod-b", "pod-c"}, `["pod-c","earlier pod-a, pod-b"]`, `["pod-a, pod-b","also pod-c"]`},
		"a host before the peak": {"instance", []string{"web-1", "a b c"}, `["3 hosts (a, b, …)","earlier web-1"]`, `["3 hosts (a, b, …)","also web-1"]`},
		"a host after a storm":   {"instance", []string{"a b c", "db-7"}, `["db-7","earlier a, b, c"]`, `["3 hosts (a, b, …)","also db-7"]`},
		"a group that grows":     {"instance", []string{"z", "y z", "a b y z"}, `["4 hosts (a, b, …)"]`, `["4 hosts (a, b, …)"]`},
		"another mount point":    {"mountpoint", []string{"/var", "/home"}, `["db1","/home","earlier /var"]`, `["db1","/var","also /home"]`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc := newTestCluster(t, 1)
				var previous []string
				for _, step := range c.steps {
					tc.setDown(c.label, previous, strings.Fields(step))
					previous = strings.Fields(step)
					time.Sleep(time.Minute)
				}
				tc.nodes[0].expectText(t, reportPath, `"where":`+c.open)
				tc.setDown(c.label, previous, nil)
				time.Sleep(time.Minute)
				tc.nodes[0].expectText(t, reportPath, `"where":`+c.ended)
				tc.reopen(tc.nodes[0])
				time.Sleep(20 * time.Minute)
				tc.nodes[0].expectText(t, reportPath, `"where":`+c.ended)
			})
		})
	}
}

func TestReportNamesWhoHasTheAlertNow(t *testing.T) {
	for groups, want := range map[int]string{1: `"outcome":"day is on it since`, 3: `"outcome":"night acknowledged all; now with day"`} {
		synctest.Test(t, func(t *testing.T) {
			tc := newTestClusterWith(t, 1, func(n *testNode) {
				os.WriteFile(n.opts.Settings.ConfigFile, []byte(strings.Replace(testConfig, "[alertname]", "[instance]", 1)), 0o600)
			})
			n := tc.nodes[0]
			tc.setDown("instance", nil, []string{"a", "b", "c"}[:groups])
			for _, ack := range []string{`"by":"night","comment":"rolling back"`, `"by":"day","comment":"Taking over"`} {
				time.Sleep(time.Minute)
				if w := n.do(http.MethodPost, "/api/tocsin/v1/acks", `{"matchers":["alertname=Down"],`+ack+`}`); w.Code != http.StatusCreated {
					t.Fatalf("acknowledging = %d %s, want 201", w.Code, w.Body)
				}
			}
			n.expectText(t, reportPath, want)
			if groups == 1 {
				n.expectText(t, reportPath, "first acknowledged by night after 58 s", `"comment":"Taking over"`)
			}
			n.expectText(t, "/history?q=taking+over", "Still firing")
			n.expectText(t, "/history?q=rolling+forward", "No alerts match")
		})
	}
}

func TestPageOfAlertmanagerIsNotDenied(t *testing.T) {
	for name, c := range map[string]struct {
		sendResolved, isSilenced bool
		age                      time.Duration
	}{
		"with a resolved notification":      {sendResolved: true, age: time.Hour},
		"without one":                       {age: time.Hour},
		"silenced since":                    {isSilenced: true, age: time.Hour},
		"started during the rolling update": {sendResolved: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc := newTestClusterWith(t, 1, func(n *testNode) {
					os.WriteFile(n.opts.Settings.ConfigFile, fmt.Appendf(nil, "%s        send_resolved: %t\n", testConfig, c.sendResolved), 0o600)
					writeAlertmanagerData(t, n.opts.Settings.DataDir, map[bool]string{true: "Down", false: "Other"}[c.isSilenced], "Down")
				})
				time.Sleep(time.Second)
				n, began := tc.nodes[0], time.Now().Add(-c.age)
				tc.postTo(n, "Down", began, time.Now().Add(time.Hour))
				time.Sleep(time.Minute)
				n.expectText(t, reportPath, "No notification on record")
				tc.postTo(n, "Down", began, time.Now())
				time.Sleep(time.Minute)
				n.expectText(t, whyDownPath, "no notification of it is on record", "!o one was notified")
				tc.reopen(n)
				n.expectText(t, whyDownPath, "!o one was notified")
			})
		})
	}
}

// The last node has its failures only in memory, and a restarted node doesn't know when the quorum was lost.
func TestRestartWithoutAQuorumIsAccountedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		n := tc.nodes[0]
		tc.isolate()
		tc.receiver.RespondWith(http.StatusServiceUnavailable)
		tc.postTo(n, "Down", time.Now(), time.Now().Add(time.Hour))
		time.Sleep(90 * time.Second)
		n.expectText(t, reportPath, "Failed attempts of that time may be missing.")
		tc.receiver.RespondWith(0)
		time.Sleep(time.Minute)
		tc.closeTogether(tc.nodes)
		tc.net.Heal()
		for _, n := range tc.nodes {
			tc.start(n)
		}
		time.Sleep(time.Minute)
		const note = "Failed attempts before it: at least "
		for _, n := range tc.nodes {
			n.expectText(t, whyDownPath, note)
			n.expectText(t, "/notifications", note)
			n.expectText(t, reportPath, "sent without a quorum, so failed attempts may be missing", "No quorum for at least ", "perhaps from a minute earlier")
		}
	})
}

func TestCorrectedURLSaysWhatItDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const inPlan, inView = "would be dropped, because a destination of team changes: 1", "the alerts that have ended are not sent"
		s := newScenario(newTestCluster(t, 1))
		n, corrected := s.nodes[0], fmt.Sprintf(`{"yaml":%q}`, strings.Replace(testConfig, "/hook", "/right", 1))
		expectPlan := func(when, proposal string, want bool) {
			t.Helper()
			if got := n.mustDo(t, http.MethodPost, planPath, proposal); strings.Contains(got, inPlan) != want {
				t.Errorf("%s: the plan warns: %t, want %t:\n%s", when, !want, want, got)
			}
		}
		s.receiver.RespondWith(http.StatusServiceUnavailable)
		s.fire("Down")
		time.Sleep(time.Minute)
		expectPlan("while the alert fires", corrected, false)
		n.expectText(t, "/notifications", "Not delivered</h2>", "!"+inView)
		s.resolve("Down")
		time.Sleep(time.Minute)
		expectPlan("after its end", corrected, true)
		expectPlan("with the same URL", fmt.Sprintf(`{"yaml":%q}`, testConfig+"  - name: other\n"), false)
		n.expectText(t, "/notifications", inView)

		n.mustDo(t, http.MethodPost, "/api/tocsin/v1/config", corrected)
		s.receiver.RespondWith(0)
		attempts := len(s.receiver.Arrivals())
		time.Sleep(5 * time.Minute)
		if got := len(s.receiver.Arrivals()) - attempts; got != 0 {
			t.Errorf("got %d requests after the change, but the plan has promised none", got)
		}
		n.expectText(t, "/notifications", "a destination of team was changed while it was failing", "!All are delivered")
	})
}

func TestPlanMentionsANewFallback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const warning = "the fallback chat may be notified at once: 1"
		s := newScenario(newTestCluster(t, 1))
		n := s.nodes[0]
		proposal := func(after string) string {
			return fmt.Sprintf(`{"yaml":%q,"tocsin":"receivers: {team: {fallback: {after: %s, to: chat}}}"}`,
				testConfig+"  - {name: chat, webhook_configs: [{url: 'http://10.0.0.100:80/chat'}]}\n", after)
		}
		expectPlan := func(when, after string, want bool) {
			t.Helper()
			if got := n.mustDo(t, http.MethodPost, planPath, proposal(after)); strings.Contains(got, warning) != want {
				t.Errorf("%s: the plan warns: %t, want %t:\n%s", when, !want, want, got)
			}
		}
		s.fire("Delivered")
		time.Sleep(time.Minute)
		expectPlan("without failures", "5s", false)
		s.receiver.RespondWith(http.StatusServiceUnavailable)
		s.fire("Down")
		time.Sleep(time.Minute)
		expectPlan("with a failure", "5s", true)
		n.mustDo(t, http.MethodPost, "/api/tocsin/v1/config", proposal("10m"))
		time.Sleep(time.Minute)
		expectPlan("with a longer delay", "20m", false)
		expectPlan("with a shorter delay", "5s", true)
	})
}

// The leader has the write in its log, but cannot commit it until the others return.
func TestWriteOnALeaderThatLosesItsQuorum(t *testing.T) {
	for name, write := range map[string]func(*testCluster, *testNode) (path, id string){
		"silence": func(tc *testCluster, n *testNode) (string, string) {
			return "/api/v2/silences", tc.silenceFor(n, "Down", time.Hour)
		},
		"acknowledgement": func(tc *testCluster, n *testNode) (string, string) { return "/api/tocsin/v1/acks", tc.ack(n, "Down") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScenario(newTestCluster(t, 3))
				s.fire("Down")
				time.Sleep(10 * time.Second)
				leader, _ := s.leader()
				s.isolate()
				path, id := write(s.testCluster, leader)
				leader.expectText(t, path, id)
				s.net.Heal()
				time.Sleep(time.Minute)
				for _, n := range s.nodes {
					if got := n.mustDo(t, http.MethodGet, path, ""); strings.Count(got, `"id":`) != 1 || !strings.Contains(got, id) {
						t.Errorf("%s lists %s, want only %s", n.ip, got, id)
					}
					if got := n.mustDo(t, http.MethodGet, "/api/tocsin/v1/audit", ""); strings.Count(got, `"target":"`+id) != 1 {
						t.Errorf("%s has the audit log %s, want one entry for %s", n.ip, got, id)
					}
				}
			})
		})
	}
}
