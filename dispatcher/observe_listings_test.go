package dispatcher_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/sender"
)

const inhibitRules = `
inhibit_rules:
- source_matchers: [sev = critical]
  target_matchers: [sev = warning]
  equal: [job]
`

func TestStatusAtOnce(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h")+inhibitRules, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a sev=warning job=x")
		a := recordOf(n, "a sev=warning job=x")
		expectStatus := func(want string) {
			t.Helper()
			st := n.Status(a, time.Now())
			got := fmt.Sprint(st.State, " silenced ", len(st.SilencedBy), " inhibited ", len(st.InhibitedBy))
			if got != want {
				t.Errorf("status = %s, want %s", got, want)
			}
		}
		expectStatus("active silenced 0 inhibited 0")
		tc.silences.put("s1", "a", time.Now(), time.Now().Add(time.Hour))
		expectStatus("suppressed silenced 1 inhibited 0")
		n.fire("src sev=critical job=x")
		expectStatus("suppressed silenced 1 inhibited 1")
		if by := n.Status(a, time.Now()).InhibitedBy[0]; by != fmt.Sprintf("%016x", recordOf(n, "src sev=critical job=x").Fingerprint) {
			t.Errorf("InhibitedBy = %s, want the fingerprint of src", by)
		}
		tc.silences.put("s1", "a", tc.t0, time.Now().Add(-time.Millisecond))
		time.Sleep(sec)
		n.resolve("src sev=critical job=x")
		expectStatus("active silenced 0 inhibited 0")
	})
}

func TestStatusBeforeAnyConfiguration(t *testing.T) {
	d := dispatcher.New(dispatcher.Options{Store: alert.NewStore(alert.Options{}), Options: sender.Options{Outbox: &outboxHandle{outboxFile: newOutboxFile()}}})
	a := newAlert("a", time.Now(), time.Now().Add(time.Hour), time.Now())
	if res := d.Post([]alert.Alert{a}); len(res.Changes) != 1 {
		t.Errorf("Post() = %+v, want one change", res)
	}
	if st := d.Status(&a, time.Now()); st.State != dispatcher.StateUnprocessed || d.Groups(dispatcher.GroupFilter{}) != nil || d.Describer(time.Now())(alert.NewRecord(a)).Receivers != nil {
		t.Errorf("Status() = %+v, want unprocessed, with no groups and no receivers (groups: %v, receivers: %v)", st, d.Groups(dispatcher.GroupFilter{}), d.Describer(time.Now())(alert.NewRecord(a)).Receivers)
	}
	if err := d.Stop(t.Context()); err != nil {
		t.Error(err)
	}
}

const twoReceivers = `
route:
  receiver: first
  group_by: [job]
  group_wait: 1s
  group_interval: 10s
  routes:
  - receiver: second
    matchers: [alertname =~ "a|b"]
    group_by: [alertname]
    continue: true
  - receiver: first
receivers:
- name: first
  webhook_configs: [{url: http://localhost/}]
- name: second
`

func TestGroups(t *testing.T) {
	withCluster(t, 1, twoReceivers, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("b job=y instance=2", "a job=y instance=1", "c job=x")
		show := func(f dispatcher.GroupFilter) []string {
			var out []string
			for _, g := range n.Groups(f) {
				s := g.Receiver + g.Labels.String()
				for _, a := range g.Alerts {
					s += " " + a.Alert.Name() + "(" + string(a.Status.State) + ")" + strings.Join(a.Receivers, "+")
				}
				out = append(out, s)
			}
			return out
		}
		want := []string{
			`first{job="x"} c(active)first`,
			`first{job="y"} a(active)first+second b(active)first+second`,
			`second{alertname="a"} a(active)first+second`,
			`second{alertname="b"} b(active)first+second`,
		}
		if got := show(dispatcher.GroupFilter{}); !slices.Equal(got, want) {
			t.Errorf("got\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
		}
		got := show(dispatcher.GroupFilter{
			Receiver: func(name string) bool { return name == "first" },
			Alert:    func(a *alert.Alert, _ dispatcher.AlertStatus) bool { return a.Name() == "a" },
		})
		if want := []string{`first{job="y"} a(active)first`}; !slices.Equal(got, want) {
			t.Errorf("filtered groups = %v, want only alert a at receiver first", got)
		}
		if got := n.Describer(time.Now())(alert.NewRecord(*recordOf(n, "a job=y instance=1"))).Receivers; !slices.Equal(got, []string{"second", "first"}) {
			t.Errorf("Receivers = %v, want [second first]", got)
		}
		// Resolved alerts are hidden at once, before they are notified.
		n.resolve("c job=x")
		time.Sleep(time.Nanosecond)
		if got := show(dispatcher.GroupFilter{}); len(got) != 3 {
			t.Errorf("after c resolved, groups = %v, want three", got)
		}
	})
}

