package main

import (
	"errors"
	"time"

	"tocsin/cmd/bench/load"
)

// Rows of measureAlertsView.
const (
	viewOfAlerts     = "Alerts view with 5,000 alerts, ms"
	viewOfAlertsSize = "… compressed with 5,000 alerts, kB"
	viewOfGroups     = "Alerts view with 300 groups, ms"
	viewOfGroupsSize = "… compressed with 300 groups, kB"
)

// measureAlertsView measures the web UI's list, first with 300 notified groups of one alert, and
// then with 5,000 more alerts in 200 groups.
func measureAlertsView(tb *testbed) []float64 {
	tb.probe(300)
	tb.pause(settleDelay)
	groupsTime, groupsSize := tb.timeAlertsView()
	tb.post(load.Pods(0, 5000, time.Now()), load.Lifetime)
	tb.pause(settleDelay)
	alertsTime, alertsSize := tb.timeAlertsView()
	return []float64{alertsTime, alertsSize, groupsTime, groupsSize}
}

// timeAlertsView returns the median response time in milliseconds, and the size in kB.
func (tb *testbed) timeAlertsView() (millis, kB float64) {
	// This search matches every alert. It bypasses the cache of rendered views.
	const path, minSize = "/?q=alertname!%3Dnone", 3000
	millis = medianMillis(21, func(int) time.Duration {
		began := time.Now()
		size, err := tb.client.GetCompressed(tb.ctx, tb.node().URL+path)
		if tb.check(err); size < minSize {
			tb.fail(errors.New("rows are missing in the Alerts view"))
		}
		kB = float64(size) / 1000
		return time.Since(began)
	})
	return millis, kB
}
