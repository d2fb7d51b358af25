package main

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cmd/bench/load"
)

// row is a line of the result table. In every row, a lower value is better.
type row struct {
	title string
	// goal is the highest allowed ratio of Tocsin's value to Alertmanager's in the same run. It is
	// 0 if the row has no such goal.
	goal float64
}

// limits holds the goals that are absolute values rather than ratios, by row title.
var limits = map[string]float64{
	changeCost: 2, listingAfterChanges: 2, historyTime: 100, historySize: 60,
	viewOfAlerts: 100, viewOfAlertsSize: 60, viewOfGroups: 100, viewOfGroupsSize: 60,
}

const (
	changeCost          = "changing one of 30k silences with 50k alerts, CPU-ms"
	listingAfterChanges = "… CPU of a listing after 200 changes, relative to before"
	historyTime         = "History view, 300 groups, ms"
	historySize         = "… History view compressed, kB"
)

// measurement is a set of rows that come from one run of the servers.
type measurement struct {
	name  string
	nodes int
	// tocsinOnly is set if the measurement skips Alertmanager, which would need many gigabytes of
	// memory and many minutes.
	tocsinOnly bool
	// notify is set if the measurement needs notifications for its bulk alerts, even without -notify.
	notify bool
	// measure returns a value for each row.
	measure func(*testbed) []float64
	rows    []row
}

func burstRows(nodes string, goal float64) []row {
	return []row{{"burst of 5,000 groups, " + nodes + ", s", goal}, {"… CPU-s", goal}, {"… duplicates", 0}}
}

var measurements = []measurement{
	{name: "post", measure: measurePosts, rows: []row{
		{"first POST of 50k alerts, CPU-s per 100k", 1.0 / 5},
		{"… with the 3 s after it", 0},
		{"refresh, CPU-s per 100k", 1.0 / 20},
		{"resident per alert after refreshes, KiB", 1.0 / 4},
	}},
	{name: "get", measure: measureListings, rows: []row{
		{"GET /api/v2/alerts, 50k, ms", 1.0 / 20},
		{"GET /api/v2/alerts/groups, 50k, ms", 0},
		{"GET with a matcher that hits 2 %, ms", 0},
	}},
	{name: "burst", measure: measureBurst, rows: burstRows("one node", 1)},
	{name: "burst3", nodes: 3, measure: measureBurst, rows: burstRows("three nodes", 0)},
	{name: "single", measure: measureSingleAlert, rows: []row{{"one alert to its webhook, p50, ms", 2}}},
	{name: "silence", measure: measureSilence, rows: []row{{"making a silence, p50, ms", 3}}},
	{name: "idle", nodes: 3, measure: measureIdle, rows: []row{{"idle, three nodes, millicores per node", 0}}},
	{name: "silences", tocsinOnly: true, measure: measureSilenceChanges, rows: []row{{changeCost, 0}, {listingAfterChanges, 0}}},
	{name: "alerts-view", tocsinOnly: true, measure: measureAlertsView, rows: []row{
		{viewOfAlerts, 0},
		{viewOfAlertsSize, 0},
		{viewOfGroups, 0},
		{viewOfGroupsSize, 0},
	}},
	{name: "history", tocsinOnly: true, notify: true, measure: measureHistory, rows: []row{{historyTime, 0}, {"… CPU-ms", 0}, {historySize, 0}}},
	{name: "million", tocsinOnly: true, measure: measureMillion, rows: []row{
		{"1,000,000 alerts: resident, GiB", 0},
		{"… refresh, CPU-s per 100k", 0},
		{"… slowest notification meanwhile, ms", 0},
	}},
}

const (
	// defaultAlerts is the number of alerts that most measurements use.
	defaultAlerts = 50_000
	// settleDelay is how long to wait for the background work that a server does after its last
	// response.
	settleDelay = 3 * time.Second
)

// postCost posts the alerts once per round, and returns the CPU seconds used per 100,000 alerts.
func (tb *testbed) postCost(a load.Alerts, rounds int) float64 {
	return tb.cpu(func() {
		for range rounds {
			tb.post(a, load.Lifetime)
		}
	}) * 100_000 / float64(rounds*a.Len)
}

func measurePosts(tb *testbed) []float64 {
	pods, empty := load.Pods(0, defaultAlerts, time.Now()), tb.resident()
	first := tb.postCost(pods, 1)
	after := tb.cpu(func() { tb.pause(settleDelay) }) * 100_000 / defaultAlerts
	refresh := tb.postCost(pods, 10)
	return []float64{first, first + after, refresh, (tb.resident() - empty) / 1024 / defaultAlerts}
}

func measureListings(tb *testbed) []float64 {
	tb.post(load.Pods(0, defaultAlerts, time.Now()), load.Lifetime)
	tb.pause(settleDelay)
	return []float64{tb.timeListing(alertsPath, 5, defaultAlerts), tb.timeListing(groupsPath, 5, defaultAlerts), tb.timeListing(filterPath, 21, defaultAlerts/50)}
}

