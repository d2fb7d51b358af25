package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"tocsin/cmd/bench/load"
)

// scale is the size of the load in one row of the growth table.
type scale struct{ alerts, silences, routes, rules int }

// scales lists the loads to measure. They vary one dimension at a time.
var scales = []scale{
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

// measureGrowth prints the CPU time per alert at each scale. If the time per alert stays constant,
// the total cost grows linearly. Listings are included because they evaluate routes, inhibition
// rules and silences for every alert.
func measureGrowth(ctx context.Context, s setup, out io.Writer) error {
	t := newTable(out, "alerts", "silences", "routes", "inhibition rules", "first POST, CPU-µs per alert", "refresh", "GET", "GET after one more silence")
	for _, sc := range scales {
		s.routes, s.rules = sc.routes, sc.rules
		if err := s.run(ctx, func(tb *testbed) { t.addRow(sc.measure(tb)...) }); err != nil {
			return fmt.Errorf("measure %+v: %w", sc, err)
		}
	}
	return t.Flush()
}

func (sc scale) measure(tb *testbed) []any {
	url := tb.node().URL + silencesPath
	tb.check(tb.client.PostAll(tb.ctx, url, func(yield func([]byte) bool) {
		for i := 0; i < sc.silences && yield(load.Silence(i)); i++ {
		}
	}))
	pods, rounds := load.Pods(0, sc.alerts, time.Now()), max(1, 100_000/sc.alerts)
	list := func(times int) float64 {
		return tb.cpu(func() { tb.timeListing(alertsPath, times, sc.alerts) }) * 1e6 / float64(times*sc.alerts)
	}
	firstPost := tb.postCost(pods, 1) * 10
	tb.pause(time.Second)
	refresh, listed := tb.postCost(pods, rounds)*10, list(rounds)
	tb.check(tb.client.Post(tb.ctx, url, load.Silence(sc.silences)))
	return []any{sc.alerts, sc.silences, sc.routes, sc.rules, firstPost, refresh, listed, list(1)}
}
