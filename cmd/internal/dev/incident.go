package dev

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

// incidentAlert is an alert that fires between two offsets from the start of the incident.
type incidentAlert struct {
	from, until time.Duration
	labels      map[string]string
	summary     string
}

// incident simulates a full disk that takes down a shop. The critical alert for db1 inhibits its
// warning.
var incident = []incidentAlert{
	{0, 70 * time.Second, map[string]string{"alertname": "DiskFillsUp", "severity": "warning", "instance": "db1"}, "Disk of db1 is full in 4 hours"},
	{10 * time.Second, 60 * time.Second, map[string]string{"alertname": "DiskFull", "severity": "critical", "instance": "db1"}, "Disk of db1 is full"},
	{15 * time.Second, 75 * time.Second, map[string]string{"alertname": "CheckoutSlow", "severity": "warning", "instance": "shop1"}, "A checkout takes 4 s on shop1"},
	{15 * time.Second, 75 * time.Second, map[string]string{"alertname": "CheckoutSlow", "severity": "warning", "instance": "shop2"}, "A checkout takes 5 s on shop2"},
	{25 * time.Second, 65 * time.Second, map[string]string{"alertname": "CheckoutFails", "severity": "critical", "service": "shop"}, "12 % of all checkouts fail"},
}

const (
	// As Prometheus does, the demo resends alerts periodically with an end time in the future.
	resendInterval = 5 * time.Second
	alertTTL       = 20 * time.Second
	postTimeout    = 2 * time.Second
)

// startIncident posts the incident's alerts in the background until all have resolved.
func (d *demo) startIncident(ctx context.Context) {
	running := d.nodes[max(0, slices.IndexFunc(d.nodes, (*node).isRunning))]
	d.screen.print("\nSimulating an incident: a disk fills up. Watch it at " + running.url() + "\n")
	d.incidents.Go(func() {
		tick := time.NewTicker(resendInterval)
		defer tick.Stop()
		for began := time.Now(); ; {
			at := time.Since(began)
			alerts, more := alertsAt(at, time.Now())
			d.postAlerts(ctx, alerts)
			if !more {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	})
}

// postableAlert is an alert in the format that Prometheus posts.
type postableAlert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	StartsAt    time.Time         `json:"startsAt"`
	EndsAt      time.Time         `json:"endsAt"`
}

// alertsAt returns the alerts that have started by the offset at, including resolved ones. more is
// false once all have resolved.
func alertsAt(at time.Duration, now time.Time) (alerts []postableAlert, more bool) {
	for _, s := range incident {
		more = more || at < s.until
		if at < s.from {
			continue
		}
		ends := now.Add(alertTTL)
		if at >= s.until {
			ends = now
		}
		alerts = append(alerts, postableAlert{s.labels, map[string]string{"summary": s.summary}, now.Add(s.from - at), ends})
	}
	return alerts, more
}

// postAlerts posts alerts to every node.
func (d *demo) postAlerts(ctx context.Context, alerts []postableAlert) {
	body, err := json.Marshal(alerts)
	if err != nil {
		panic(err) // strings and times always encode
	}
	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	for _, n := range d.nodes {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, n.url()+"api/v2/alerts", bytes.NewReader(body))
		if err != nil {
			continue
		}
		req.Header.Set("Content-Type", "application/json")
		if resp, err := http.DefaultClient.Do(req); err == nil { // killed nodes are expected to fail
			resp.Body.Close()
		}
	}
}

// sink is a webhook receiver that prints its notifications.
type sink struct {
	screen *screen
	now    func() time.Time
}

// webhookMessage holds the printed fields of a webhook payload.
type webhookMessage struct {
	Status   string `json:"status"`
	Receiver string `json:"receiver"`
	Reason   string `json:"notification_reason"`
	Alerts   []struct {
		Status      string            `json:"status"`
		Labels      map[string]string `json:"labels"`
		Annotations map[string]string `json:"annotations"`
	} `json:"alerts"`
}

const maxMessageBytes = 4 << 20

func (s *sink) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m webhookMessage
	if err := json.NewDecoder(io.LimitReader(r.Body, maxMessageBytes)).Decode(&m); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	s.screen.print(m.format(s.now(), r.Header.Get("Idempotency-Key")))
}

// format renders m for the terminal.
func (m *webhookMessage) format(now time.Time, id string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s  NOTIFICATION %s to %s", now.Format(time.TimeOnly), strings.ToUpper(m.Status), m.Receiver)
	if m.Reason != "" {
		fmt.Fprintf(&b, " (%s)", m.Reason)
	}
	if id != "" {
		fmt.Fprintf(&b, ", delivery %s", id[:min(len(id), 12)])
	}
	b.WriteByte('\n')
	for _, a := range m.Alerts {
		fmt.Fprintf(&b, "          %-8s %s", a.Status, formatLabels(a.Labels))
		if a.Annotations["summary"] != "" {
			fmt.Fprintf(&b, ": %s", a.Annotations["summary"])
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// formatLabels returns the alertname followed by the other labels, sorted.
func formatLabels(labels map[string]string) string {
	var out []string
	for name, value := range labels {
		if name != "alertname" {
			out = append(out, name+"="+value)
		}
	}
	slices.Sort(out)
	return strings.Join(append([]string{labels["alertname"]}, out...), " ")
}

// demoConfig returns a configuration that routes every alert to the sink.
func demoConfig(sinkURL string) string {
	return fmt.Sprintf(`# Demo configuration. The intervals are short so that you can watch them pass.
route:
  receiver: team
  group_by: [alertname]
  group_wait: 1s
  group_interval: 5s
  repeat_interval: 1h
  routes:
    - matchers: [severity="critical"]
      receiver: oncall
receivers:
  - name: team
    webhook_configs:
      - url: %[1]s
  - name: oncall
    webhook_configs:
      - url: %[1]s
inhibit_rules:
  - source_matchers: [severity="critical"]
    target_matchers: [severity="warning"]
    equal: [instance]
`, sinkURL)
}
