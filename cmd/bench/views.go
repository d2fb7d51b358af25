package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"tocsin/cmd/bench/load"
	"tocsin/cmd/bench/server"
	"tocsin/fsm/model"
)

const (
	// viewsName selects the cost of the web UI's polls in -rows.
	viewsName = "views"
	// Each round notifies both webhooks of roundGroups groups, as firing and as resolved.
	roundGroups     = 2500
	roundDeliveries = 4 * roundGroups
	// pageCacheTTL outlasts the node's cache of the alerts view.
	pageCacheTTL = 5100 * time.Millisecond
)

const viewsConfig = `route: {receiver: team, group_by: [alertname, id], group_wait: 0s, group_interval: 2s}
receivers:
- {name: team, webhook_configs: [{url: %[1]s/a}, {url: %[1]s/b}]}
- {name: quiet}
`

func viewRows(deliveries int) (rows []row) {
	for _, what := range []string{
		"a firing group", "a resolved group", "the wall, nothing firing", "the home page, nothing firing",
		"Notifications with a filter", "deliveries MATCHER",
	} {
		rows = append(rows, row{title: fmt.Sprintf("%d deliveries: %s, CPU-ms", deliveries, what), absolute: true})
	}
	return rows
}

// compareViews measures viewRows on one node, if they are selected. Alertmanager has no history, so the
// baseline is the same node after its first round.
func (p plan) compareViews(ctx context.Context, log io.Writer) (results []result, _ error) {
	if !slices.Contains(p.selected, viewsName) {
		return nil, nil
	}
	sink := load.NewSink()
	defer sink.Close()
	var small, large []float64
	files := server.Files{server.ConfigFile: fmt.Sprintf(viewsConfig, sink.URL)}
	err := setup{program: p.tocsin, singleNodeFlags: []string{}}.runWith(ctx, files, func(tb *testbed) {
		company := load.Company{Teams: p.teams}
		tb.check(tb.client.PostAll(tb.ctx, tb.node().URL+silencesPath, company.Silences(0, company.NumSilences())))
		for round := range p.deliveries / roundDeliveries {
			alerts := load.Probes(round%2*roundGroups, roundGroups) // groups recur
			tb.notify(alerts, time.Hour, roundGroups)
			tb.notify(alerts, 0, roundGroups)
			if round == 0 {
				small = tb.measureViews()
			}
		}
		large = tb.measureViews()
	})
	if err != nil {
		return nil, fmt.Errorf("measure %s: %w", viewsName, err)
	}
	fmt.Fprintf(log, "%s: %.2f, baseline %.2f\n", viewsName, large, small)
	for i, r := range viewRows(p.deliveries) {
		results = append(results, result{r, sample{large[i]}, sample{small[i]}})
	}
	return results, nil
}

// notify posts alerts, and waits until both webhooks have been notified of their groups.
func (tb *testbed) notify(alerts load.Alerts, lifetime time.Duration, groups int) {
	const sent = `alertmanager_notifications_total{integration="webhook"}`
	want := tb.metric(sent)[0] + float64(2*groups)
	tb.post(alerts, lifetime)
	tb.await(250*time.Millisecond, func() error {
		if got := tb.metric(sent)[0]; got < want {
			return fmt.Errorf("%v notifications were sent, want %v", got, want)
		}
		return nil
	})
}

// measureViews returns a value for each of viewRows.
func (tb *testbed) measureViews() []float64 {
	group := "/group?id=" + model.GroupID("team", `{}:{alertname="Page", id="7"}`)
	alert := load.Probes(7, 1)
	tb.notify(alert, time.Hour, 1)
	tb.pause(settleDelay)
	firing := tb.poll(group, 0)
	tb.notify(alert, 0, 1)
	tb.pause(pageCacheTTL)
	values := []float64{
		firing,
		tb.poll(group, 0),
		tb.poll("/wall", pageCacheTTL),
		tb.poll("/", pageCacheTTL),
		tb.poll("/notifications?receiver=quiet", 0),
	}
	return append(values, medianMillis(3, func(int) time.Duration {
		var own time.Duration
		node := tb.cpu(func() {
			own = tb.command(0, "deliveries", "id=7", "-n", "100", "--address="+tb.node().AdminAddress()).cpu
		})
		return own + time.Duration(node*float64(time.Second))
	}))
}

// poll returns the node's CPU time for a repeated request, in milliseconds.
func (tb *testbed) poll(path string, interval time.Duration) float64 {
	get := func() {
		_, err := tb.client.Get(tb.ctx, tb.node().URL+path)
		tb.check(err)
	}
	get()
	return medianMillis(3, func(int) time.Duration {
		tb.pause(interval)
		return time.Duration(tb.cpu(get) * float64(time.Second))
	})
}
