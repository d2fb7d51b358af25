package dispatcher_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// I1: a new key notifies again, once, even if the node that sent the last message is gone.
func TestNewKeyNotifiesAgain(t *testing.T) {
	before := incidentConfig(routeTo("pager", "db", ""))
	withCluster(t, 3, before, func(tc *testCluster) {
		tc.fire(dbAlert)
		tc.sleepUntil(5 * minute)
		tc.removeLastSender()
		for i := range 2 {
			tc.edit(withService(before, "pager", "right"))
			tc.sleepUntil(10*minute + 10*minute*time.Duration(i))
			tc.expectByKey("1 firing a; 1 firing a")
		}
	})
}

// Route labels are the same on all nodes, so any node can tell that one has changed.
func TestNewKeyFromRouteLabel(t *testing.T) {
	conf := func(service string) string {
		return incidentConfig(routeTo("pager", "db", "labels: {service: "+service+"}")) + withTemplate
	}
	withCluster(t, 3, conf("wrong"), func(tc *testCluster) {
		tc.fire(dbAlert)
		tc.sleepUntil(5 * minute)
		tc.removeLastSender()
		tc.edit(conf("right"))
		tc.sleepUntil(20 * minute)
		tc.expectByKey("1 firing a; 1 firing a")
	})
}

// The message to a new key doesn't postpone an escalation.
func TestNewKeyKeepsEscalationTimer(t *testing.T) {
	withCluster(t, 3, escalationConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(10 * minute)
		tc.edit(strings.Replace(escalationConfig, "http://localhost/", "http://localhost/?service=right", 1))
		tc.sleepUntil(20 * minute)
		tc.expect("10s hook firing a", "10m0s hook firing a", "15m10s leads firing a")
	})
}

// removeLastSender stops the node that sent the last notification.
func (tc *testCluster) removeLastSender() {
	last := tc.lastNotification().node
	i := slices.IndexFunc(tc.nodes, func(n *node) bool { return n.id == last })
	tc.nodes[i].stop()
	tc.nodes = slices.Delete(tc.nodes, i, i+1)
}

// An entry from an earlier release has no fingerprint. Only a real change may notify again.
func TestEntryWithoutFingerprint(t *testing.T) {
	before := incidentConfig(routeTo("pager", "db|web", ""))
	split := incidentConfig(routeTo("pager", "db", "") + routeTo("pager", "web", ""))
	for edited, want := range map[string]int{before: 1, split: 1, withService(before, "pager", "right"): 2} {
		withCluster(t, 3, before, func(tc *testCluster) {
			tc.fire(dbAlert, webAlert)
			tc.sleepUntil(5 * minute)
			tc.dropFingerprints()
			tc.restartAll(before)
			tc.sleepUntil(6 * minute)
			tc.edit(edited)
			tc.sleepUntil(20 * minute)
			if got := tc.notifications(); len(got) != want {
				t.Errorf("notified %v, want %d notifications", got, want)
			}
		})
	}
}

func (tc *testCluster) dropFingerprints() {
	tc.ledger.mu.Lock()
	defer tc.ledger.mu.Unlock()
	for key, e := range tc.ledger.entries {
		without := *e
		without.Data = e.Data.WithAddress("")
		tc.ledger.entries[key] = &without
	}
}

// keyFileCluster is a cluster in which each node reads its own file for the address of "hook".
type keyFileCluster struct {
	*testCluster
	dir string
}

// withKeyFiles runs a test in which alert a was notified at 10 s, and five minutes have passed.
func withKeyFiles(t *testing.T, keys [3]string, f func(keyFileCluster)) {
	dir := t.TempDir()
	withCluster(t, 3, fallbackConfig, func(tc *testCluster) {
		kc := keyFileCluster{tc, dir}
		for i, key := range keys {
			kc.write(key, tc.nodes[i])
		}
		kc.reload()
		tc.fire("a")
		tc.sleepUntil(5 * minute)
		f(kc)
	})
}

func (kc keyFileCluster) write(key string, nodes ...*node) {
	for _, n := range nodes {
		if err := os.WriteFile(filepath.Join(kc.dir, string(n.id)), []byte(key), 0o600); err != nil {
			kc.t.Fatal(err)
		}
	}
}

func (kc keyFileCluster) reload() {
	for _, n := range kc.nodes {
		n.apply(1, fmt.Sprintf(`
route: {receiver: hook, group_wait: 10s, group_interval: 1m}
receivers:
- {name: hook, webhook_configs: [{url_file: %q}]}
- {name: sms, webhook_configs: [{url: "http://localhost/"}]}`, filepath.Join(kc.dir, string(n.id)))+
			tocsinSeparator+"receivers: {hook: {fallback: {after: 5m, to: sms}}}")
	}
}

// restart replaces the processes, and calls meanwhile while none runs.
func (kc keyFileCluster) restart(meanwhile func()) {
	kc.restartAll("route: {receiver: none}\nreceivers: [{name: none}]")
	meanwhile()
	kc.reload()
}

