//go:build system

package e2e_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

const (
	mailUser     = "alert"
	mailPassword = "secret"
)

// TestRuleToMailAndWebhook fires and resolves rules in a real Prometheus. Each group must be
// notified once as firing and once as resolved, by both mail and webhook.
func TestRuleToMailAndWebhook(t *testing.T) {
	t.Parallel()
	testRuleToMailAndWebhook(t, testkit.NewLAN(t, "r", "198.51.100"), false)
}

// TestRuleThroughLoadBalancer adds a load balancer, so each request from Prometheus reaches only
// one node.
func TestRuleThroughLoadBalancer(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "sharing alerts between nodes")
	testRuleToMailAndWebhook(t, testkit.NewLAN(t, "b", "198.51.102"), true)
}

func testRuleToMailAndWebhook(t *testing.T, l *testkit.LAN, balanced bool) {
	hook := testkit.NewSinkAt(t, "hook", l.Addr(1)+":0")
	mail := startExim(t, eximOptions{Addr: l.Addr(1), Host: l.Addr(1), Port: 2525, User: mailUser, Password: mailPassword})
	c := startTrio(t, l, fmt.Sprintf(`global:
  smtp_smarthost: %[1]s:2525
  smtp_from: tocsin@mail.test
  smtp_auth_username: %[2]s
  smtp_auth_password: %[3]s
route:
  receiver: hook
  group_by: [alertname]
  group_wait: 3s
  group_interval: 3s
  repeat_interval: 1h
receivers:
- name: hook
  webhook_configs:
  - url: %[4]s
  email_configs:
  - to: oncall@mail.test
    send_resolved: true
    tls_config: { ca_file: %[5]s }
`, l.Addr(1), mailUser, mailPassword, hook.URL, mail.CA))
	exp := newExporter(t, l.Addr(1))
	healthy := map[string]float64{`e2e_up{node="a"}`: 1, `e2e_up{node="b"}`: 1, `e2e_up{node="c"}`: 1, "e2e_disk": 10}
	exp.set(healthy)
	targets := []string{l.Addr(11) + ":9093", l.Addr(12) + ":9093", l.Addr(13) + ":9093"}
	if balanced {
		front := l.Addr(1) + ":9093"
		startHAProxy(t, nil, writeHAProxyConfig(t, front, targets), "http://"+front)
		targets = []string{front}
	}
	prom := startPrometheus(t, l.Addr(1)+":9090", exp, targets)
	if n := len(hook.Arrivals()) + len(mail.emails()); n > 0 {
		t.Fatalf("%d notifications before anything fired", n)
	}

	exp.set(map[string]float64{`e2e_up{node="a"}`: 0, `e2e_up{node="b"}`: 0, "e2e_disk": 95})
	awaitBoth(t, hook, mail, 2, 20*time.Second)
	startTimes := prom.firing(t)
	time.Sleep(8 * time.Second) // more flushes, which must send nothing
	exp.set(healthy)
	awaitBoth(t, hook, mail, 4, 20*time.Second)
	time.Sleep(18 * time.Second) // longer than the peer timeout
	checkWebhooks(t, hook, startTimes)
	checkEmails(t, mail.emails())
	for _, n := range c.Nodes {
		if list, err := n.Alerts(); err != nil || len(list) != 0 {
			t.Errorf("%s lists %v (%v) after the alerts resolved, want none", n.Name, list, err)
		}
	}
}

// awaitBoth waits for exactly n webhooks and n emails.
func awaitBoth(t *testing.T, hook *testkit.Sink, mail *exim, n int, timeout time.Duration) {
	t.Helper()
	ok := testkit.Eventually(timeout, 100*time.Millisecond, func() bool {
		return len(hook.Accepted()) >= n && len(mail.emails()) >= n
	})
	if a, b := len(hook.Accepted()), len(mail.emails()); !ok || a != n || b != n {
		t.Errorf("%d webhooks and %d mails, want %d each", a, b, n)
	}
}

// checkWebhooks checks that both groups were notified as firing and as resolved, with the start
// times from Prometheus.
func checkWebhooks(t *testing.T, hook *testkit.Sink, startTimes map[string]time.Time) {
	t.Helper()
	var got []string
	ids := map[string]bool{}
	for _, a := range hook.Arrivals() {
		m := a.Message
		if m == nil {
			t.Fatalf("a request is not a notification: %s", a.Problem)
		}
		var alerts []string
		for _, alert := range m.Alerts {
			id := alert.Labels["alertname"] + "/" + alert.Labels["node"]
			alerts = append(alerts, id)
			if alert.Status != m.Status {
				t.Errorf("%s is %s in a message that is %s", id, alert.Status, m.Status)
			}
			if want := startTimes[id]; alert.StartsAt.Sub(want).Abs() > time.Millisecond {
				t.Errorf("%s has startsAt %v, want %v as in Prometheus", id, alert.StartsAt, want)
			}
			if alert.Labels["site"] != "e2e" || alert.Annotations["summary"] == "" || !strings.Contains(alert.GeneratorURL, "/graph?g0.expr=") {
				t.Errorf("%s = %+v, want the external label, the summary and the generator URL", id, alert)
			}
			if alert.EndsAt.IsZero() != (m.Status == "firing") || m.Status == "resolved" && !alert.EndsAt.After(alert.StartsAt) {
				t.Errorf("%s is %s, but has endsAt %v", id, m.Status, alert.EndsAt)
			}
		}
		slices.Sort(alerts)
		got = append(got, m.GroupLabels["alertname"]+" "+m.Status+" "+strings.Join(alerts, " "))
		ids[a.Header.Get("Idempotency-Key")] = true
	}
	slices.Sort(got)
	want := []string{
		"DiskFull firing DiskFull/", "DiskFull resolved DiskFull/",
		"NodeDown firing NodeDown/a NodeDown/b", "NodeDown resolved NodeDown/a NodeDown/b",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the webhooks were %q, want %q", got, want)
	}
	if len(ids) != len(want) && !testkit.UnderTest(t).Oracle {
		t.Errorf("the webhooks have the delivery IDs %v, want four", slices.Collect(maps.Keys(ids)))
	}
}

// checkEmails checks that both groups were mailed once as firing and once as resolved.
func checkEmails(t *testing.T, emails []email) {
	t.Helper()
	subjects := map[string]int{}
	ids := map[string]bool{}
	for _, l := range emails {
		subjects[strings.Fields(l.Subject)[0]+" "+strings.Fields(l.Subject)[1]]++
		ids[l.ID] = true
		if l.To != "oncall@mail.test" || l.From != "tocsin@mail.test" {
			t.Errorf("mail from %q to %q, want from tocsin@mail.test to oncall@mail.test", l.From, l.To)
		}
		if strings.Contains(l.Subject, "NodeDown") && (!strings.Contains(l.Text, "a is down") || !strings.Contains(l.Text, "b is down")) {
			t.Errorf("the mail %q does not name both nodes", l.Subject)
		}
	}
	want := map[string]int{"[FIRING:1] DiskFull": 1, "[RESOLVED] DiskFull": 1, "[FIRING:2] NodeDown": 1, "[RESOLVED] NodeDown": 1}
	if !maps.Equal(subjects, want) {
		t.Errorf("the mails were %v, want %v", subjects, want)
	}
	if len(ids) != len(want) || ids[""] {
		t.Errorf("the mails have the IDs %v, want four", slices.Collect(maps.Keys(ids)))
	}
}
