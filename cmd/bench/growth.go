package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"tocsin/cmd/bench/load"
)

// size is one row of the growth table.
type size struct{ alerts, silences, routes, rules int }

// sizes vary one dimension at a time.
var sizes = []size{
	{1000, 1, 10, 1},
	{10_000, 1, 10, 1},
	{100_000, 1, 10, 1},
	{1_000_000, 1, 10, 1},
	{10_000, 100, 10, 1},
	{10_000, 10_000, 10, 1},
	{10_000, 1, 500, 1},
	{10_000, 1, 5000, 1},
	{10_000, 1, 10, 30},
	{10_000, 1, 10, 1000},
}

// growth prints the CPU time per alert for each size. A constant time per alert means that the
// total is linear. A listing evaluates routes, inhibition rules and silences for every alert.
func growth(ctx context.Context, s setup, out io.Writer) error {
	t := newTable(out, "alerts", "silences", "routes", "inhibition rules", "first POST, CPU-µs per alert", "refresh", "GET", "GET after one more silence")
	for _, z := range sizes {
		s.routes, s.rules = z.routes, z.rules
		if err := s.run(ctx, func(r *testbed) { t.line(z.measure(r)...) }); err != nil {
			return fmt.Errorf("measure %+v: %w", z, err)
		}
	}
	return t.Flush()
}

func (z size) measure(r *testbed) []any {
	url := r.node().URL + silencesPath
	r.check(r.client.PostAll(r.ctx, url, func(yield func([]byte) bool) {
		for i := 0; i < z.silences && yield(load.Silence(i)); i++ {
		}
	}))
	pods, rounds := load.Pods(0, z.alerts, time.Now()), max(1, 100_000/z.alerts)
	list := func(times int) float64 {
		return r.cpu(func() { r.get(alertsPath, times, z.alerts) }) * 1e6 / float64(times*z.alerts)
	}
	first := r.cost(pods, 1) * 10
	r.pause(time.Second)
	refresh, listed := r.cost(pods, rounds)*10, list(rounds)
	r.check(r.client.Post(r.ctx, url, load.Silence(z.silences)))
	return []any{z.alerts, z.silences, z.routes, z.rules, first, refresh, listed, list(1)}
}
