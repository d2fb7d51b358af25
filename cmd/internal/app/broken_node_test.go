package app_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// twoHooksConfig sends each group to two webhooks. Only the second one fails in these tests.
const twoHooksConfig = `route: {receiver: ops, group_by: [alertname], group_wait: 1s, group_interval: 5m}
receivers: [{name: ops, webhook_configs: [{url: "http://10.0.0.100:80/hook"}, {url: "http://10.0.0.101:80/"}]}]
`

// hangs is a status for a request that gets no response.
const hangs = -1

// searchDelay is the longest time until the status and the metrics show a change of the history.
const searchDelay = 70 * time.Second

// pickyScenario has three nodes, and a webhook whose response can depend on the node.
type pickyScenario struct {
	*scenario
	groups int

	mu      sync.Mutex
	status  int // of the response to the refused nodes
	refused []string
}

func withPickyWebhook(t *testing.T, f func(s *pickyScenario)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &pickyScenario{scenario: newScenario(newTestClusterWith(t, 3, func(n *testNode) {
			n.writeConfig(t, twoHooksConfig)
			registry := prometheus.NewRegistry()
			n.opts.Registerer, n.opts.Gatherer = registry, registry
		}))}
		listener, err := s.net.Host("10.0.0.101").Listen(80)
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: s}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()
		f(s)
	})
}

func (s *pickyScenario) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ip, _, _ := net.SplitHostPort(r.RemoteAddr)
	s.mu.Lock()
	status, isRefused := s.status, slices.Contains(s.refused, "node"+strings.TrimPrefix(ip, "10.0.0."))
	s.mu.Unlock()
	switch {
	case !isRefused:
	case status == hangs:
		_, _ = io.Copy(io.Discard, r.Body) // or the server doesn't notice the end of the connection
		<-r.Context().Done()
	default:
		w.WriteHeader(status)
	}
}

// refuse makes the webhook respond to the given nodes with status, and accept the others.
func (s *pickyScenario) refuse(status int, nodes ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status, s.refused = status, nodes
}

func (s *pickyScenario) acceptAll() { s.refuse(0) }

// fireGroups fires n new groups, with a pause after each.
func (s *pickyScenario) fireGroups(n int, pause time.Duration) {
	for range n {
		s.post(fmt.Sprintf(`{"alertname":"Group%d"}`, s.groups), time.Now().Add(24*time.Hour))
		s.groups++
		time.Sleep(pause)
	}
}

// brokenNodes returns the findings in which doctor names a node that cannot notify, and their nodes.
func (s *pickyScenario) brokenNodes(on *testNode) (nodes, findings []string) {
	for _, c := range doctor.Diagnose(on.Examine(s.t.Context())) {
		if c.Name == doctor.CheckDeliveries && strings.Contains(c.Finding, "cannot notify") {
			nodes, findings = append(nodes, c.Node), append(findings, c.Finding)
		}
	}
	return nodes, findings
}

// wantNamed checks that doctor, the status and the web UI of every node name exactly these nodes, and that only
// their gauges are set.
func (s *pickyScenario) wantNamed(when string, want ...string) {
	s.t.Helper()
	namesIn := func(pattern, text string) (names []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			names = append(names, m[1])
		}
		return names
	}
	const warning = `(node\d) cannot notify Webhook 2 of ops`
	for _, n := range s.nodes {
		name, page := n.opts.Settings.Cluster.PeerName, n.mustDo(s.t, http.MethodGet, "/cluster", "")
		byDoctor, _ := s.brokenNodes(n)
		for view, got := range map[string][]string{"doctor": byDoctor, "the status": namesIn(warning, n.statusText()), "the web UI": namesIn(warning, page)} {
			if !slices.Equal(got, want) {
				s.t.Errorf("%s: %s on %s names %v, want %v", when, view, name, got, want)
			}
		}
		if promises := strings.Contains(page, "may fail without effect"); promises != (len(want) == 0) {
			s.t.Errorf("%s: the Cluster page of %s says that a node may fail without effect: %t", when, name, promises)
		}
		if got, isBroken := n.cannotNotifyGauge(s.t), slices.Contains(want, name); got == "" || (got == "1") != isBroken {
			s.t.Errorf("%s: the gauge of %s is %q, want it set: %t", when, name, got, isBroken)
		}
	}
}

