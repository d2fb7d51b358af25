package app_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/httpapi/doctor"
)

// channelsConfig has one integration, with a channel for each group. Its interval is longer than the time
// for which a failure counts against the whole integration.
const channelsConfig = `route: {receiver: teams, group_by: [alertname], group_wait: 2s, group_interval: 20m}
receivers: [{name: teams, webhook_configs: [{url: "http://10.0.0.101:80/{{ .GroupLabels.alertname }}"}]}]
`

// withDeadChannels runs f on a node whose receiver rejects the groups named Dead…, until f calls repair.
func withDeadChannels(t *testing.T, f func(s *scenario, repair func())) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestClusterWith(t, 1, func(n *testNode) { n.writeConfig(t, channelsConfig) }))
		listener, err := s.net.Host("10.0.0.101").Listen(80)
		if err != nil {
			t.Fatal(err)
		}
		var isRepaired atomic.Bool
		server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/Dead") && !isRepaired.Load() {
				w.WriteHeader(http.StatusGone)
			}
		})}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()
		f(s, func() { isRepaired.Store(true) })
	})
}

// wantDeliveryFindings checks that doctor's check of the deliveries has these findings, in any order, and no others.
func (s *scenario) wantDeliveryFindings(when string, want ...string) {
	s.t.Helper()
	var got []string
	for _, c := range doctor.Diagnose(s.nodes[0].Examine(s.t.Context())) {
		if c.Name == doctor.CheckDeliveries {
			got = append(got, c.Finding)
		}
	}
	for _, text := range want {
		if len(got) != len(want) || !strings.Contains(strings.Join(got, "\n"), text) {
			s.t.Errorf("%s: doctor found %q, want %d findings, one with %q", when, got, len(want), text)
		}
	}
}

func TestDoctorNamesFailingGroups(t *testing.T) {
	withDeadChannels(t, func(s *scenario, repair func()) {
		s.fire("DeadA")
		s.fire("DeadB")
		time.Sleep(time.Minute)
		s.fire("Working")
		time.Sleep(17 * time.Minute)
		s.wantDeliveryFindings("after another group's success", `{alertname="DeadA"}`, `{alertname="DeadB"}`)

		s.silenceFor(s.nodes[0], "DeadB", time.Hour)
		time.Sleep(10 * time.Second)
		s.wantDeliveryFindings("after a silence", "status code 410")

		repair()
		time.Sleep(3 * time.Minute)
		s.wantDeliveryFindings("after a successful retry", "were delivered")
	})
}

func TestDoctorLimitsFailingGroups(t *testing.T) {
	withDeadChannels(t, func(s *scenario, _ func()) {
		var want []string
		for i := range 12 {
			s.fire(fmt.Sprintf("Dead%02d", i))
			want = append(want, fmt.Sprintf(`"Dead%02d"`, i))
		}
		time.Sleep(time.Minute)
		s.wantDeliveryFindings("while all groups fail", append(want[:10], "2 more notifications", "across all groups")...)
	})
}

func TestWarningOutlastsAnotherGroupsSuccess(t *testing.T) {
	failing := regexp.MustCompile(`failing for Webhook of teams since .*? UTC`)
	withDeadChannels(t, func(s *scenario, repair func()) {
		warning := func() string { return failing.FindString(strings.Join(s.nodes[0].status(s.t).Node.Warnings, "\n")) }
		s.fire("Dead")
		time.Sleep(time.Minute)
		want := warning()
		s.fire("Working")
		for range 25 { // beyond the next retry
			time.Sleep(time.Minute)
			if got := warning(); got == "" || got != want {
				s.t.Fatalf("after another group's success: warning = %q, want it to stay %q", got, want)
			}
		}
		repair()
		time.Sleep(21 * time.Minute)
		if got := warning(); got != "" {
			s.t.Errorf("after a successful retry: warning = %q, want none", got)
		}
	})
}
