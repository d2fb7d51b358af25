package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"tocsin/cmd/bench/load"
	"tocsin/cmd/bench/server"
)

// fleet is a set of alerts in a hundred parts. Every second, the oldest part resolves and a new one
// fires.
type fleet struct {
	parts    []load.Alerts
	next     int
	replaced time.Time
}

func (f *fleet) grow() {
	const part = defaultAlerts / 100
	f.parts = append(f.parts, load.Pods(f.next, part, time.Now()))
	f.next, f.replaced = f.next+part, time.Now()
}

// drive posts alerts for d and returns the rate per second. It posts as fast as the server responds
// for 80% of the time, and pauses for the rest. It calls sample about once a second.
func (f *fleet) drive(r *testbed, d time.Duration, sample func()) int {
	began, posted := time.Now(), 0
	for time.Since(began) < d && r.ctx.Err() == nil {
		round := time.Now()
		if time.Since(f.replaced) >= time.Second {
			r.post(f.parts[0], 0)
			f.parts = f.parts[1:]
			f.grow()
			sample()
		}
		for _, p := range f.parts {
			r.post(p, load.Lifetime)
			posted += p.Len
		}
		r.pause(time.Since(round) / 4)
	}
	return int(float64(posted) / time.Since(began).Seconds())
}

// gauge samples a resource that must not grow.
type gauge struct {
	name string
	read func(server.Usage) float64
	// level summarizes samples. File sizes follow a sawtooth and use the maximum; other gauges use
	// the median.
	level   func([]float64) float64
	samples []float64
}

func newGauges(r *testbed) []*gauge {
	const mib = 1 << 20
	file := func(title, name string) *gauge {
		return &gauge{name: title + " MiB", level: slices.Max[[]float64], read: func(h server.Usage) float64 { return float64(h.Disk[name]) / mib }}
	}
	return []*gauge{
		{name: "resident MiB", level: median, read: func(server.Usage) float64 { return r.resident() / mib }},
		{name: "goroutines", level: median, read: func(h server.Usage) float64 { return float64(h.Goroutines) }},
		{name: "open files", level: median, read: func(h server.Usage) float64 { return float64(h.Files) }},
		file("raft.db", "raft.db"), file("snapshot", "state.bin"), file("state.db", "state.db"),
		file("local.db", "local.db"), file("alerts.wal", "alerts.wal"),
	}
}

// between returns the level of samples[from:to].
func (g *gauge) between(from, to int) float64 { return g.level(slices.Clone(g.samples[from:to])) }

// checkFlat prints the level of each gauge in each third of the run, and returns an error if any
// grew. The first third is the warm-up. The last may exceed the second by 20% plus 0.5; steady
// growth from zero would add 50%.
func checkFlat(gauges []*gauge, out io.Writer) error {
	t := newTable(out, "what", "first third", "second", "last", "flat")
	var grew []string
	for _, g := range gauges {
		n, flat := len(g.samples), "yes"
		second, last := g.between(n/3, 2*n/3), g.between(2*n/3, n)
		if last > 1.2*second+0.5 {
			grew, flat = append(grew, g.name), "NO"
		}
		t.line(g.name, g.between(0, n/3), second, last, flat)
	}
	if err := t.Flush(); err != nil || len(grew) == 0 {
		return err
	}
	return fmt.Errorf("not flat: %s", strings.Join(grew, ", "))
}

// soak keeps one node at 80% load for d, with alerts that fire, are notified and resolve. It prints
// the node's resource usage thirty times, and fails if it grows. File sizes level off after about
// ten minutes, so a run much shorter than thirty minutes fails.
func soak(ctx context.Context, s setup, d time.Duration, out io.Writer) error {
	// Both are short, so that old alerts and history expire during the run.
	s.notify, s.flags = true, []string{"--alerts.gc-interval=1m", "--data.retention=5m"}
	return s.run(ctx, func(r *testbed) {
		var f fleet
		for f.next < defaultAlerts {
			f.grow()
		}
		gauges := newGauges(r)
		if f.watch(r, d, gauges, out); r.ctx.Err() == nil {
			r.check(checkFlat(gauges, out))
		}
	})
}

// watch drives the load for d and samples the gauges. It prints their levels thirty times.
func (f *fleet) watch(r *testbed, d time.Duration, gauges []*gauge, out io.Writer) {
	const parts, line = 30, "%8v %9v %16v"
	sample := func() {
		h, err := r.node().Usage(r.ctx)
		r.check(err)
		for _, g := range gauges {
			g.samples = append(g.samples, g.read(h))
		}
	}
	fmt.Fprintf(out, line, "after", "alerts/s", "slowest alert ms")
	for _, g := range gauges {
		fmt.Fprint(out, "  ", g.name)
	}
	fmt.Fprintln(out)
	for part, began := 0, time.Now(); part < parts && r.ctx.Err() == nil; part++ {
		rate, from := 0, len(gauges[0].samples)
		left := d/parts*time.Duration(part+1) - time.Since(began)
		slowest := r.slowestProbe(time.Second, func() { rate = f.drive(r, left, sample) })
		sample()
		fmt.Fprintf(out, line, time.Since(began).Round(time.Second), rate, int(slowest))
		for _, g := range gauges {
			fmt.Fprintf(out, "  %*.1f", len(g.name), g.between(from, len(g.samples)))
		}
		fmt.Fprintln(out)
	}
}
