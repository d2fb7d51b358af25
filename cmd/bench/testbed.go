package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"tocsin/cmd/bench/load"
	"tocsin/cmd/bench/server"
)

const (
	alertsPath   = "/api/v2/alerts"
	groupsPath   = "/api/v2/alerts/groups"
	silencesPath = "/api/v2/silences"
	// filterPath selects one of the 50 namespaces.
	filterPath = alertsPath + "?filter=namespace%3D%22team-07%22"

	// connections is the number of concurrent posts, as from a pair of Prometheus servers.
	connections = 2
)

// setup configures the servers of a measurement.
type setup struct {
	program              server.Program
	nodes, routes, rules int
	// notify is set if the alerts from load.Pods are notified during the measurement. The alerts
	// from load.Probes are always notified immediately.
	notify bool
	flags  []string
}

// config returns the servers' configuration. The routes that match the load come last, so that an
// alert is first tested against all other routes. Each inhibition rule matches both source and
// target alerts, and so has to be evaluated. It never inhibits an alert, because no two alerts have
// the same pod.
func (s setup) config(sink string) string {
	wait := "1h"
	if s.notify {
		wait = "1s"
	}
	var b strings.Builder
	fmt.Fprintf(&b, `receivers:
- {name: team, webhook_configs: [{url: %q}]}
- {name: pager, webhook_configs: [{url: %q, send_resolved: false}]}
route:
  receiver: team
  group_by: [alertname, namespace]
  group_wait: %s
  group_interval: 1m
  routes:
  - {matchers: [alertname="Page"], receiver: pager, group_by: [id], group_wait: 0s}
`, sink, sink+load.ProbePath, wait)
	for i := s.routes - 1; i >= 0; i-- {
		fmt.Fprintf(&b, "  - matchers: [namespace=\"team-%02d\"]\n", i)
	}
	b.WriteString("inhibit_rules:\n")
	for i := range s.rules {
		fmt.Fprintf(&b, `- {source_matchers: [severity="critical", service="svc-%03[1]d"], target_matchers: [severity="warning", service="svc-%03[1]d"], equal: [pod]}`+"\n", i)
	}
	return b.String()
}

// testbed holds running servers, a client and a receiver. The first error cancels its context, and
// every later step returns immediately. Measurements therefore need no error handling.
type testbed struct {
	ctx     context.Context
	fail    context.CancelCauseFunc
	cluster *server.Cluster
	client  *load.Client
	sink    *load.Sink
	// probed is the number of probe alerts posted so far.
	probed int
}

// run starts the servers, warms them up, calls measure, and stops them.
func (s setup) run(ctx context.Context, measure func(*testbed)) (err error) {
	tb := &testbed{client: load.NewClient(connections), sink: load.NewSink()}
	defer tb.sink.Close()
	if tb.cluster, err = s.start(ctx, s.config(tb.sink.URL)); err != nil {
		return err
	}
	defer tb.cluster.Stop()
	defer tb.client.Close()
	tb.ctx, tb.fail = context.WithCancelCause(ctx)
	defer tb.fail(nil)
	tb.probe(1)
	tb.timeListing(alertsPath, 1, 1)
	tb.timeListing(groupsPath, 1, 1)
	measure(tb)
	return context.Cause(tb.ctx)
}

func (s setup) start(ctx context.Context, config string) (*server.Cluster, error) {
	if s.nodes > 1 {
		return server.StartCluster(ctx, s.program, config, s.nodes)
	}
	node, err := server.Start(ctx, s.program, config, append(s.flags, "--cluster.listen-address=")...)
	return &server.Cluster{Nodes: []*server.Server{node}}, err
}

func (tb *testbed) check(err error) {
	if err != nil {
		tb.fail(err)
	}
}

func (tb *testbed) node() *server.Server { return tb.cluster.Nodes[0] }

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

// timeListing requests path repeatedly, and returns the median response time in milliseconds. It
// fails the measurement if a response is too small to contain the expected number of alerts.
func (tb *testbed) timeListing(path string, times, alerts int) float64 {
	const minAlertSize = 300
	return medianMillis(times, func(int) time.Duration {
		began := time.Now()
		size, err := tb.client.Get(tb.ctx, tb.node().URL+path)
		if tb.check(err); size < int64(alerts)*minAlertSize {
			tb.fail(errors.New("alerts are missing in " + path))
		}
		return time.Since(began)
	})
}

// cpu calls the given function and returns the CPU seconds that all nodes used meanwhile.
func (tb *testbed) cpu(work func()) float64 {
	before, err := tb.cluster.CPU()
	tb.check(err)
	work()
	after, err := tb.cluster.CPU()
	tb.check(err)
	return (after - before).Seconds()
}

// resident returns the first node's resident memory, in bytes.
func (tb *testbed) resident() float64 {
	n, err := tb.node().Resident()
	tb.check(err)
	return float64(n)
}

// pause sleeps for d. It returns false if the measurement has failed.
func (tb *testbed) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-tb.ctx.Done():
	}
	return tb.ctx.Err() == nil
}
