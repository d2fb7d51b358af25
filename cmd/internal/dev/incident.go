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

// scene is an alert of the incident, and from when until when it fires.
type scene struct {
	from, until time.Duration
	labels      map[string]string
	summary     string
}

// incident is a disk that runs full and takes a shop with it. The critical alert of db1 inhibits
// its warning.
var incident = []scene{
	{0, 70 * time.Second, map[string]string{"alertname": "DiskFillsUp", "severity": "warning", "instance": "db1"}, "Disk of db1 is full in 4 hours"},
	{10 * time.Second, 60 * time.Second, map[string]string{"alertname": "DiskFull", "severity": "critical", "instance": "db1"}, "Disk of db1 is full"},
	{15 * time.Second, 75 * time.Second, map[string]string{"alertname": "CheckoutSlow", "severity": "warning", "instance": "shop1"}, "A checkout takes 4 s on shop1"},
	{15 * time.Second, 75 * time.Second, map[string]string{"alertname": "CheckoutSlow", "severity": "warning", "instance": "shop2"}, "A checkout takes 5 s on shop2"},
	{25 * time.Second, 65 * time.Second, map[string]string{"alertname": "CheckoutFails", "severity": "critical", "service": "shop"}, "12 % of all checkouts fail"},
}

const (
	// resendEvery is how often alerts are posted, as Prometheus does, and validFor how long each
	// counts without being posted again.
	resendEvery = 5 * time.Second
	validFor    = 20 * time.Second
	postTime    = 2 * time.Second
)

// startIncident plays the incident.
func (d *demonstration) startIncident(ctx context.Context) {
	running := d.nodes[max(0, slices.IndexFunc(d.nodes, (*node).runs))]
	d.screen.print("\nAn incident begins: a disk runs full. Look at " + running.url() + "\n")
	d.incidents.Go(func() {
		tick := time.NewTicker(resendEvery)
		defer tick.Stop()
		for began := time.Now(); ; {
			at := time.Since(began)
			alerts, more := alertsAt(at, time.Now())
			d.post(ctx, alerts)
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

// postable is an alert as Prometheus posts it.
type postable struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	StartsAt    time.Time         `json:"startsAt"`
	EndsAt      time.Time         `json:"endsAt"`
}

// alertsAt are those of the incident at a time after its beginning, the ended ones included. more
// is false when all are over.
func alertsAt(at time.Duration, now time.Time) (alerts []postable, more bool) {
	for _, s := range incident {
		more = more || at < s.until
		if at < s.from {
			continue
		}
		ends := now.Add(validFor)
		if at >= s.until {
			ends = now
		}
		alerts = append(alerts, postable{s.labels, map[string]string{"summary": s.summary}, now.Add(s.from - at), ends})
	}
	return alerts, more
}

// post gives the alerts to each node that runs.
func (d *demonstration) post(ctx context.Context, alerts []postable) {
	body, err := json.Marshal(alerts)
	if err != nil {
		panic(err) // strings and times
	}
	ctx, cancel := context.WithTimeout(ctx, postTime)
	defer cancel()
	for _, n := range d.nodes {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, n.url()+"api/v2/alerts", bytes.NewReader(body))
		if err != nil {
			continue
		}
		req.Header.Set("Content-Type", "application/json")
		if resp, err := http.DefaultClient.Do(req); err == nil { // a killed node does not answer
			resp.Body.Close()
		}
	}
}

// sink is the receiver of the demonstration: it takes webhook messages and
// prints them.
type sink struct {
	screen *screen
	now    func() time.Time
}

// message is what of a webhook message is printed.
type message struct {
	Status   string `json:"status"`
	Receiver string `json:"receiver"`
	Reason   string `json:"notification_reason"`
	Alerts   []struct {
		Status      string            `json:"status"`
		Labels      map[string]string `json:"labels"`
		Annotations map[string]string `json:"annotations"`
	} `json:"alerts"`
}

// maxMessage bounds what is read of a message.
const maxMessage = 4 << 20

func (s *sink) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m message
	if err := json.NewDecoder(io.LimitReader(r.Body, maxMessage)).Decode(&m); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	s.screen.print(m.text(s.now(), r.Header.Get("Idempotency-Key")))
}

// text is the message for people.
func (m *message) text(now time.Time, id string) string {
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
		fmt.Fprintf(&b, "          %-8s %s", a.Status, pairs(a.Labels))
		if a.Annotations["summary"] != "" {
			fmt.Fprintf(&b, ": %s", a.Annotations["summary"])
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// pairs are the labels in order, the alertname first.
func pairs(labels map[string]string) string {
	var out []string
	for name, value := range labels {
		if name != "alertname" {
			out = append(out, name+"="+value)
		}
	}
	slices.Sort(out)
	return strings.Join(append([]string{labels["alertname"]}, out...), " ")
}

// demo is the demonstration's configuration: everything goes to the sink, and
// the waits are short enough to watch.
func demo(sinkURL string) string {
	return fmt.Sprintf(`# The configuration of the demonstration. All waits are short, to watch.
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
