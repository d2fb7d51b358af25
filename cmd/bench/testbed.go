package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"tocsin/cmd/bench/load"
	"tocsin/cmd/bench/server"
	"tocsin/dispatcher/loop"
)

const (
	alertsPath   = "/api/v2/alerts"
	silencesPath = "/api/v2/silences"

	clusterSize = 3
	// connections is the number of concurrent posts, as from a pair of Prometheus servers.
	connections = 2

	// awaitTimeout is long because an overloaded Alertmanager lets flushes time out, and tries
	// again only at the next group_interval.
	awaitTimeout = 10 * time.Minute

	mib = 1 << 20
	gb  = 1e9
)

// setup configures the servers of a measurement.
type setup struct {
	program server.Program
	// isBaseline is set for the program that Tocsin is compared with.
	isBaseline bool
	// singleNodeFlags, if set, runs one node with these flags instead of a cluster.
	singleNodeFlags []string
}

// smallConfig returns a configuration with a route for each of the 50 namespaces of load.Pods. The
// inhibition rule matches both source and target alerts, and so has to be evaluated. It never
// inhibits an alert, because no two alerts have the same pod.
func smallConfig(sink string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `receivers:
- {name: team, webhook_configs: [{url: %q}]}
- {name: pager, webhook_configs: [{url: %q, send_resolved: false}]}
route:
  receiver: team
  group_by: [alertname, namespace]
  group_wait: 1s
  group_interval: 1m
  routes:
  - {matchers: [alertname="Page"], receiver: pager, group_by: [id], group_wait: 0s}
`, sink, sink+load.ProbePath)
	for i := 49; i >= 0; i-- {
		fmt.Fprintf(&b, "  - matchers: [namespace=\"team-%02d\"]\n", i)
	}
	b.WriteString(`inhibit_rules:
- {source_matchers: [severity="critical", service="svc-000"], target_matchers: [severity="warning", service="svc-000"], equal: [pod]}
`)
	return b.String()
}

// testbed holds running servers, a client and a receiver. The first error cancels its context, and
// every later step returns immediately. Measurements therefore need no error handling.
type testbed struct {
	ctx     context.Context
	fail    context.CancelCauseFunc
	cluster *server.Cluster
	client  *load.Client
	// cli is the path of the command-line client.
	cli string
	// sink is nil unless the servers have the small configuration.
	sink *load.Sink
	// probed is the number of probe alerts posted so far.
	probed     int
	isBaseline bool
}

// run is like runWith, but uses the small configuration and warms the servers up.
func (s setup) run(ctx context.Context, measure func(*testbed)) error {
	sink := load.NewSink()
	defer sink.Close()
	return s.runWith(ctx, server.Files{server.ConfigFile: smallConfig(sink.URL)}, func(tb *testbed) {
		tb.sink = sink
		tb.probe(1)
		tb.list(alertsPath, 1)
		measure(tb)
	})
}

// runWith starts the servers with the given files, calls measure, and stops them.
func (s setup) runWith(ctx context.Context, files server.Files, measure func(*testbed)) error {
	cluster, err := s.start(ctx, files)
	if err != nil {
		return err
	}
	defer cluster.Stop()
	tb := &testbed{cluster: cluster, client: load.NewClient(connections), cli: s.program.CLI, isBaseline: s.isBaseline}
	defer tb.client.Close()
	tb.ctx, tb.fail = context.WithCancelCause(ctx)
	defer tb.fail(nil)
	measure(tb)
	return context.Cause(tb.ctx)
}

func (s setup) start(ctx context.Context, files server.Files) (*server.Cluster, error) {
	if s.singleNodeFlags == nil {
		return server.StartCluster(ctx, s.program, files, clusterSize)
	}
	node, err := server.Start(ctx, s.program, files, append(s.singleNodeFlags, "--cluster.listen-address=")...)
	return &server.Cluster{Nodes: []*server.Server{node}}, err
}

func (tb *testbed) check(err error) {
	if err != nil {
		tb.fail(err)
	}
}