// If all alerts of a group are inhibited, the group does not count as muted by time intervals.
func TestInhibitedBeforeMuted(t *testing.T) {
	// The bubble begins at midnight, UTC.
	conf := replaceOnce(simpleConfig("1s", "10s", "4h"), "  group_by", "  routes:\n  - {receiver: hook, matchers: [sev = warning], active_time_intervals: [day]}\n  group_by") + inhibitRules + `
time_intervals: [{name: day, time_intervals: [{times: [{start_time: "08:00", end_time: "18:00"}]}]}]
`
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		muted := func() (by []string) {
			for _, g := range n.Groups(dispatcher.GroupFilter{}) {
				by = append(by, g.MutedBy...)
			}
			return by
		}
		n.fire("a sev=warning job=x")
		if by := muted(); !slices.Equal(by, []string{"day"}) {
			t.Errorf("muted by %q outside of the active times, want day", by)
		}
		n.fire("src sev=critical job=x")
		if by := muted(); by != nil {
			t.Errorf("muted by %q, though its only alert is inhibited", by)
		}
	})
}

// A group without integrations is created and removed like any other.
func TestReceiverWithoutIntegrations(t *testing.T) {
	withCluster(t, 1, twoReceivers, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a job=x")
		tc.sleepUntil(5 * sec)
		n.resolve("a job=x")
		tc.sleepUntil(30 * sec)
		tc.expect("1s first firing a", "11s first resolved a")
		if gs := n.Groups(dispatcher.GroupFilter{Resolved: true}); len(gs) != 0 {
			t.Errorf("groups left: %+v", gs)
		}
		if got := gauge(t, n, "alertmanager_dispatcher_aggregation_groups"); got != 0 {
			t.Errorf("the gauge counts %v groups, want 0", got)
		}
		for rec := range n.store.All() {
			if rec.Holds() != 0 {
				t.Error("a record is still held")
			}
		}
	})
}

func TestEmptyInhibitionRule(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h")+"\ninhibit_rules:\n-\n", func(tc *testCluster) {
		tc.nodes[0].fire("a", "b")
		tc.sleepUntil(5 * sec)
		tc.expect("1s hook firing a,b")
	})
}

// A refresh only updates the store.
func TestRefreshTouchesNoGroup(t *testing.T) {
	withCluster(t, 1, simpleConfig("1s", "10s", "4h"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a")
		batch := []alert.Alert{newAlert("a", tc.t0, time.Now().Add(2*time.Hour), time.Now().Add(sec))}
		if res := n.Post(batch); len(res.Changes) != 0 || res.Refreshed != 1 {
			t.Errorf("Post() = %+v, want one refresh and no change", res)
		}
		if allocs := testing.AllocsPerRun(100, func() {
			batch[0].UpdatedAt++
			batch[0].EndsAt++
			n.Post(batch)
		}); allocs > 2 {
			t.Errorf("%v allocations per refresh, want at most 2", allocs)
		}
	})
}

// The caches of listings are invalidated by a change of the group, and by a reload.
func TestListingsFollowChanges(t *testing.T) {
	withCluster(t, 1, twoReceivers, func(tc *testCluster) {
		n := tc.nodes[0]
		expectListing := func(want string) {
			t.Helper()
			var got []string
			for _, a := range n.Groups(dispatcher.GroupFilter{Resolved: true})[0].Alerts {
				got = append(got, fmt.Sprint(a.Alert.Name(), " ", a.Status.State, a.Receivers))
			}
			if strings.Join(got, ", ") != want {
				t.Errorf("got %q, want %s", got, want)
			}
		}
		n.fire("y sev=warning")
		expectListing("y active[first]")
		n.fire("x sev=critical")
		expectListing("x active[first], y active[first]")
		tc.ledger.setConfig(2)
		n.apply(2, strings.ReplaceAll(twoReceivers, "first", "other")+inhibitRules)
		expectListing("x active[other], y suppressed[other]")
		tc.sleepUntil(5 * sec)
		n.resolve("x sev=critical")
		tc.sleepUntil(30 * sec)
		expectListing("y active[other]")
	})
}
