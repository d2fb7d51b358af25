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
	t     *testing.T
	hook  *testkit.Sink
	hosts [3]string
	dirs  [3]string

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
	a.Labels, a.EndsAt = map[string]string{"alertname": name}, &now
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

// notifications returns the status and alertname of each notification, in order.
func (r *rollingCluster) notifications() []string {
	var out []string
	for _, a := range r.hook.Accepted() {
		out = append(out, a.Message.Status+" "+a.Message.GroupLabels["alertname"])
	}
	return out
}
