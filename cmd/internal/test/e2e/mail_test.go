//go:build system

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestMailArrives sends groups of 1 to 1,000 alerts through a strict mail server. The sender's name
// is not ASCII, one recipient is rejected, and another is deferred.
//
// The test is not parallel. Rendering 1,000 alerts counts toward the 10 s send timeout, and would
// exceed it while other tests start their nodes.
func TestMailArrives(t *testing.T) {
	testkit.SkipOracle(t, 0, "delivering mail although one recipient is rejected")
	const port = 2525
	server := startExim(t, eximOptions{Addr: "127.0.0.1", Host: "localhost", Port: port})
	n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(`
global: {smtp_smarthost: 'localhost:%d', smtp_from: 'Überwachung <alerts@example.org>', smtp_tls_config: {ca_file: '%s'}}
route: {receiver: mail, group_by: [cluster], group_wait: 0s, group_interval: 2s}
receivers: [{name: mail, email_configs: [{to: 'oncall@example.org, gone@example.org, busy@example.org'}]}]
`, port, server.CA)})
	sizes := []int{1, 10, 100, 1000}
	for _, size := range sizes {
		if r := n.PostAlerts(kubernetesAlerts(size)...); r.Code != 200 {
			t.Fatal(r)
		}
	}
	countMailsTo := func(recipient string) int {
		count := 0
		for _, path := range server.files() {
			text, _ := os.ReadFile(path)
			if strings.Contains(string(text), "Envelope-to: "+recipient+"@example.org") {
				count++
			}
		}
		return count
	}
	if !testkit.Eventually(mailTimeout, 100*time.Millisecond, func() bool { return countMailsTo("oncall") >= len(sizes) }) {
		log, _ := os.ReadFile(filepath.Join(server.dir, "log", "main"))
		rejected, _ := os.ReadFile(filepath.Join(server.dir, "log", "reject"))
		t.Fatalf("%d mails, want %d\n%s\n%s\n%s", countMailsTo("oncall"), len(sizes), n.Log.Tail(20), log, rejected)
	}
	for _, msg := range server.emails() {
		if !strings.Contains(msg.Text, "KubeNodeNotReady") || !strings.HasSuffix(msg.From, "<alerts@example.org>") {
			t.Errorf("the mail from %s with subject %q has the wrong sender or omits the critical alert", msg.From, msg.Subject)
		}
	}
	if r := n.Get("/api/tocsin/v1/deliveries"); !strings.Contains(r.Body, "gone@example.org: 550") || !strings.Contains(r.Body, "busy@example.org: 451") {
		t.Errorf("the deliveries do not name the failed recipients: %v", r)
	}
	if err := os.WriteFile(acceptBusyFile(server.dir), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if !testkit.Eventually(mailTimeout, 100*time.Millisecond, func() bool { return countMailsTo("busy") == len(sizes) }) {
		t.Errorf("%d mails to the busy mailbox, want %d", countMailsTo("busy"), len(sizes))
	}
	if got := countMailsTo("oncall"); got != len(sizes) {
		t.Errorf("%d mails to oncall@ after the retries for busy@, want %d", got, len(sizes))
	}
}

// kubernetesAlerts returns a group of n alerts, one of which is critical.
func kubernetesAlerts(n int) []testkit.APIAlert {
	alerts := make([]testkit.APIAlert, n)
	for i := range alerts {
		name, severity := "KubePodCrashLooping", "warning"
		if i == n/2 {
			name, severity = "KubeNodeNotReady", "critical"
		}
		pod := fmt.Sprintf("api-%05d-7d9c6b5f4-x2x4z", i)
		alerts[i] = testkit.APIAlert{
			Labels: map[string]string{
				"alertname": name, "cluster": fmt.Sprintf("größe-%d", n), "container": "api", "job": "kube-state-metrics",
				"namespace": "shop", "pod": pod, "severity": severity, "label_app_kubernetes_io_part_of": strings.Repeat("x", 200),
			},
			Annotations: map[string]string{"summary": "Pod " + pod + " is in trouble.", "runbook_url": "https://runbooks.example.org/" + name},
		}
	}
	return alerts
}
