package machines_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
)

// waitTimeout allows for a busy host. The awaited events normally take seconds.
const waitTimeout = 90 * time.Second

// world is three machines, a receiver, and a simulated Prometheus that posts all alerts to every
// machine each second.
type world struct {
	t        *testing.T
	machines []*machine
	sink     *testkit.Sink

	mu     sync.Mutex
	firing map[string]time.Time // start time by alertname
	ended  map[string]time.Time
	names  []string
}

func newWorld(t *testing.T) *world {
	t.Helper()
	createBridge(t)
	w := &world{t: t, firing: map[string]time.Time{}, ended: map[string]time.Time{}}
	w.sink = testkit.NewSinkAt(t, "team", address(1)+":0")
	for i := 1; i <= 3; i++ {
		w.machines = append(w.machines, newMachine(t, i))
	}
	over, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-over:
				return
			case <-time.After(time.Second):
				w.post()
			}
		}
	}()
	t.Cleanup(func() { close(over); <-stopped })
	return w
}

// post sends all firing and resolved alerts to every machine.
func (w *world) post() {
	w.mu.Lock()
	var alerts []testkit.APIAlert
	later := time.Now().Add(2 * time.Minute)
	for name, since := range w.firing {
		a := testkit.APIAlert{Labels: map[string]string{"alertname": name}, StartsAt: &since, EndsAt: &later}
		if end, over := w.ended[name]; over {
			a.EndsAt = &end
		}
		alerts = append(alerts, a)
	}
	w.mu.Unlock()
	var all sync.WaitGroup
	for _, m := range w.machines {
		all.Go(func() { testkit.NewClient("http://" + m.ip + ":9093").PostAlerts(alerts...) }) // some are down
	}
	all.Wait()
}

// fire starts an alert.
func (w *world) fire(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.firing[name] = time.Now()
	w.names = append(w.names, name)
}

// resolveAll resolves all alerts.
func (w *world) resolveAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name := range w.firing {
		if _, over := w.ended[name]; !over {
			w.ended[name] = time.Now()
		}
	}
}

// notificationCount returns the number of notifications in which the alert has the given status.
func (w *world) notificationCount(name, status string) int {
	n := 0
	for _, a := range w.sink.Accepted() {
		for _, alert := range a.Message.Alerts {
			if alert.Labels["alertname"] == name && alert.Status == status {
				n++
			}
		}
	}
	return n
}

// awaitNotified waits until each alert has been notified with the given status.
func (w *world) awaitNotified(status string, names ...string) {
	w.t.Helper()
	for _, name := range names {
		if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { return w.notificationCount(name, status) > 0 }) {
			w.t.Fatalf("no notification that %s is %s", name, status)
		}
	}
}

// awaitQuorum waits until the machines reach each other and have a leader, as an operator would
// before moving to the next machine.
func (w *world) awaitQuorum(machines ...*machine) {
	w.t.Helper()
	for _, m := range machines {
		var last string
		ok := testkit.Eventually(waitTimeout, 200*time.Millisecond, func() bool {
			st, err := m.status()
			last = fmt.Sprintf("%+v %v", st, err)
			q := st.Cluster.Quorum
			return err == nil && q.Held && q.Voters == len(w.machines) && q.Reachable == len(machines) && st.Cluster.Leader != nil
		})
		if !ok {
			w.t.Fatalf("%s does not see a quorum of %d: %s", m.name, len(machines), last)
		}
	}
}

// awaitSettled waits until all notifications are recorded. If a node stops before that, its
// notifications are in doubt and are sent again.
func (w *world) awaitSettled() {
	w.t.Helper()
	for _, m := range w.machines {
		api := testkit.NewClient("http://" + m.ip + ":9093")
		if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { live, ok := api.Metric("tocsin_claims_live"); return ok && live == 0 }) {
			w.t.Fatalf("%s still has live claims", m.name)
		}
	}
}

// leader returns the leader's machine.
func (w *world) leader() *machine {
	w.t.Helper()
	st, err := w.machines[0].status()
	if err != nil || st.Cluster.Leader == nil {
		w.t.Fatalf("no leader: %+v %v", st, err)
	}
	for _, m := range w.machines {
		if m.name == st.Cluster.Leader.Name {
			return m
		}
	}
	w.t.Fatalf("%q leads, which is no machine", st.Cluster.Leader.Name)
	return nil
}

// status returns the output of `tocsin status -o json`.
func (m *machine) status() (model.Status, error) {
	var st model.Status
	out, err := m.run("tocsin status -o json 2>&1")
	if err != nil {
		return st, fmt.Errorf("%w: %s", err, out)
	}
	return st, json.Unmarshal([]byte(out), &st)
}

// property returns a systemd property of tocsin.service.
func (m *machine) property(name string) string {
	m.t.Helper()
	return m.mustRun("systemctl show -p " + name + " --value tocsin.service")
}

// linesContaining returns the trimmed lines of text that contain word.
func linesContaining(text, word string) (out []string) {
	for line := range strings.Lines(text) {
		if strings.Contains(line, word) {
			out = append(out, strings.TrimSpace(line))
		}
	}
	return out
}