func TestKeyFiles(t *testing.T) {
	same, different := [3]string{"x", "x", "x"}, [3]string{"x", "y", "z"}
	for name, c := range map[string]struct {
		keys    [3]string
		event   func(keyFileCluster)
		resends int
	}{
		"new key":             {same, func(kc keyFileCluster) { kc.write("new", kc.nodes...) }, 1},
		"new key and reload":  {same, func(kc keyFileCluster) { kc.write("new", kc.nodes...); kc.reload() }, 1},
		"new key and restart": {same, func(kc keyFileCluster) { kc.restart(func() { kc.write("new", kc.nodes...) }) }, 1},
		"sender is gone":      {same, func(kc keyFileCluster) { kc.removeLastSender(); kc.write("new", kc.nodes...) }, 1},
		"new key on one node": {same, func(kc keyFileCluster) { kc.write("new", kc.nodes[2]) }, 1},
		"briefly empty": {same, func(kc keyFileCluster) {
			kc.write("", kc.nodes...)
			kc.sleepUntil(7 * minute)
			kc.write("x\n", kc.nodes...)
		}, 0},
		"nodes differ":             {different, func(kc keyFileCluster) { kc.reload() }, 0},
		"nodes differ and restart": {different, func(kc keyFileCluster) { kc.restart(func() {}) }, 0},
		"nodes swap their keys":    {different, func(kc keyFileCluster) { kc.write("y", kc.nodes[0]); kc.write("x", kc.nodes[1]) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withKeyFiles(t, c.keys, func(kc keyFileCluster) {
				c.event(kc)
				kc.sleepUntil(40 * minute)
				if got := kc.notifications(); len(got) != 1+c.resends {
					t.Errorf("notified %v, want %d resends", got, c.resends)
				}
			})
		})
	}
}

// A bad key on one node leaves the integration working, so its fallback must not be notified.
func TestBadKeyFileOnOneNode(t *testing.T) {
	withKeyFiles(t, [3]string{"x", "x", "x"}, func(kc keyFileCluster) {
		kc.nodes[2].respond = failsWith("503")
		kc.write("bad", kc.nodes[2])
		kc.sleepUntil(40 * minute)
		kc.expectMessages("hook firing a", "hook firing a")
		if requests := kc.requestTimes(); slices.Max(requests) > 7*minute {
			t.Errorf("requests at %v, want none after another node has taken over", requests)
		}
	})
}

// Shared incidents follow a repaired file without a reload.
func TestRepairedKeyFileSharesIncident(t *testing.T) {
	dir := keyFiles(t, "one", "two")
	without := func(receiver, name string) string {
		return routeTo(receiver, ".+", "continue: true, routes: [{matchers: [alertname="+name+"], receiver: none}]")
	}
	conf := strings.NewReplacer(
		`pager, webhook_configs: [{url: "http://localhost/"`, `pager, webhook_configs: [{url_file: `+filepath.Join(dir, "one"),
		`chat, webhook_configs: [{url: "http://localhost/"`, `chat, webhook_configs: [{url_file: `+filepath.Join(dir, "two"),
	).Replace(incidentConfig(without("pager", "b") + without("chat", "a")))
	withCluster(t, 3, conf, func(tc *testCluster) {
		if err := os.WriteFile(filepath.Join(dir, "one"), []byte("http://localhost/two"), 0o600); err != nil {
			t.Fatal(err)
		}
		tc.fire(dbAlert, webAlert)
		tc.sleepUntil(2 * minute)
		tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Hour))
		tc.resolve(dbAlert)
		tc.sleepUntil(10 * minute)
		tc.expectSentTo("pager", "10s pager firing a")
	})
}

func TestFingerprint(t *testing.T) {
	a := config.Address{Digest: "d", Templates: `{{ .RouteLabels.key }}`}
	routeWith := func(team, runbook string) *route.Route {
		return &route.Route{Labels: []model.Pair{{Name: "key", Value: `{{ routeLabels "team" }}`}, {Name: "runbook", Value: runbook}, {Name: "team", Value: team}}}
	}
	secret, rt := []byte("secret"), routeWith("db", "x")
	e := &model.Entry{Data: model.Data{}.WithAddress(dispatcher.Fingerprint(secret, "n1", a, rt))}
	if !dispatcher.WentElsewhere(e, secret, a, routeWith("web", "x")) || dispatcher.WentElsewhere(e, secret, a, routeWith("db", "y")) {
		t.Error("the address must depend on exactly the route labels that it reads")
	}
	if dispatcher.WentElsewhere(e, []byte("partner"), a, rt) {
		t.Error("another cluster has compared the fingerprint")
	}
	if other := dispatcher.Fingerprint(nil, "n1", a, rt); other[:8] == e.Address()[:8] {
		t.Error("the fingerprint can be computed without the secret")
	}
}

// The messages to a new key wait for the limit like repeats, so that a rotation delays no new alert for long.
func TestNewAlertOvertakesResendsToNewKey(t *testing.T) {
	withCluster(t, 3, limitConfig, func(tc *testCluster) {
		tc.postStorm(25)
		tc.sleepUntil(35 * minute)
		tc.edit(strings.Replace(limitConfig, "http://localhost/", "http://localhost/?service=right", 1))
		tc.sleepUntil(37 * minute)
		tc.fire("new job=new")
		tc.sleepUntil(47 * minute)
		if got := tc.notifications(); !slices.ContainsFunc(got, func(n notification) bool { return n.firing == "new" }) {
			t.Errorf("notified %v, want the new alert in the next period", got)
		}
		tc.sleepUntil(70 * minute)
		if got := tc.stormNotifications(); len(got) != 50 {
			t.Errorf("%d messages about 25 groups, want two for each", len(got))
		}
	})
}
