package app_test

import (
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
)

var neglectDays = flag.Int("neglect.days", 0, "days of incidents in TestNeglectedCluster, at least 3; 0 means one incident")

// neglectConfig has the default timings. The argument lets a reload change it.
const neglectConfig = `route: {receiver: team, group_by: [alertname, namespace]}
receivers:
  - name: unused-%d
  - name: team
    webhook_configs:
      - url: http://10.0.0.100:80/hook
      - {url: "http://10.0.0.101:80/chat", send_resolved: false}
      - url: http://10.0.0.101:80/404
      - url: http://10.0.0.101:80/503
      - url: http://10.0.0.101:80/hanging
      - url: http://10.0.0.102:80/refused
`

// I29, I30: pods churn, silences and reloads come and go, and four integrations never recover. The daily
// cost stays flat, the working webhook notices nothing, and in the end nothing is left.
func TestNeglectedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNeglectedCluster(t)
		c.post(lastingAlert, c.now().Add(4*time.Minute))
		time.Sleep(31 * time.Second) // so that the integrations have an open incident when they break
		c.breakIntegrations()
		if *neglectDays == 0 {
			c.runIncident(time.Minute)
		} else {
			c.runDays(*neglectDays)
		}
		c.post(lastingAlert, c.now())
		c.reload() // flushes all groups
		time.Sleep(time.Minute)

		c.skip(25 * time.Hour)
		c.waitForZero(15*time.Minute, "alertmanager_dispatcher_aggregation_groups", "tocsin_sends_in_flight", "tocsin_deliveries_pending")
		requests := c.requests()
		for _, n := range c.nodes {
			waitFor(t, 31*time.Minute, "the alerts are collected", func() bool { return n.StoredAlerts() == 0 })
		}
		c.skip(c.nodes[0].opts.Settings.Retention + time.Hour)
		c.waitForZero(2*time.Minute, "tocsin_fsm_ledger_entries", "tocsin_silence_cache_entries")
		if n := c.requests() - requests; n > 0 {
			t.Errorf("%d requests after the last group had ended, want none", n)
		}
	})
}

// lastingAlert keeps one group from ever being quiet.
const lastingAlert = `{"alertname":"CrashLoop","namespace":"ci","pod":"lasting"}`

type neglectedCluster struct {
	*testCluster
	// skipped is the time for which the machines were suspended.
	skipped            atomic.Int64
	isBroken           atomic.Bool
	refusing           *http.Server
	incidents, reloads int
}

func newNeglectedCluster(t *testing.T) *neglectedCluster {
	c := &neglectedCluster{}
	began := time.Now()
	c.testCluster = newTestClusterWith(t, 3, func(n *testNode) {
		writeFile(t, n.opts.Settings.ConfigFile, fmt.Sprintf(neglectConfig, 0))
		n.opts.Registerer = prometheus.NewRegistry()
		n.opts.Logger = slog.New(slog.DiscardHandler)
		n.opts.Now = c.now
		n.opts.Elapsed = func() time.Duration { return c.now().Sub(began) }
		if *neglectDays == 0 {
			n.opts.Settings.Alerts.GCInterval = 10 * time.Second
		}
	})
	c.serve("10.0.0.101")
	c.refusing = c.serve("10.0.0.102")
	return c
}

func (c *neglectedCluster) now() time.Time { return time.Now().Add(time.Duration(c.skipped.Load())) }

// skip suspends all machines, because even an idle virtual day takes minutes. Timers don't advance
// meanwhile, so a reload flushes the groups.
func (c *neglectedCluster) skip(d time.Duration) {
	synctest.Wait()
	c.skipped.Add(int64(d))
	time.Sleep(time.Minute)
	c.reload()
}

func (c *neglectedCluster) serve(ip string) *http.Server {
	listener, err := c.net.Host(ip).Listen(80)
	if err != nil {
		c.t.Fatal(err)
	}
	s := &http.Server{Handler: c}
	go s.Serve(listener)
	c.t.Cleanup(func() { s.Close() })
	return s
}

func (c *neglectedCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	if !c.isBroken.Load() {
		return
	}
	switch r.URL.Path {
	case "/404":
		w.WriteHeader(http.StatusNotFound)
	case "/503":
		w.WriteHeader(http.StatusServiceUnavailable)
	case "/hanging":
		<-r.Context().Done()
	}
}

func (c *neglectedCluster) breakIntegrations() {
	c.isBroken.Store(true)
	c.refusing.Close()
}

