//go:build system

package acceptance_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// rollingCluster is three instances that are replaced one at a time while a simulated Prometheus
// posts to all of them.
type rollingCluster struct {
	t                *testing.T
	hook             *testkit.Sink
	hosts            [3]string
	dirs             [3]string
	alertmanagerPath string

	mu     sync.Mutex
	nodes  [3]*testkit.Node            // guarded by mu
	alerts map[string]testkit.APIAlert // guarded by mu
}

func externalURL(i int) string { return fmt.Sprintf("http://n%d.test", i+1) }

func (r *rollingCluster) flags(i int, peers []int) []string {
	flags := []string{
		"--web.listen-address=" + r.hosts[i] + ":9093", "--cluster.listen-address=" + r.hosts[i] + ":9094",
		"--web.external-url=" + externalURL(i),
	}
	for _, j := range peers {
		flags = append(flags, "--cluster.peer="+r.hosts[j]+":9094")
	}
	return flags
}

func (r *rollingCluster) start(i int, o testkit.NodeOptions) {
	o.Name, o.Dir = fmt.Sprintf("n%d", i+1), r.dirs[i]
	o.Config = config(r.hook, routing{wait: "500ms"})
	n := testkit.StartNode(r.t, o)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes[i] = n
}

func (r *rollingCluster) stop(i int) {
	r.mu.Lock()
	n := r.nodes[i]
	r.nodes[i] = nil
	r.mu.Unlock()
	n.Terminate(r.t, 10*time.Second)
}

// postAlerts posts firing and resolved alerts to every instance until stop is closed, as Prometheus
// does. It ignores errors, because an instance may be stopping.
func (r *rollingCluster) postAlerts(stop <-chan struct{}) {
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		r.mu.Lock()
		nodes := r.nodes
		var alerts []testkit.APIAlert
		for _, a := range r.alerts {
			alerts = append(alerts, a)
		}
		r.mu.Unlock()
		for _, n := range nodes {
			if n != nil && len(alerts) > 0 {
				n.PostAlerts(alerts...)
			}
		}
	}
}

func (r *rollingCluster) fire(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.alerts[name] = testkit.A("alertname", name).API(time.Now())
}

func (r *rollingCluster) resolve(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.alerts[name]
	now := time.Now()
	a.EndsAt = &now
	r.alerts[name] = a
}

// awaitNotification waits for a notification with the given status and alertname.
func (r *rollingCluster) awaitNotification(status, name string) {
	r.t.Helper()
	ok := testkit.Eventually(15*time.Second, 50*time.Millisecond, func() bool { return slices.Contains(r.notifications(), status+" "+name) })
	if !ok {
		r.t.Fatalf("%s was not notified as %s: %v", name, status, r.notifications())
	}
}

// awaitGossip waits until Alertmanager i has received the log entries of all notifications that the
// others sent. An Alertmanager that stops right after a notification may not have gossiped its
// entry, and then the next Alertmanager sends the notification again.
func (r *rollingCluster) awaitGossip(i int) {
	r.t.Helper()
	var want, got float64
	for _, a := range r.hook.Accepted() {
		if a.Message.ExternalURL != externalURL(i) {
			want++
		}
	}
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool {
		got, _ = r.nodes[i].Metric("alertmanager_nflog_gossip_messages_propagated_total")
		return got >= want
	}) {
		r.t.Fatalf("%s received %v log entries, want %v", r.nodes[i].Name, got, want)
	}
}

// notifications returns the status and alertname of each notification, in order.
func (r *rollingCluster) notifications() []string {
	var out []string
	for _, a := range r.hook.Accepted() {
		out = append(out, a.Message.Status+" "+a.Message.GroupLabels["alertname"])
	}
	return out
}

// TestReplacesAlertmanagersOneByOne follows `tocsin help migrating`. Every alert must be notified
// once, whether it fired before the migration, during any phase, or in the gap when no instance was
// notifying.
func TestReplacesAlertmanagersOneByOne(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "migrating from Alertmanager")
	r := &rollingCluster{t: t, hook: testkit.NewSink(t, "hook"), alertmanagerPath: testkit.NeedTool(t, "prometheus-alertmanager"), alerts: make(map[string]testkit.APIAlert)}
	for i := range r.hosts {
		r.hosts[i], r.dirs[i] = testkit.Loopback(), t.TempDir()
	}
	for i := range r.hosts {
		others := slices.DeleteFunc([]int{0, 1, 2}, func(j int) bool { return j == i })
		r.start(i, testkit.NodeOptions{Program: r.alertmanagerPath, Flags: append(r.flags(i, others), "--cluster.peer-timeout=3s"), NoWait: true})
	}
	stop := make(chan struct{})
	var posting sync.WaitGroup
	posting.Go(func() { r.postAlerts(stop) })
	t.Cleanup(func() { close(stop); posting.Wait() })
	r.fire("before")
	r.fire("ends in the gap")
	r.awaitNotification("firing", "before")
	r.awaitNotification("firing", "ends in the gap")

	wait := "--dispatch.start-delay=1h"
	r.awaitGossip(1)
	r.awaitGossip(2)
	r.stop(0)
	r.start(0, testkit.NodeOptions{Flags: append(r.flags(0, nil), wait)})
	r.fire("first phase")
	r.awaitNotification("firing", "first phase")
	id := r.nodes[2].MustSilence(t, testkit.NewSilence("alertname", "silenced", time.Hour))

	r.awaitGossip(2)
	r.stop(1)
	r.start(1, testkit.NodeOptions{Flags: append(r.flags(1, []int{0}), wait)})
	r.fire("second phase")
	r.resolve("first phase")
	r.awaitNotification("firing", "second phase")
	r.awaitNotification("resolved", "first phase")
	time.Sleep(time.Second) // let the last Alertmanager record the notification

	r.resolve("ends in the gap")
	r.stop(2)
	r.fire("in the gap")
	r.fire("silenced")
	r.start(2, testkit.NodeOptions{Flags: r.flags(2, []int{0, 1})})
	r.awaitNotification("firing", "in the gap")
	r.awaitNotification("resolved", "ends in the gap")
	if state, err := silenceState(r.nodes[0], id); state != "active" {
		t.Errorf("the silence created during the migration is %q (%v) on the first node, want active", state, err)
	}

	for i := range 2 {
		r.stop(i)
		r.start(i, testkit.NodeOptions{Flags: r.flags(i, []int{1 - i, 2})})
	}
	r.fire("after")
	r.resolve("before")
	r.awaitNotification("firing", "after")
	r.awaitNotification("resolved", "before")
	time.Sleep(3 * time.Second)
	got := r.notifications()
	slices.Sort(got)
	want := []string{
		"firing after", "firing before", "firing ends in the gap", "firing first phase", "firing in the gap", "firing second phase",
		"resolved before", "resolved ends in the gap", "resolved first phase",
	}
	if !slices.Equal(got, want) {
		t.Errorf("notified %v\nwant %v, each once", got, want)
		for _, a := range r.hook.Accepted() {
			t.Log(a.At.Format(time.StampMilli), a.Message.Status, a.Message.GroupLabels, a.Message.ExternalURL, a.Header.Get("User-Agent"))
		}
	}
}