// cannotNotifyGauge returns the value of tocsin_node_cannot_notify, or "" if it is absent.
func (n *testNode) cannotNotifyGauge(t *testing.T) string {
	t.Helper()
	_, rest, _ := strings.Cut(n.mustDo(t, http.MethodGet, "/metrics", ""), "\ntocsin_node_cannot_notify ")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

func (s *pickyScenario) lastFailure() *model.Delivery {
	s.t.Helper()
	failed, err := s.nodes[0].Machine().History(model.HistoryQuery{Outcome: model.OutcomeFailed, Limit: 1})
	if err != nil || len(failed) == 0 {
		s.t.Fatalf("no attempt failed (error: %v)", err)
	}
	return &failed[0]
}

// wantFailuresOnlyOn checks that why, the report and the web UI attribute failures to these nodes and no others.
func (s *pickyScenario) wantFailuresOnlyOn(nodes []string) {
	s.t.Helper()
	group := regexp.MustCompile(`Group\d+`).FindString(s.lastFailure().Key.Group)
	failedOn := regexp.MustCompile(`(?:failed|Failed to notify)[^"<]* on (node\d)`)
	for _, path := range []string{"/api/tocsin/v1/why?filter=alertname%3D" + group, "/api/tocsin/v1/report", "/history"} {
		found := failedOn.FindAllStringSubmatch(s.nodes[0].mustDo(s.t, http.MethodGet, path, ""), -1)
		if len(found) == 0 || slices.ContainsFunc(found, func(m []string) bool { return !slices.Contains(nodes, m[1]) }) {
			s.t.Errorf("%s has the failures %q, want some, and all on %v", path, found, nodes)
		}
	}
}

func TestBrokenNodesAreNamed(t *testing.T) {
	for name, c := range map[string]struct {
		status int
		nodes  []string
		err    string
	}{
		"rejected":     {http.StatusForbidden, []string{"node2"}, "status code 403"},
		"hangs":        {hangs, []string{"node3"}, "deadline"},
		"two of three": {http.StatusServiceUnavailable, []string{"node1", "node3"}, "status code 503"},
	} {
		t.Run(name, func(t *testing.T) {
			withPickyWebhook(t, func(s *pickyScenario) {
				s.refuse(c.status, c.nodes...)
				s.fireGroups(60, time.Second)
				time.Sleep(time.Minute + searchDelay)
				s.wantNamed("after the failures", c.nodes...)
				if _, findings := s.brokenNodes(s.nodes[0]); len(findings) == 0 || !strings.Contains(findings[0], "Webhook 2 of ops") || !strings.Contains(findings[0], c.err) {
					t.Errorf("doctor found %q, want the integration and %q", findings, c.err)
				}
				s.wantFailuresOnlyOn(c.nodes)
				s.acceptAll()
				s.fireGroups(60, 100*time.Millisecond)
				time.Sleep(searchDelay)
				s.wantNamed("after the repair")
			})
		})
	}
}

// A gauge of 0 would resolve the alert, which reads as a repair.
func TestBrokenNodeStaysNamedAfterRestart(t *testing.T) {
	withPickyWebhook(t, func(s *pickyScenario) {
		broken := s.nodes[1]
		s.refuse(http.StatusForbidden, "node2")
		s.fireGroups(30, time.Second)
		time.Sleep(searchDelay)
		for _, n := range s.nodes {
			if err := n.Close(s.t.Context()); err != nil {
				s.t.Fatal(err)
			}
		}
		s.start(broken)
		waitFor(s.t, time.Minute, "the gauge appears", func() bool { return broken.cannotNotifyGauge(s.t) != "" })
		if got := broken.cannotNotifyGauge(s.t); got != "1" {
			s.t.Errorf("after a restart without a quorum, the gauge is %s, want 1", got)
		}
		s.start(s.nodes[0])
		s.start(s.nodes[2])
		time.Sleep(searchDelay)
		s.wantNamed("after the restart of all nodes", "node2")
	})
}

func TestFailedTestsNameNoNode(t *testing.T) {
	withPickyWebhook(t, func(s *pickyScenario) {
		s.refuse(http.StatusNotFound, "node2")
		for range 5 {
			if result := s.nodes[1].mustDo(s.t, http.MethodPost, "/api/tocsin/v1/receivers/ops/test", "{}"); !strings.Contains(result, "404") {
				s.t.Fatalf("the test did not fail: %s", result)
			}
			time.Sleep(time.Minute)
		}
		s.wantNamed("after failed tests")
	})
}

func TestNetworkOutagesNameNoNode(t *testing.T) {
	withPickyWebhook(t, func(s *pickyScenario) {
		for range 4 {
			s.partition(s.nodes[1], s.nodes)
			s.refuse(hangs, "node2")
			s.fireGroups(3, 40*time.Second)
			s.net.Heal()
			s.acceptAll()
			time.Sleep(2 * time.Minute)
		}
		if metrics := s.nodes[1].mustDo(s.t, http.MethodGet, "/metrics", ""); !regexp.MustCompile(`requests_failed_total\{integration="webhook"\} [1-9]`).MatchString(metrics) {
			s.t.Error("no request of the isolated node failed")
		}
		s.wantNamed("after four outages of one node's network")
	})
}

// After an outage in a burst, a node's last sends are often all failures.
func TestDoctorNamesNoNodeAfterOutages(t *testing.T) {
	withPickyWebhook(t, func(s *pickyScenario) {
		for _, c := range []struct {
			groups int
			outage time.Duration
		}{{60, 1600 * time.Millisecond}, {1, 6 * time.Second}, {1, 6 * time.Second}, {1, 6 * time.Second}, {30, time.Minute}} {
			began := time.Now()
			s.refuse(http.StatusServiceUnavailable, "node1", "node2", "node3")
			s.fireGroups(c.groups, 0)
			time.Sleep(c.outage)
			s.acceptAll()
			time.Sleep(time.Minute)
			if s.lastFailure().At.Time().Before(began) {
				t.Errorf("no attempt failed in %v with %d groups", c.outage, c.groups)
			}
			if _, findings := s.brokenNodes(s.nodes[0]); len(findings) > 0 {
				t.Errorf("after %v with %d groups, doctor found %q", c.outage, c.groups, findings)
			}
		}
	})
}
