//go:build system

package machines_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
)

// waitTimeout allows for a busy host. The awaited events normally take seconds.
const waitTimeout = 90 * time.Second

// fixture holds three machines, a receiver, and a simulated Prometheus that posts all alerts to
// every machine each second.
type fixture struct {
	t        *testing.T
	machines []*machine
	sink     *testkit.Sink

	mu     sync.Mutex
	firing map[string]time.Time // start time by alertname
	ended  map[string]time.Time // end time by alertname
	names  []string
}

// fixtures numbers the fixtures, so that each has its own network.
var fixtures atomic.Int32

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return newFixtureIn(t, t.TempDir(), t.TempDir(), t.TempDir())
}

// newFixtureIn is like newFixture, with a machine in each of the directories.
func newFixtureIn(t *testing.T, dirs ...string) *fixture {
	t.Helper()
	n := fixtures.Add(1)
	lan := testkit.NewLAN(t, fmt.Sprint("m", n), fmt.Sprint("10.77.", n))
	s := &fixture{t: t, firing: map[string]time.Time{}, ended: map[string]time.Time{}}
	s.sink = testkit.NewSinkAt(t, "team", lan.Addr(1)+":0")
	for i, dir := range dirs {
		s.machines = append(s.machines, newMachine(t, lan, i+1, dir))
	}
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stopping:
				return
			case <-time.After(time.Second):
				s.post()
			}
		}
	}()
	t.Cleanup(func() { close(stopping); <-stopped })
	return s
}

// post sends all firing and resolved alerts to every machine.
func (s *fixture) post() {
	s.mu.Lock()
	var alerts []testkit.APIAlert
	later := time.Now().Add(2 * time.Minute)
	for name, since := range s.firing {
		a := testkit.APIAlert{Labels: map[string]string{"alertname": name}, StartsAt: &since, EndsAt: &later}
		if end, resolved := s.ended[name]; resolved {
			a.EndsAt = &end
		}
		alerts = append(alerts, a)
	}
	s.mu.Unlock()
	var wg sync.WaitGroup
	for _, m := range s.machines {
		wg.Go(func() { testkit.NewClient("http://" + m.ip + ":9093").PostAlerts(alerts...) }) // errors are ignored, because a machine may be down
	}
	wg.Wait()
}

// fire starts an alert.
func (s *fixture) fire(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.firing[name] = time.Now()
	s.names = append(s.names, name)
}

// resolveAll resolves all alerts.
func (s *fixture) resolveAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.firing {
		if _, resolved := s.ended[name]; !resolved {
			s.ended[name] = time.Now()
		}
	}
}

// notificationCount returns the number of notifications in which the alert has the given status.
func (s *fixture) notificationCount(name, status string) int {
	n := 0
	for _, a := range s.sink.Accepted() {
		for _, alert := range a.Message.Alerts {
			if alert.Labels["alertname"] == name && alert.Status == status {
				n++
			}
		}
	}
	return n
}

// awaitNotified waits until each alert has been notified with the given status.
func (s *fixture) awaitNotified(status string, names ...string) {
	s.t.Helper()
	for _, name := range names {
		if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { return s.notificationCount(name, status) > 0 }) {
			s.t.Fatalf("no notification that %s is %s", name, status)
		}
	}
}

// awaitQuorum waits until the machines reach each other and have a leader, as an operator would
// before moving to the next machine.
func (s *fixture) awaitQuorum(machines ...*machine) {
	s.t.Helper()
	for _, m := range machines {
		var last string
		ok := testkit.Eventually(waitTimeout, 200*time.Millisecond, func() bool {
			st, err := m.status()
			last = fmt.Sprintf("%+v %v", st, err)
			q := st.Cluster.Quorum
			return err == nil && q.Held && q.Voters == len(s.machines) && q.Reachable == len(machines) && st.Cluster.Leader != nil
		})
		if !ok {
			s.t.Fatalf("%s does not see a quorum of %d: %s", m.name, len(machines), last)
		}
	}
}

// awaitSettled waits until all notifications are recorded. If a node stopped before that, the
// cluster would not know whether its notifications arrived, and would send them again.
func (s *fixture) awaitSettled() {
	s.t.Helper()
	for _, m := range s.machines {
		api := testkit.NewClient("http://" + m.ip + ":9093")
		if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { live, ok := api.Metric("tocsin_claims_live"); return ok && live == 0 }) {
			s.t.Fatalf("%s still has live claims", m.name)
		}
	}
}

// leader returns the leader's machine.
func (s *fixture) leader() *machine {
	s.t.Helper()
	st, err := s.machines[0].status()
	if err != nil || st.Cluster.Leader == nil {
		s.t.Fatalf("no leader: %+v %v", st, err)
	}
	for _, m := range s.machines {
		if m.name == st.Cluster.Leader.Name {
			return m
		}
	}
	s.t.Fatalf("the leader %q is not one of the machines", st.Cluster.Leader.Name)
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
