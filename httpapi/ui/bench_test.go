package ui_test

import (
	"fmt"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// newLoadedNode returns a node with realistic alerts in the given number of groups.
func newLoadedNode(alerts, groups int) *node {
	n := newNode()
	n.groups = make([]dispatcher.GroupView, groups)
	for i := range alerts {
		groupIndex := i % groups
		g := &n.groups[groupIndex]
		a := alert.FromLabels(alert.NewLabels(map[string]string{
			"alertname": fmt.Sprintf("Alert%d", groupIndex%40), "instance": fmt.Sprintf("host-%d.example.com:9100", i), "job": "node",
			"severity": "warning", "cluster": fmt.Sprintf("eu-%d", groupIndex), "namespace": fmt.Sprintf("ns-%d", i%200), "pod": fmt.Sprintf("pod-%d", i),
		}))
		a.Annotations = alert.NewAnnotations(map[string]string{
			"summary":     fmt.Sprintf("Instance host-%d.example.com:9100 has a problem", i),
			"description": fmt.Sprintf("The value is %d, which is more than 80%% for the last 10 minutes. \"Look\" at the dashboard.", i),
			"runbook_url": fmt.Sprintf("https://runbooks.example.com/Alert%d", groupIndex),
		})
		a.StartsAt = now.Add(-time.Duration(i) * time.Second).UnixNano()
		g.Labels = alert.NewLabels(map[string]string{"alertname": fmt.Sprintf("Alert%d", groupIndex%40), "cluster": fmt.Sprintf("eu-%d", groupIndex)})
		g.Key, g.Receiver = "{}:"+g.Labels.String(), "team"
		g.LedgerKey = g.Key
		g.Alerts = append(g.Alerts, dispatcher.GroupedAlert{Alert: &a, Status: &dispatcher.AlertStatus{State: dispatcher.StateActive}, Receivers: []string{"team"}})
	}
	return n
}

// BenchmarkLargeGroup describes a group of 10,000 alerts. Each request has another query, so that none is cached.
func BenchmarkLargeGroup(b *testing.B) {
	n := newLoadedNode(10_000, 1)
	h := n.handler(b)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		get(h, fmt.Sprintf("/group?id=%s&page=%d", groupID(n, 0), i))
	}
}

func BenchmarkAlerts(b *testing.B) {
	for _, groups := range []int{1, 800, 10_000} {
		h := newLoadedNode(10_000, groups).handler(b)
		for _, target := range []string{"/", "/?q=host-77", "/?q=host"} {
			b.Run(fmt.Sprintf("10000 alerts in %d groups %s", groups, target), func(b *testing.B) {
				b.ReportAllocs()
				var size int
				for b.Loop() {
					size = get(h, target, "Accept-Encoding", "gzip").Body.Len()
				}
				b.ReportMetric(float64(size)/1e3, "kB-body")
			})
		}
	}
}

// BenchmarkViews renders the views of a large cluster.
func BenchmarkViews(b *testing.B) {
	n := newLoadedNode(20_000, 2000)
	n.loadRoutes(b, manyRoutes())
	for i := range 3000 {
		n.silences = append(n.silences, &model.Silence{ID: fmt.Sprint(i), StartsAt: millis(-time.Hour), EndsAt: millis(time.Hour)})
	}
	for i := range 30_000 {
		n.history = append(n.history, historyEntry(model.OutcomeSent, time.Duration(i)*2*time.Second, ""))
	}
	for rev := uint64(60); rev > 0; rev-- {
		n.versions = append(n.versions, &model.ConfigVersion{Rev: rev, YAML: fmt.Appendf(nil, "%s  - receiver: r%d\n", manyRoutes(), rev)})
	}
	n.config = n.versions[0]
	n.status.Node.Failing = []model.FailingIntegration{{Receiver: "team", Integration: "slack/1a2b", Since: model.At(now)}}
	h := n.handler(b)
	for _, target := range []string{"", "wall", "?q=host", "silences", "silence?id=1", "silence-new", "on-call", "notifications", "wall?q=host", "routing", "config", "cluster", "?q=alertname%3DAlert1"} {
		b.Run("/"+target, func(b *testing.B) {
			get(h, "/"+target)
			b.ReportAllocs()
			for b.Loop() {
				get(h, "/"+target, "Accept-Encoding", "gzip")
			}
		})
	}
}
