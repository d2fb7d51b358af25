package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"tocsin/cmd/bench/load"
	"tocsin/cmd/bench/server"
)

const (
	// planName selects the growth of `config plan` and `config diff` in -rows.
	planName = "plan"
	// growthFactor is the ratio of the two numbers of routes.
	growthFactor = 10
	// exitChanges is the exit code of a plan that would change something.
	exitChanges = 2
)

func planRows(routes int) []row {
	return []row{
		{title: fmt.Sprintf("%d routes: config plan, ms", routes)},
		{title: fmt.Sprintf("%d routes: config diff, ms", routes)},
		{title: fmt.Sprintf("%d routes: peak resident memory, MiB", routes), absolute: true},
	}
}

// compareSizes measures planRows, if they are selected. Alertmanager has no such commands, so the
// baseline is Tocsin with fewer routes.
func (p plan) compareSizes(ctx context.Context, log io.Writer) ([]result, error) {
	if !slices.Contains(p.selected, planName) {
		return nil, nil
	}
	var results []result
	for _, r := range planRows(p.routes) {
		results = append(results, result{row: r})
	}
	for range p.repeats {
		small, smallErr := measurePlan(ctx, p.tocsin, p.routes/growthFactor)
		large, largeErr := measurePlan(ctx, p.tocsin, p.routes)
		if err := errors.Join(smallErr, largeErr); err != nil {
			return nil, fmt.Errorf("measure %s: %w", planName, err)
		}
		fmt.Fprintf(log, "%s: %.2f, baseline %.2f\n", planName, large, small)
		for i := range results {
			results[i].tocsin = append(results[i].tocsin, large[i])
			results[i].baseline = append(results[i].baseline, small[i])
		}
	}
	return results, nil
}

// measurePlan edits one route in a new cluster, and returns a value for each of planRows.
func measurePlan(ctx context.Context, tocsin server.Program, routes int) (values []float64, err error) {
	sink := load.NewSink()
	defer sink.Close()
	files := server.Files{server.ConfigFile: load.RoutesConfig(routes, sink.URL, "30s")}
	err = setup{program: tocsin}.runWith(ctx, files, func(tb *testbed) {
		address := "--address=" + tb.lastNode().AdminAddress()
		edited := tb.file("edited.yml", load.RoutesConfig(routes, sink.URL, "7s"))
		tb.awaitVersion(1)
		planned := tb.command(exitChanges, "config", "plan", edited, address)
		tb.command(0, "config", "apply", edited, address)
		tb.awaitVersion(2)
		diffed := tb.command(0, "config", "diff", address)
		values = []float64{planned.millis(), diffed.millis(), tb.peakResident() / mib}
	})
	return values, err
}

// awaitVersion waits until all of Tocsin's nodes have loaded a version of the configuration, and are idle.
func (tb *testbed) awaitVersion(rev float64) {
	tb.await(100*time.Millisecond, func() error {
		if got := tb.metric("tocsin_config_rev"); slices.Min(got) < rev {
			return fmt.Errorf("the nodes have the versions %v, want %v", got, rev)
		}
		return nil
	})
	tb.pause(settleDelay)
}

// peakResident returns the highest resident memory that any node has had, in bytes.
func (tb *testbed) peakResident() float64 {
	var peak int64
	for _, node := range tb.cluster.Nodes {
		u, err := node.Usage(tb.ctx)
		tb.check(err)
		peak = max(peak, u.PeakResident)
	}
	return float64(peak)
}
