//go:build system

package machines_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// trafficInterval is the time between two changes of the traffic.
const trafficInterval = 4 * time.Second

// traffic starts, ends and flaps alerts during a switch. The label step names each group:
//
//   - One group fires throughout, and one flaps.
//   - At each change, a group starts. It ends at the first change after its notification, so each must be notified.
//   - One group has an alert that is never reposted, and others that end after each machine's switch. A program
//     that didn't get the alerts of its predecessor would resolve that group.
type traffic struct {
	*rescue
	source *prometheus
	name   string
	began  time.Time
	// halt ends the changes, and waits for that.
	halt func()
	// ends has the groups that Prometheus has started, except the one that flaps, with the time of their end.
	ends map[string]time.Time
}

func (s *rescue) startTraffic(name string) *traffic {
	t := &traffic{rescue: s, source: s.prometheus, name: name + "-", began: time.Now(), ends: map[string]time.Time{}}
	t.start("steady")
	for _, m := range s.machines {
		t.post(m, "carried", time.Hour, "lasting", "node1", "node2", "node3")
	}
	t.await("steady", "firing")
	t.await("carried", "firing")
	stop := make(chan struct{})
	var changing sync.WaitGroup
	changing.Go(func() {
		for i := 0; ; i++ {
			t.change(i)
			select {
			case <-stop:
				return
			case <-time.After(trafficInterval):
			}
		}
	})
	t.halt = sync.OnceFunc(func() { close(stop); changing.Wait() })
	s.t.Cleanup(t.halt)
	return t
}

func (t *traffic) start(group string) {
	t.ends[group] = time.Time{}
	t.source.traffic.Store(t.name+group, 1)
}

func (t *traffic) end(group string) {
	if t.ends[group].IsZero() {
		t.ends[group] = time.Now()
		t.source.traffic.Store(t.name+group, 0)
	}
}

func (t *traffic) change(i int) {
	for group := range t.ends {
		if group != "steady" && len(t.messages(group)) > 0 {
			t.end(group)
		}
	}
	t.start(fmt.Sprint(i))
	t.source.traffic.Store(t.name+"flapping", 1-i%2)
}

// post posts alerts of a group to the program on one machine. They end after the given time.
func (t *traffic) post(m *machine, group string, left time.Duration, instances ...string) {
	var alerts []testkit.APIAlert
	for _, instance := range instances {
		labels := map[string]string{"alertname": "Traffic", "step": t.name + group, "instance": instance}
		alerts = append(alerts, testkit.APIAlert{Labels: labels, StartsAt: &t.began, EndsAt: new(time.Now().Add(left))})
	}
	body, err := json.Marshal(alerts)
	m.must(err)
	m.write("/root/alerts.json", string(body))
	const options = " -f -H 'Content-Type: application/json' -d @/root/alerts.json"
	m.mustRun("if systemctl is-active -q tocsin; then curl -s --unix-socket /var/lib/tocsin/admin.sock http://localhost/api/v2/alerts" + options +
		"; else " + t.curl("alerts") + options + "; fi")
}

// messages returns the notifications of a group, oldest first.
func (t *traffic) messages(group string) []testkit.Arrival {
	return slices.DeleteFunc(t.sink.Accepted(), func(a testkit.Arrival) bool { return a.Message.GroupLabels["step"] != t.name+group })
}

// await waits until the last notification of a group has a status.
func (t *traffic) await(group, status string) {
	t.t.Helper()
	if !testkit.Eventually(waitTimeout, 100*time.Millisecond, func() bool {
		all := t.messages(group)
		return len(all) > 0 && all[len(all)-1].Message.Status == status
	}) {
		t.t.Fatalf("the group %s is not %s after %d notifications", t.name+group, status, len(t.messages(group)))
	}
}

// checkPages fires groups, and ends them once they have been notified. Each must then be resolved.
func (t *traffic) checkPages(groups ...string) {
	t.t.Helper()
	for _, group := range groups {
		t.start(group)
	}
	for _, group := range groups {
		t.await(group, "firing")
		t.end(group)
	}
	for _, group := range groups {
		t.await(group, "resolved")
	}
}

// checkFailedSwitch runs a switch that must fail. The old program must then have its alerts, and notify.
func (t *traffic) checkFailedSwitch(m *machine, command, old, next string) {
	t.t.Helper()
	out, code := m.try(command)
	if code != 1 || !strings.Contains(out, "rolled back     stop "+old) || strings.Contains(out, "ROLLBACK FAILED") {
		t.t.Fatalf("%s# %s: exit code %d, want 1 and a rollback:\n%s", m.name, command, code, out)
	}
	follow(fmt.Sprintf("systemctl is-active %[1]s; systemctl is-enabled %[1]s; test $(systemctl is-enabled %[2]s) = disabled", old, next), m)
	follow(t.curl("alerts")+" | grep -q lasting || tocsin alert query -o json | grep -q lasting", m)
	t.post(m, "rollback", time.Hour, "only")
	t.await("rollback", "firing")
	t.post(m, "rollback", 0, "only")
	t.await("rollback", "resolved")
}

// afterSwitch checks that a machine has the alert that nobody reposts, and ends another alert of its group.
func (t *traffic) afterSwitch(switched *machine) {
	follow(t.curl("alerts")+" | grep -q lasting", switched)
	for _, m := range t.machines {
		t.post(m, "carried", 0, switched.name)
	}
}

// finish ends all alerts. Each must have been notified, and must be resolved, but not before its end.
func (t *traffic) finish() {
	t.t.Helper()
	t.halt()
	for group := range t.ends {
		if t.ends[group].IsZero() {
			t.await(group, "firing")
		}
	}
	for group := range t.ends {
		t.end(group)
	}
	t.source.traffic.Store(t.name+"flapping", 0)
	t.ends["carried"] = time.Now()
	for _, m := range t.machines {
		t.post(m, "carried", 0, "lasting")
	}
	t.await("flapping", "resolved")
	messages, duplicates := 0, 0
	for group, end := range t.ends {
		t.await(group, "resolved")
		seen := map[string]bool{}
		for _, a := range t.messages(group) {
			if a.Message.Status == "resolved" && a.At.Before(end) {
				t.t.Errorf("the group %s was resolved at %v, but fired until %v", t.name+group, a.At, end)
			}
			var content []string
			for _, alert := range a.Message.Alerts {
				content = append(content, alert.Labels["instance"]+alert.Status)
			}
			slices.Sort(content)
			messages++
			if seen[fmt.Sprint(content)] {
				duplicates++
			}
			seen[fmt.Sprint(content)] = true
		}
	}
	// Alertmanagers repeat a group that resolves while they wait for their turn, so only the second count is the switch's own.
	t.t.Logf("%s*: %d groups got %d notifications, with %d duplicates; the steady group got %d duplicates",
		t.name, len(t.ends), messages, duplicates, len(t.messages("steady"))-2)
}
