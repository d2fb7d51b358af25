package main

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cmd/bench/load"
)

// row is a line of the table. Lower is better in every row.
type row struct {
	title string
	// goal is the highest allowed ratio of Tocsin's value to Alertmanager's in the same
	// run; 0 means none.
	goal float64
}

// limits holds the absolute goals, by row title.
var limits = map[string]float64{changeCost: 2, listingAfterChanges: 2}

const (
	changeCost          = "changing one of 30k silences with 50k alerts, CPU-ms"
	listingAfterChanges = "… CPU of the listing after 200 changes, to the usual"
)

// measurement is a set of rows that come from one run of the servers.
type measurement struct {
	name  string
	nodes int
	// tocsinOnly is set if Alertmanager would need many gigabytes and minutes.
	tocsinOnly bool
	// measure returns a value for each row.
	measure func(*testbed) []float64
	rows    []row
}

func burstRows(nodes string, goal float64) []row {
	return []row{{"burst of 5,000 groups, " + nodes + ", s", goal}, {"… CPU-s", goal}, {"… duplicates", 0}}
}

var measurements = []measurement{
	{name: "post", measure: posts, rows: []row{
		{"first POST of 50k alerts, CPU-s per 100k", 1.0 / 5},
		{"… with the 3 s after it", 0},
		{"refresh, CPU-s per 100k", 1.0 / 20},
		{"resident per alert after refreshes, KiB", 1.0 / 4},
	}},
	{name: "get", measure: gets, rows: []row{
		{"GET /api/v2/alerts, 50k, ms", 1.0 / 20},
		{"GET /api/v2/alerts/groups, 50k, ms", 0},
		{"GET with a matcher that hits 2 %, ms", 0},
	}},
	{name: "burst", measure: burst, rows: burstRows("one node", 1)},
	{name: "burst3", nodes: 3, measure: burst, rows: burstRows("three nodes", 0)},
	{name: "single", measure: single, rows: []row{{"one alert to its webhook, p50, ms", 2}}},
	{name: "silence", measure: silence, rows: []row{{"making a silence, p50, ms", 3}}},
	{name: "silences", tocsinOnly: true, measure: silenceChanges, rows: []row{{changeCost, 0}, {listingAfterChanges, 0}}},
	{name: "million", tocsinOnly: true, measure: million, rows: []row{
		{"1,000,000 alerts: resident, GiB", 0},
		{"… refresh, CPU-s per 100k", 0},
		{"… slowest notification meanwhile, ms", 0},
	}},
}

const (
	// defaultAlerts is the number of alerts unless a row states another.
	defaultAlerts = 50_000
	// settleDelay allows for work that a server does after its last response.
	settleDelay = 3 * time.Second
)

// cost posts the alerts rounds times, and returns the CPU seconds per 100,000 alerts.
func (r *testbed) cost(a load.Alerts, rounds int) float64 {
	return r.cpu(func() {
		for range rounds {
			r.post(a, load.Lifetime)
		}
	}) * 100_000 / float64(rounds*a.Len)
}

func posts(r *testbed) []float64 {
	pods, empty := load.Pods(0, defaultAlerts, time.Now()), r.resident()
	first := r.cost(pods, 1)
	after := r.cpu(func() { r.pause(settleDelay) }) * 100_000 / defaultAlerts
	refresh := r.cost(pods, 10)
	return []float64{first, first + after, refresh, (r.resident() - empty) / 1024 / defaultAlerts}
}

func gets(r *testbed) []float64 {
	r.post(load.Pods(0, defaultAlerts, time.Now()), load.Lifetime)
	r.pause(settleDelay)
	return []float64{r.get(alertsPath, 5, defaultAlerts), r.get(groupsPath, 5, defaultAlerts), r.get(filterPath, 21, defaultAlerts/50)}
}

// burst includes the CPU time of the second after the last webhook, in which deliveries settle.
func burst(r *testbed) []float64 {
	r.pause(settleDelay)
	var took time.Duration
	cpu := r.cpu(func() {
		took = r.probe(5000)
		r.pause(time.Second)
	})
	return []float64{took.Seconds(), cpu, float64(r.sink.Repeats())}
}

func single(r *testbed) []float64 {
	return []float64{medianMillis(201, func(int) time.Duration {
		r.pause(10 * time.Millisecond)
		return r.probe(1)
	})}
}

func silence(r *testbed) []float64 {
	return []float64{medianMillis(201, func(i int) time.Duration {
		body, began := load.Silence(i), time.Now()
		r.check(r.client.Post(r.ctx, r.node().URL+silencesPath, body))
		return time.Since(began)
	})}
}

// silenceChanges adds silences to 30,000 existing ones. The groups have not flushed unless -notify
// is set.
func silenceChanges(r *testbed) []float64 {
	const silences, changes, writers, rounds = 30_000, 200, 16, 5
	add := func(c *load.Client, i int) { r.check(c.Post(r.ctx, r.node().URL+silencesPath, load.Silence(i))) }
	r.post(load.Pods(0, defaultAlerts, time.Now()), time.Hour)
	many := load.NewClient(writers)
	defer many.Close()
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := w; i < silences; i += writers {
				add(many, i)
			}
		})
	}
	wg.Wait()
	r.pause(settleDelay)
	list := func() float64 { return r.cpu(func() { r.get(alertsPath, 1, defaultAlerts) }) }
	list()
	var cost float64
	var before, after []float64
	for round := range rounds {
		before = append(before, list())
		cost += r.cpu(func() {
			for i := range changes {
				add(r.client, silences+round*changes+i)
				r.pause(5 * time.Millisecond) // so that changes are not batched
			}
		})
		after = append(after, list())
	}
	return []float64{cost * 1000 / (rounds * changes), median(after) / median(before)}
}

func million(r *testbed) []float64 {
	pods := load.Pods(0, 1_000_000, time.Now())
	var refresh float64
	slowest := r.slowestProbe(100*time.Millisecond, func() {
		r.post(pods, load.Lifetime)
		r.pause(settleDelay)
		refresh = r.cost(pods, 4)
	})
	return []float64{r.resident() / (1 << 30), refresh, slowest}
}

// slowestProbe posts single alerts during work, and returns the longest notification latency in
// milliseconds.
func (r *testbed) slowestProbe(every time.Duration, work func()) float64 {
	var slowest time.Duration
	var done atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for !done.Load() && r.pause(every) {
			slowest = max(slowest, r.probe(1))
		}
	})
	work()
	done.Store(true)
	wg.Wait()
	return slowest.Seconds() * 1000
}

// medianMillis returns the median of n measured durations, in milliseconds.
func medianMillis(n int, take func(i int) time.Duration) float64 {
	all := make([]float64, n)
	for i := range all {
		all[i] = take(i).Seconds() * 1000
	}
	return median(all)
}

// median sorts all and returns its median.
func median(all []float64) float64 {
	slices.Sort(all)
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
}