// measureBurst measures a burst of 5,000 groups. The CPU time includes one second after the last
// webhook, because the servers are still recording the deliveries then.
func measureBurst(tb *testbed) []float64 {
	tb.pause(settleDelay)
	var took time.Duration
	cpu := tb.cpu(func() {
		took = tb.probe(5000)
		tb.pause(time.Second)
	})
	return []float64{took.Seconds(), cpu, float64(tb.sink.Duplicates())}
}

func measureSingleAlert(tb *testbed) []float64 {
	return []float64{medianMillis(201, func(int) time.Duration {
		tb.pause(10 * time.Millisecond)
		return tb.probe(1)
	})}
}

func measureSilence(tb *testbed) []float64 {
	return []float64{medianMillis(201, func(i int) time.Duration {
		body, began := load.Silence(i), time.Now()
		tb.check(tb.client.Post(tb.ctx, tb.node().URL+silencesPath, body))
		return time.Since(began)
	})}
}

// measureIdle measures a cluster that receives no requests. It first waits until the nodes have
// stopped gossiping about their start.
func measureIdle(tb *testbed) []float64 {
	const warmUp, period = 15 * time.Second, 20 * time.Second
	tb.pause(warmUp)
	return []float64{tb.cpu(func() { tb.pause(period) }) * 1000 / period.Seconds() / float64(len(tb.cluster.Nodes))}
}

// measureSilenceChanges measures the cost of adding silences to 30,000 existing ones. By default,
// the groups are still in their group_wait during the measurement. With -notify, they have already
// flushed.
func measureSilenceChanges(tb *testbed) []float64 {
	const silences, changes, writers, rounds = 30_000, 200, 16, 5
	add := func(c *load.Client, i int) { tb.check(c.Post(tb.ctx, tb.node().URL+silencesPath, load.Silence(i))) }
	tb.post(load.Pods(0, defaultAlerts, time.Now()), time.Hour)
	parallelClient := load.NewClient(writers)
	defer parallelClient.Close()
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := w; i < silences; i += writers {
				add(parallelClient, i)
			}
		})
	}
	wg.Wait()
	tb.pause(settleDelay)
	list := func() float64 { return tb.cpu(func() { tb.timeListing(alertsPath, 1, defaultAlerts) }) }
	list()
	var cost float64
	var before, after []float64
	for round := range rounds {
		before = append(before, list())
		cost += tb.cpu(func() {
			for i := range changes {
				add(tb.client, silences+round*changes+i)
				tb.pause(5 * time.Millisecond) // so that changes are not batched
			}
		})
		after = append(after, list())
	}
	return []float64{cost * 1000 / (rounds * changes), median(after) / median(before)}
}

// measureHistory measures the History view with 5,000 alerts in 200 notified groups, and 100 further
// groups with one alert each.
func measureHistory(tb *testbed) []float64 {
	tb.post(load.Pods(0, 5000, time.Now()), load.Lifetime)
	tb.probe(100 - tb.probed)
	tb.pause(settleDelay)
	const requests = 21
	var size int64
	var took float64
	cpu := tb.cpu(func() {
		took = medianMillis(requests, func(int) time.Duration {
			began := time.Now()
			n, err := tb.client.GetCompressed(tb.ctx, tb.node().URL+"/history")
			tb.check(err)
			size = n
			return time.Since(began)
		})
	})
	return []float64{took, cpu * 1000 / requests, float64(size) / 1000}
}

func measureMillion(tb *testbed) []float64 {
	pods := load.Pods(0, 1_000_000, time.Now())
	var refresh float64
	slowest := tb.slowestProbe(100*time.Millisecond, func() {
		tb.post(pods, load.Lifetime)
		tb.pause(settleDelay)
		refresh = tb.postCost(pods, 4)
	})
	return []float64{tb.resident() / (1 << 30), refresh, slowest}
}

// slowestProbe calls the given function and meanwhile posts a single alert at each interval. It
// returns the longest notification latency of those alerts, in milliseconds.
func (tb *testbed) slowestProbe(interval time.Duration, work func()) float64 {
	var slowest time.Duration
	var done atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for !done.Load() && tb.pause(interval) {
			slowest = max(slowest, tb.probe(1))
		}
	})
	work()
	done.Store(true)
	wg.Wait()
	return slowest.Seconds() * 1000
}

// medianMillis returns the median of n measured durations, in milliseconds.
func medianMillis(n int, measure func(i int) time.Duration) float64 {
	values := make([]float64, n)
	for i := range values {
		values[i] = measure(i).Seconds() * 1000
	}
	return median(values)
}

// median sorts values and returns their median.
func median(values []float64) float64 {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
