package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cmd/bench/load"
	"tocsin/cmd/bench/server"
)

// soakAlerts is the number of firing alerts in a long run.
const soakAlerts = 50_000

// alertPool is a set of firing alerts, divided into a hundred parts. Every second, the oldest part
// resolves and a new part fires.
type alertPool struct {
	parts      []load.Alerts
	nextID     int
	replacedAt time.Time
}

func (pool *alertPool) addPart() {
	const part = soakAlerts / 100
	pool.parts = append(pool.parts, load.Pods(pool.nextID, part, time.Now()))
	pool.nextID, pool.replacedAt = pool.nextID+part, time.Now()
}

// drive posts alerts for d and returns the number of alerts posted per second. For 80% of the time,
// it posts as fast as the server responds; for the rest, it pauses. It calls the given function
// about once a second, to take a sample.
func (pool *alertPool) drive(tb *testbed, d time.Duration, sample func()) int {
	began, posted := time.Now(), 0
	for time.Since(began) < d && tb.ctx.Err() == nil {
		round := time.Now()
		if time.Since(pool.replacedAt) >= time.Second {
			tb.post(pool.parts[0], 0)
			pool.parts = pool.parts[1:]
			pool.addPart()
			sample()
		}
		for _, p := range pool.parts {
			tb.post(p, load.Lifetime)
			posted += p.Len
		}
		tb.pause(time.Since(round) / 4)
	}
	return int(float64(posted) / time.Since(began).Seconds())
}

// gauge samples a resource that must not grow.
type gauge struct {
	name string
	read func(server.Usage) float64
	// summarize reduces a series of samples to one number, called the level. File sizes rise and
	// fall in a sawtooth, so they use the maximum. Other gauges use the median.
	summarize func(sample) float64
	samples   sample
}

func newGauges(tb *testbed) []*gauge {
	file := func(title, name string) *gauge {
		return &gauge{
			name:      title + " MiB",
			summarize: slices.Max[sample],
			read:      func(u server.Usage) float64 { return float64(u.Disk[name]) / mib },
		}
	}
	return []*gauge{
		{name: "resident MiB", summarize: sample.median, read: func(server.Usage) float64 { return tb.resident() / mib }},
		{name: "goroutines", summarize: sample.median, read: func(u server.Usage) float64 { return float64(u.Goroutines) }},
		{name: "open files", summarize: sample.median, read: func(u server.Usage) float64 { return float64(u.Files) }},
		file("raft.db", "raft.db"), file("snapshot", "state.bin"), file("state.db", "state.db"),
		file("local.db", "local.db"), file("alerts.wal", "alerts.wal"),
	}
}

// level returns the level of samples[from:to].
func (g *gauge) level(from, to int) float64 { return g.summarize(g.samples[from:to]) }

// checkFlat prints the level of each gauge in each third of the run, and returns an error if any
// gauge grew. The first third is a warm-up and is not checked. A gauge counts as grown if its level
// in the last third exceeds that in the second by more than 20% plus 0.5. For comparison, steady
// growth from zero would add 50%.
func checkFlat(gauges []*gauge, out io.Writer) error {
	t := newTable(out, "what", "first third", "second", "last", "flat")
	var grew []string
	for _, g := range gauges {
		n, flat := len(g.samples), "yes"
		second, last := g.level(n/3, 2*n/3), g.level(2*n/3, n)
		if last > 1.2*second+0.5 {
			grew = append(grew, g.name)
			flat = "NO"
		}
		t.addRow(g.name, g.level(0, n/3), second, last, flat)
	}
	if err := t.Flush(); err != nil || len(grew) == 0 {
		return err
	}
	return fmt.Errorf("not flat: %s", strings.Join(grew, ", "))
}

// soak keeps one node at 80% load for d, with alerts that fire, are notified and resolve. It prints
// the node's resource usage thirty times, and fails if the usage grows. File sizes need about ten
// minutes to level off, and only the first third of the run is a warm-up. A run much shorter than
// thirty minutes therefore fails.
func soak(ctx context.Context, tocsin server.Program, d time.Duration, out io.Writer) error {
	// Both durations are short, so that old alerts and history expire during the run.
	s := setup{program: tocsin, singleNodeFlags: []string{"--alerts.gc-interval=1m", "--data.retention=5m"}}
	return s.run(ctx, func(tb *testbed) {
		var pool alertPool
		for pool.nextID < soakAlerts {
			pool.addPart()
		}
		gauges := newGauges(tb)
		pool.watch(tb, d, gauges, out)
		if tb.ctx.Err() == nil {
			tb.check(checkFlat(gauges, out))
		}
	})
}

// watch drives the load for d and samples the gauges. It prints their levels thirty times.
func (pool *alertPool) watch(tb *testbed, d time.Duration, gauges []*gauge, out io.Writer) {
	const parts, line = 30, "%8v %9v %16v"
	sample := func() {
		u, err := tb.node().Usage(tb.ctx)
		tb.check(err)
		for _, g := range gauges {
			g.samples = append(g.samples, g.read(u))
		}
	}
	fmt.Fprintf(out, line, "after", "alerts/s", "slowest alert ms")
	for _, g := range gauges {
		fmt.Fprint(out, "  ", g.name)
	}
	fmt.Fprintln(out)
	for part, began := 0, time.Now(); part < parts && tb.ctx.Err() == nil; part++ {
		rate, from := 0, len(gauges[0].samples)
		remaining := d/parts*time.Duration(part+1) - time.Since(began)
		slowest := tb.slowestProbe(func() { rate = pool.drive(tb, remaining, sample) })
		sample()
		fmt.Fprintf(out, line, time.Since(began).Round(time.Second), rate, int(slowest))
		for _, g := range gauges {
			fmt.Fprintf(out, "  %*.1f", len(g.name), g.level(from, len(g.samples)))
		}
		fmt.Fprintln(out)
	}
}

// slowestProbe calls the given function and meanwhile posts a single alert every second. It returns
// the longest notification latency of those alerts, in milliseconds.
func (tb *testbed) slowestProbe(work func()) float64 {
	var slowest time.Duration
	var done atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for !done.Load() && tb.pause(time.Second) {
			slowest = max(slowest, tb.probe(1))
		}
	})
	work()
	done.Store(true)
	wg.Wait()
	return slowest.Seconds() * 1000
}
