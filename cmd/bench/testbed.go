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
	// notify is set if the groups of load.Pods are notified during the measurement. Those of
	// load.Probes are always notified at once.
	notify bool
	flags  []string
}

// config returns a configuration in which the matching routes come last, so that an alert is tested
// against all others. Each inhibition rule has sources and targets, but no two alerts have the same
// pod, so none is inhibited.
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

// testbed holds running servers, a client and a receiver. The first error cancels its context,
// after which every step returns at once, so measurements need no error handling.
type testbed struct {
	ctx     context.Context
	fail    context.CancelCauseFunc
	cluster *server.Cluster
	client  *load.Client
	sink    *load.Sink
	// probed counts the alerts of load.Probes posted so far.
	probed int
}

// run starts the servers, warms them up, calls measure, and stops them.
func (s setup) run(ctx context.Context, measure func(*testbed)) (err error) {
	r := &testbed{client: load.NewClient(connections), sink: load.NewSink()}
	defer r.sink.Close()
	if r.cluster, err = s.start(ctx, s.config(r.sink.URL)); err != nil {
		return err
	}
	defer r.cluster.Stop()
	defer r.client.Close()
	r.ctx, r.fail = context.WithCancelCause(ctx)
	defer r.fail(nil)
	r.probe(1)
	r.get(alertsPath, 1, 1)
	r.get(groupsPath, 1, 1)
	measure(r)
	return context.Cause(r.ctx)
}

func (s setup) start(ctx context.Context, config string) (*server.Cluster, error) {
	if s.nodes > 1 {
		return server.StartCluster(ctx, s.program, config, s.nodes)
	}
	one, err := server.Start(ctx, s.program, config, append(s.flags, "--cluster.listen-address=")...)
	return &server.Cluster{Nodes: []*server.Server{one}}, err
}

func (r *testbed) check(err error) {
	if err != nil {
		r.fail(err)
	}
}

func (r *testbed) node() *server.Server { return r.cluster.Nodes[0] }

// post sends the alerts to all nodes concurrently, as Prometheus does. They end at now plus ends.
func (r *testbed) post(a load.Alerts, ends time.Duration) {
	var wg sync.WaitGroup
	for _, n := range r.cluster.Nodes {
		wg.Go(func() { r.check(r.client.PostAll(r.ctx, n.URL+alertsPath, a.Ending(ends))) })
	}
	wg.Wait()
}

// probe posts n alerts with a group each, and returns the time until the last one is notified.
func (r *testbed) probe(n int) time.Duration {
	probes := load.Probes(r.probed, n)
	r.probed += n
	began := time.Now()
	r.post(probes, time.Minute) // let them resolve, or their groups would pile up in a long run
	last, err := r.sink.Await(r.ctx, r.probed)
	r.check(err)
	return last.Sub(began)
}

// get returns the median time of a listing, in milliseconds. The response must be large enough to
// hold the given number of alerts.
func (r *testbed) get(path string, times, alerts int) float64 {
	const leastBytes = 300
	return medianMillis(times, func(int) time.Duration {
		began := time.Now()
		size, err := r.client.Get(r.ctx, r.node().URL+path)
		if r.check(err); size < int64(alerts)*leastBytes {
			r.fail(errors.New("alerts are missing in " + path))
		}
		return time.Since(began)
	})
}

// cpu returns the CPU seconds that all nodes use during work.
func (r *testbed) cpu(work func()) float64 {
	before, err := r.cluster.CPU()
	r.check(err)
	work()
	after, err := r.cluster.CPU()
	r.check(err)
	return (after - before).Seconds()
}

// resident returns the first node's resident memory, in bytes.
func (r *testbed) resident() float64 {
	n, err := r.node().Resident()
	r.check(err)
	return float64(n)
}

// pause sleeps for d. It returns false if the measurement has failed.
func (r *testbed) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-r.ctx.Done():
	}
	return r.ctx.Err() == nil
}
