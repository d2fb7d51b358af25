package dev

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"
)

// incidentAlert is an alert of the simulated incident. Its times are offsets from the start of the
// incident.
type incidentAlert struct {
	start, end time.Duration
	labels     map[string]string
	summary    string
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
			elapsed := time.Since(began)
			alerts, stillFiring := alertsAt(elapsed, time.Now())
			d.postAlerts(ctx, alerts)
			if !stillFiring {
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

// alertsAt returns the alerts to post at the given offset into the incident. These are all alerts
// that have started, including the resolved ones. stillFiring is false once every alert of the
// incident has resolved.
func alertsAt(elapsed time.Duration, now time.Time) (alerts []postableAlert, stillFiring bool) {
	for _, s := range incident {
		stillFiring = stillFiring || elapsed < s.end
		if elapsed < s.start {
			continue
		}
		ends := now.Add(alertTTL)
		if elapsed >= s.end {
			ends = now
		}
		alerts = append(alerts, postableAlert{s.labels, map[string]string{"summary": s.summary}, now.Add(s.start - elapsed), ends})
	}
	return alerts, stillFiring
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