func (c *neglectedCluster) reload() {
	c.reloads++
	n := c.nodes[0]
	writeFile(c.t, n.opts.Settings.ConfigFile, fmt.Sprintf(neglectConfig, c.reloads))
	if err := n.Reload(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

// keepPosting posts the lasting alert and the given ones once a minute, as Prometheus does.
func (c *neglectedCluster) keepPosting(d time.Duration, alerts ...string) {
	for range d / time.Minute {
		for _, labels := range append(alerts, lastingAlert) {
			c.post(labels, c.now().Add(4*time.Minute))
		}
		time.Sleep(time.Minute)
	}
}

// runIncident lets three new pods fail for a while. One is in a new group and ends silenced, one is in a
// group that recurs, and one joins the lasting alert.
func (c *neglectedCluster) runIncident(d time.Duration) {
	c.incidents++
	name := fmt.Sprint("job-", c.incidents)
	var pods []string
	for _, namespace := range []string{name, "shop", "ci"} {
		pods = append(pods, fmt.Sprintf(`{"alertname":"CrashLoop","namespace":%q,"pod":%q}`, namespace, name))
	}
	began := time.Now()
	earlier := len(c.receiver.Arrivals())
	c.keepPosting(d, pods...)
	isPromptAndAlone := func(a testkit.Arrival) bool {
		m := a.Message
		return m.GroupLabels["namespace"] == "shop" && len(m.Alerts) == 1 && m.Status == "firing" && a.At.Sub(began) < 31*time.Second
	}
	if !slices.ContainsFunc(c.receiver.Arrivals()[earlier:], isPromptAndAlone) {
		c.t.Fatalf("the working webhook did not get %s alone after group_wait", name)
	}

	silence := fmt.Sprintf(`{"matchers":[{"name":"namespace","value":%q,"isRegex":false}],"startsAt":%q,"endsAt":%q,"createdBy":"t","comment":"t"}`,
		name, c.now().Format(time.RFC3339), c.now().Add(2*time.Hour).Format(time.RFC3339))
	if w := c.nodes[1].do(http.MethodPost, "/api/v2/silences", silence); w.Code != http.StatusOK {
		c.t.Fatalf("creating a silence: %d %s", w.Code, w.Body)
	}
	for _, labels := range pods {
		c.post(labels, c.now())
	}
}

// dailyCost is measured at the end of each day.
type dailyCost struct{ requests, records, alerts, largestEntry int }

// runDays has an incident every hour, and compares the last day with the second.
func (c *neglectedCluster) runDays(days int) {
	var costs []dailyCost
	for day := range days {
		requests := c.requests()
		lastSeq := c.nodes[0].Machine().View().HistorySeq()
		for hour := range 24 {
			c.runIncident(10 * time.Minute)
			if hour%6 == 0 {
				c.reload()
			}
			c.keepPosting(50 * time.Minute)
		}
		cost := dailyCost{requests: c.requests() - requests, records: c.recordsAfter(lastSeq), alerts: c.nodes[0].StoredAlerts()}
		for e := range c.nodes[0].Machine().View().Entries() {
			cost.largestEntry = max(cost.largestEntry, len(e.Must)+len(e.Maybe))
		}
		c.t.Logf("day %d: %+v", day+1, cost)
		costs = append(costs, cost)
	}
	second, last := costs[1], costs[days-1]
	grew := func(before, after int) bool { return after > before+before/5 }
	if grew(second.requests, last.requests) || grew(second.records, last.records) || grew(second.largestEntry, last.largestEntry) {
		c.t.Errorf("the last day cost %+v, want at most a fifth more than the second, %+v", last, second)
	}
}

// recordsAfter counts the stored records of the history that are newer than seq.
func (c *neglectedCluster) recordsAfter(seq uint64) int {
	newest, err := c.nodes[0].Machine().History(model.HistoryQuery{Limit: model.MaxHistoryEntries, Complete: true})
	if err != nil {
		c.t.Fatal(err)
	}
	n := slices.IndexFunc(newest, func(d model.Delivery) bool { return d.Seq <= seq })
	if n < 0 {
		c.t.Fatalf("the newest %d records do not cover a day", len(newest))
	}
	return n
}

func (c *neglectedCluster) requests() int { return c.sum("alertmanager_notification_requests_total") }

// waitForZero waits until the gauges are 0 on all nodes.
func (c *neglectedCluster) waitForZero(timeout time.Duration, gauges ...string) {
	c.t.Helper()
	deadline := time.Now().Add(timeout)
	for _, name := range gauges {
		for c.sum(name) > 0 {
			if time.Now().After(deadline) {
				c.t.Fatalf("%s is %d after %v, want 0", name, c.sum(name), timeout)
			}
			time.Sleep(30 * time.Second)
		}
	}
}

// sum adds up all series of a gauge or a counter on all nodes.
func (c *neglectedCluster) sum(name string) (total int) {
	found := false
	for _, n := range c.nodes {
		families, err := n.opts.Registerer.(prometheus.Gatherer).Gather()
		if err != nil {
			c.t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() != name {
				continue
			}
			found = true
			for _, m := range f.GetMetric() {
				total += int(m.GetGauge().GetValue() + m.GetCounter().GetValue())
			}
		}
	}
	if !found {
		c.t.Fatalf("no metric %s", name)
	}
	return total
}
