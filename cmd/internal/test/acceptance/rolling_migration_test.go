//go:build system

package acceptance_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

const (
	// flapHold is the shortest time for which a flapping alert keeps its state after the pager has learned of it.
	flapHold = 3 * time.Second
	// switchTimeout allows for an election, and for a node that notifies without a quorum.
	switchTimeout = 90 * time.Second
)

// run replaces the program of instance i, and keeps its flags and data, as in a container. "" stands for Tocsin.
func (r *rollingCluster) run(i int, program string) {
	r.t.Helper()
	if r.nodes[i] != nil {
		r.stop(i)
	}
	r.start(i, testkit.NodeOptions{Program: program, Flags: append(r.flags(i, []int{0, 1, 2}), "--cluster.peer-timeout=1s"), NoWait: true})
}

// inBackground runs f until its channel is closed. It returns a function that closes it, and waits for f.
func (r *rollingCluster) inBackground(f func(stop <-chan struct{})) (halt func()) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { f(stop) })
	halt = sync.OnceFunc(func() { close(stop); running.Wait() })
	r.t.Cleanup(halt)
	return halt
}

// forget stops the reposts of an alert, as Prometheus does 15 minutes after its end.
func (r *rollingCluster) forget(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.alerts, name)
}

// incident returns whether the pager has an open incident for an alert, and when it last heard of the alert.
func (r *rollingCluster) incident(name string) (isOpen bool, at time.Time) {
	for _, a := range r.hook.Accepted() {
		if a.Message.GroupLabels["alertname"] == name {
			isOpen, at = a.Message.Status == "firing", a.At
		}
	}
	return isOpen, at
}

// await waits until the incidents of the alerts are open, or closed.
func (r *rollingCluster) await(wantOpen bool, names ...string) {
	r.t.Helper()
	for _, name := range names {
		if !testkit.Eventually(switchTimeout, 100*time.Millisecond, func() bool { isOpen, _ := r.incident(name); return isOpen == wantOpen }) {
			r.t.Fatalf("the incident of %q is open: %v, want %v", name, !wantOpen, wantOpen)
		}
	}
}

// flap fires and resolves alerts. Each keeps its state until the pager has it, so a lost page or resolve is never
// overtaken by the next change. The returned function ends the changes, and checks and resolves the alerts.
func (r *rollingCluster) flap(names ...string) (finish func()) {
	isFiring, changes := make(map[string]bool), 0
	halt := r.inBackground(func(stop <-chan struct{}) {
		for {
			select {
			case <-stop:
				return
			case <-time.After(flapHold / 10):
			}
			for i, name := range names {
				isOpen, at := r.incident(name)
				if isOpen != isFiring[name] || time.Since(at) < flapHold+time.Duration(i)*time.Second {
					continue
				}
				if isOpen {
					r.resolve(name)
				} else {
					r.fire(name)
				}
				isFiring[name] = !isOpen
				changes++
			}
		}
	})
	return func() {
		r.t.Helper()
		halt()
		for _, name := range names {
			if isFiring[name] {
				r.await(true, name)
				r.resolve(name)
			}
		}
		r.await(false, names...)
		r.t.Logf("%d alerts changed %d times", len(names), changes)
	}
}

// exchange replaces the program of each instance. One alert starts with each replacement, and another ends.
func (r *rollingCluster) exchange(program, phase string, beforeLast func()) {
	r.t.Helper()
	for i := range r.nodes {
		starts, ends := fmt.Sprint(phase, " starts ", i), fmt.Sprint(phase, " ends ", i)
		r.fire(ends)
		r.await(true, ends)
		if i == len(r.nodes)-1 {
			beforeLast()
		}
		r.fire(starts)
		r.resolve(ends)
		r.run(i, program)
		r.await(true, starts)
		r.await(false, ends)
		r.resolve(starts)
	}
}

// awaitSilence waits until a silence has the given state on all instances.
func (r *rollingCluster) awaitSilence(id, want string) {
	r.t.Helper()
	for _, n := range r.nodes {
		if !testkit.Eventually(switchTimeout, 100*time.Millisecond, func() bool { state, _ := silenceState(n, id); return state == want }) {
			r.t.Fatalf("the silence %s is not %s on %s", id, want, n.Name)
		}
	}
}

// TestExchangesOnlyTheProgram switches three Alertmanagers to Tocsin and back, as a change of their image does.
// No page may be lost, no incident may stay open, and no silenced alert may be notified. Duplicates are allowed.
func TestExchangesOnlyTheProgram(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "migrating from Alertmanager")
	const tocsin = ""
	alertmanager := testkit.NeedTool(t, "prometheus-alertmanager")
	r := &rollingCluster{t: t, hook: testkit.NewSink(t, "pager"), alerts: make(map[string]testkit.APIAlert)}
	for i := range r.hosts {
		r.hosts[i], r.dirs[i] = testkit.Loopback(), t.TempDir()
	}
	for i := range r.hosts {
		r.run(i, alertmanager)
	}
	silence := func(n *testkit.Node, name string) string {
		return n.MustSilence(t, testkit.NewSilence("alertname", name, time.Hour))
	}
	kept, expired := silence(r.nodes[0], "muted throughout"), silence(r.nodes[0], "expired in Tocsin")
	r.awaitSilence(kept, "active")
	r.awaitSilence(expired, "active")
	r.inBackground(r.postAlerts)
	for _, name := range []string{"muted throughout", "steady", "returns"} {
		r.fire(name)
	}
	finishFlapping := r.flap("flaps 1", "flaps 2", "flaps 3")
	r.await(true, "steady", "returns")

	var late string
	r.exchange(tocsin, "forward", func() { late = silence(r.nodes[2], "muted by the last Alertmanager") })
	(&testkit.Cluster{Nodes: r.nodes[:]}).AwaitVoters(t, 3, switchTimeout)
	added := silence(r.nodes[1], "muted in Tocsin")
	r.awaitSilence(expired, "active")
	r.nodes[1].DeleteSilence(expired)
	r.awaitSilence(late, "active")
	r.awaitSilence(added, "active")
	r.awaitSilence(expired, "expired")
	for _, name := range []string{"muted by the last Alertmanager", "muted in Tocsin", "opened by Tocsin"} {
		r.fire(name)
	}
	r.resolve("returns")
	r.await(false, "returns")
	r.await(true, "opened by Tocsin")
	r.forget("returns")

	// No Alertmanager sees this alert fire, so only the log tells them of its incident.
	r.forget("opened by Tocsin")
	r.exchange(alertmanager, "back", func() {})
	r.resolve("opened by Tocsin")
	r.fire("returns")
	r.fire("expired in Tocsin")
	r.await(true, "returns", "expired in Tocsin", "steady")

	finishFlapping()
	for _, name := range []string{"returns", "expired in Tocsin", "steady"} {
		r.resolve(name)
	}
	for _, a := range r.hook.Accepted() {
		name := a.Message.GroupLabels["alertname"]
		if strings.HasPrefix(name, "muted") {
			t.Errorf("the silenced alert %q was notified", name)
		} else {
			r.await(false, name)
		}
	}
}