func (tb *testbed) node() *server.Server { return tb.cluster.Nodes[0] }

func (tb *testbed) lastNode() *server.Server { return tb.cluster.Nodes[len(tb.cluster.Nodes)-1] }

// post sends the alerts to all nodes concurrently, as Prometheus does. The alerts expire after the
// given lifetime.
func (tb *testbed) post(a load.Alerts, lifetime time.Duration) {
	var wg sync.WaitGroup
	for _, n := range tb.cluster.Nodes {
		wg.Go(func() { tb.check(tb.client.PostAll(tb.ctx, n.URL+alertsPath, a.EndingIn(lifetime))) })
	}
	wg.Wait()
}

// probe posts n alerts, each in its own group, and returns how long it took until all were
// notified.
func (tb *testbed) probe(n int) time.Duration {
	probes := load.Probes(tb.probed, n)
	tb.probed += n
	began := time.Now()
	tb.post(probes, time.Minute) // let them resolve, or their groups would pile up in a long run
	last, err := tb.sink.Await(tb.ctx, tb.probed)
	tb.check(err)
	return last.Sub(began)
}

// list gets the path from one node. It fails the measurement if the response is too small to
// contain the expected number of alerts.
func (tb *testbed) list(path string, alerts int) {
	const minAlertSize = 300
	size, err := tb.client.Get(tb.ctx, tb.node().URL+path)
	tb.check(err)
	if size < int64(alerts)*minAlertSize {
		tb.fail(errors.New("alerts are missing in the listing"))
	}
}

// metric returns each node's value of a metric.
func (tb *testbed) metric(selector string) []float64 {
	var values []float64
	for _, node := range tb.cluster.Nodes {
		value, err := node.Metric(selector)
		tb.check(err)
		values = append(values, value)
	}
	return values
}

// leaderTerm returns the Raft term, and fails if Tocsin has no leader. It returns 0 for the baseline.
func (tb *testbed) leaderTerm() float64 {
	if tb.isBaseline {
		return 0
	}
	term := slices.Max(tb.metric("tocsin_raft_term"))
	if !slices.Contains(tb.metric("tocsin_raft_leader"), 1) {
		tb.fail(fmt.Errorf("no leader in term %v", term))
	}
	return term
}

// await polls the condition until it returns nil. It fails the measurement after awaitTimeout.
func (tb *testbed) await(interval time.Duration, condition func() error) {
	began := time.Now()
	for tb.pause(interval) {
		err := condition()
		if err == nil {
			return
		}
		if time.Since(began) > awaitTimeout {
			tb.fail(fmt.Errorf("after %v: %w", awaitTimeout, err))
		}
	}
}

// cpu calls the given function and returns the CPU seconds that the mean node used meanwhile.
func (tb *testbed) cpu(work func()) float64 {
	before := tb.totalCPU()
	work()
	return tb.totalCPU() - before
}

// totalCPU returns the CPU seconds that the mean node has used since it started.
func (tb *testbed) totalCPU() float64 { return mean(tb, (*server.Server).CPU) / float64(time.Second) }

// resident returns the mean resident memory of the nodes, in bytes.
func (tb *testbed) resident() float64 { return mean(tb, (*server.Server).Resident) }

// anonymous is like resident, but leaves out file pages.
func (tb *testbed) anonymous() float64 { return mean(tb, (*server.Server).Anonymous) }

// written returns the bytes that the mean node has written to disk since it started.
func (tb *testbed) written() float64 { return mean(tb, (*server.Server).Written) }

// mean reads a value from each node, and returns the mean.
func mean[T ~int64](tb *testbed, read func(*server.Server) (T, error)) float64 {
	var sum T
	for _, node := range tb.cluster.Nodes {
		value, err := read(node)
		tb.check(err)
		sum += value
	}
	return float64(sum) / float64(len(tb.cluster.Nodes))
}

// pause sleeps for d. It returns false if the measurement has failed.
func (tb *testbed) pause(d time.Duration) bool {
	loop.Sleep(tb.ctx, d)
	return tb.ctx.Err() == nil
}
