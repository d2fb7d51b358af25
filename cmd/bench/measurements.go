package main

import (
	"fmt"
	"time"

	"tocsin/cmd/bench/load"
)

// row is a line of the comparison. In every row, a lower value is better.
type row struct {
	// title also identifies the row in recordFile.
	title string
	// noLimit is set if the ratio is not checked, because it depends on the disk or varies too
	// much between runs.
	noLimit bool
	// absolute is set if the limit applies to Tocsin's value instead of the ratio.
	absolute bool
}

// measurement is a set of rows that come from one cluster with the small configuration.
type measurement struct {
	name string
	// once is set if the measurement mostly waits, and takes too long to repeat.
	once bool
	// againstAmtool is set if the rows time commands. The baseline is then a single Alertmanager.
	againstAmtool bool
	// measure returns a value for each row.
	measure func(*testbed) []float64
	rows    []row
}

// measurements returns all measurements, at the plan's sizes.
func (p plan) measurements() []measurement {
	return append([]measurement{
		commandsMeasurement(load.Company{Teams: p.teams}), checkMeasurement(p.routes), smallMeasurement(),
	}, serverMeasurements...)
}

var serverMeasurements = []measurement{
	{name: "notifications", measure: measureNotifications, rows: []row{
		{title: "One sync of the disk, ms", noLimit: true},
		{title: "One alert to its webhook, ms", noLimit: true},
		{title: "Creating a silence, ms", noLimit: true},
		{title: "5,000 groups at once, s until all are notified"},
	}},
	{name: "idle", once: true, measure: measureIdle, rows: []row{
		{title: "Idle, millicores", noLimit: true},
	}},
}

const (
	burstGroups = 5000
	// settleDelay is how long to wait for the work that nodes do after their last response, such as
	// exchanging and saving alerts.
	settleDelay = 3 * time.Second
)

func measureNotifications(tb *testbed) []float64 {
	const samples = 101
	diskSync := medianMillis(samples, func(int) time.Duration {
		took, err := tb.node().TimeDiskSync()
		tb.check(err)
		return took
	})
	alert := medianMillis(samples, func(int) time.Duration {
		tb.pause(10 * time.Millisecond)
		return tb.probe(1)
	})
	// The first node is Tocsin's leader, so the requests take turns among the nodes.
	silence := medianMillis(samples, func(i int) time.Duration {
		node := tb.cluster.Nodes[i%clusterSize]
		body := load.Silence(i)
		began := time.Now()
		tb.check(tb.client.Post(tb.ctx, node.URL+silencesPath, body))
		return time.Since(began)
	})
	return []float64{diskSync, alert, silence, tb.burst().Seconds()}
}

func measureIdle(tb *testbed) []float64 {
	const warmUp, period = 5 * time.Second, 10 * time.Second
	tb.pause(warmUp) // the nodes still gossip about their start
	idle := tb.cpu(func() { tb.pause(period) }) * 1000 / period.Seconds()
	return []float64{idle}
}

// burst starts burstGroups groups at once, and returns how long it took until all were notified.
// The measurement fails if Tocsin sends a duplicate.
func (tb *testbed) burst() time.Duration {
	earlier := tb.sink.Duplicates()
	took := tb.probe(burstGroups)
	if tb.isBaseline {
		return took
	}
	tb.pause(settleDelay)
	if duplicates := tb.sink.Duplicates() - earlier; duplicates > 0 {
		tb.fail(fmt.Errorf("%d groups caused %d duplicates", burstGroups, duplicates))
	}
	return took
}

// medianMillis returns the median of n measured durations, in milliseconds.
func medianMillis(n int, measure func(i int) time.Duration) float64 {
	values := make(sample, n)
	for i := range values {
		values[i] = measure(i).Seconds() * 1000
	}
	return values.median()
}
