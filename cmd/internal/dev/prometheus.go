package dev

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// As Prometheus does, the demo reposts alerts periodically with an end time in the future.
	repostInterval = 5 * time.Second
	alertTTL       = 4 * repostInterval
	postTimeout    = 2 * time.Second
)

// postableAlert is an alert in the format that Prometheus posts.
type postableAlert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	StartsAt    time.Time         `json:"startsAt"`
	EndsAt      time.Time         `json:"endsAt"`
}

// startIncident starts the simulated incident.
func (d *demo) startIncident() {
	d.incidentStart = time.Now()
	running := d.nodes[max(0, slices.IndexFunc(d.nodes, (*node).isRunning))]
	d.screen.print("\nSimulating an incident: a disk fills up. Watch it at " + running.url() + "\n" +
		"Critical alerts go to ann or bob (oncall), and after 1 min with no ack to leads.\n")
}

const (
	// extraAlertTTL is long enough for an escalation.
	extraAlertTTL = 2 * time.Minute
	// maxExtraAlerts limits how many are reposted. Older ones still fire until their end time.
	maxExtraAlerts = 20
)

// worsenIncident adds a critical alert for a new host. It forms its own group, so it is notified at once.
func (d *demo) worsenIncident(now time.Time) {
	d.extraCount++
	host := fmt.Sprintf("replica%d", d.extraCount)
	a := diskAlert(diskFull, host, "/var/lib/postgresql", "2.1%")
	a.StartsAt, a.EndsAt = now, now.Add(extraAlertTTL)
	d.extraAlerts = append(d.extraAlerts, a)
	if len(d.extraAlerts) > maxExtraAlerts {
		d.extraAlerts = d.extraAlerts[1:]
	}
	d.screen.print("\nThe incident spreads: the disk of " + host + " is full too.\n")
}

// sendAlerts posts the Watchdog alert, and the alerts of the incident if one is in progress.
func (d *demo) sendAlerts(ctx context.Context, now time.Time) {
	beat := watchdog.alert("Tocsin notifies oncall if this alert stops arriving.", nil)
	beat.StartsAt, beat.EndsAt = now, now.Add(alertTTL) // the nodes keep the earliest start
	d.extraAlerts = slices.DeleteFunc(d.extraAlerts, func(a postableAlert) bool { return a.EndsAt.Before(now) })
	alerts := append([]postableAlert{beat}, d.extraAlerts...)
	if !d.incidentStart.IsZero() {
		alerts = append(alerts, incidentAlerts(d.incidentStart, now)...)
		if now.Sub(d.incidentStart) >= incidentLength {
			d.incidentStart = time.Time{}
		}
	}
	d.postAlerts(ctx, alerts)
}

// postAlerts posts alerts to every node.
func (d *demo) postAlerts(ctx context.Context, alerts []postableAlert) {
	body, err := json.Marshal(alerts)
	if err != nil {
		panic(err) // strings and times always encode
	}
	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range d.nodes {
		wg.Go(func() {
			req, err := http.NewRequestWithContext(ctx, http.MethodPost, n.url()+"api/v2/alerts", bytes.NewReader(body))
			if err != nil {
				return
			}
			req.Header.Set("Content-Type", "application/json")
			if resp, err := http.DefaultClient.Do(req); err == nil { // killed nodes are expected to fail
				resp.Body.Close()
			}
		})
	}
	wg.Wait()
}
