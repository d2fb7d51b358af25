package dispatcher_test

import (
	"strings"
	"testing"
	"time"
)

func TestRouteEdits(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	const first = "1 firing a,b; "
	resolveAll := func(tc *testCluster) { tc.resolve(dbAlert, webAlert) }
	resolveOneByOne := func(tc *testCluster) { tc.resolve(dbAlert); tc.sleepUntil(15 * minute); tc.resolve(webAlert) }
	for name, c := range map[string]struct {
		// routes are those after the edit, with R for the receiver.
		routes string
		event  func(*testCluster)
		// pager and chat are the notifications that each receiver should get after the first, or
		// "-" for none. An empty chat means the same as pager.
		pager, chat string
	}{
		"matcher":           {routeTo("R", "db|web|x", ""), resolveOneByOne, "1 firing b resolved a; 1 resolved b", ""},
		"moved route":       {"{routes: [" + routeTo("R", "db|web", "") + "]}", resolveAll, "1 resolved a,b", ""},
		"without a quorum":  {routeTo("R", ".+", ""), func(tc *testCluster) { partition(3, tc.nodes...); resolveAll(tc) }, "1 resolved a,b", ""},
		"new alert":         {routeTo("R", ".+", ""), func(tc *testCluster) { tc.fire("c team=x"); tc.sleepUntil(15 * minute); resolveAll(tc) }, "1 firing a,b,c; 1 firing c resolved a,b", ""},
		"repeat":            {routeTo("R", ".+", ""), func(tc *testCluster) { tc.sleepUntil(35 * minute); resolveAll(tc) }, "1 firing a,b; 1 resolved a,b", ""},
		"the next incident": {routeTo("R", ".+", ""), func(tc *testCluster) { resolveAll(tc); tc.sleepUntil(15 * minute); tc.fire(dbAlert) }, "1 resolved a,b; 2 firing a", ""},
		"two edits":         {routeTo("R", ".+", ""), func(tc *testCluster) { tc.editRoutes(""); tc.sleepUntil(15 * minute); resolveAll(tc) }, "1 resolved a,b", "-"},
		"deleted route":     {"", resolveOneByOne, "1 resolved a,b", "-"},
		"split":             {routeTo("R", "db", "") + routeTo("R", "web", "group_wait: 6m"), resolveOneByOne, "2 firing a; 3 firing b; 2 resolved a; 3 resolved b; 1 resolved a,b", "2 resolved a; 3 resolved b"},
		"narrowed":          {routeTo("R", "db", ""), func(tc *testCluster) { tc.resolve(dbAlert) }, "1 resolved a", ""},
		"regrouped": {
			routeTo("R", "db", "group_by: [team]"), resolveOneByOne,
			"2 firing a; 2 resolved a; 1 resolved a,b", "2 firing a; 2 resolved a",
		},
	} {
		for receiver, want := range map[string]string{"pager": c.pager, "chat": c.chat} {
			t.Run(name+"/"+receiver, func(t *testing.T) {
				withCluster(t, 3, incidentConfig(routeTo(receiver, "db|web", "")), func(tc *testCluster) {
					tc.fire(dbAlert, webAlert)
					tc.sleepUntil(5 * minute)
					tc.editRoutes(strings.ReplaceAll(c.routes, "R", receiver))
					tc.sleepUntil(10 * minute)
					c.event(tc)
					tc.sleepUntil(max(25*minute, time.Since(tc.t0)+3*minute))
					if want == "" {
						want = c.pager
					}
					tc.expectByKey(strings.TrimSuffix(first+want, "; -"))
				})
			})
		}
	}
}

// A node that starts after an edit, without alerts, finds the former key in the ledger.
func TestRouteEditAcrossRestart(t *testing.T) {
	for name, routes := range map[string]string{"matcher": routeTo("pager", ".+", ""), "deleted": ""} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, incidentConfig(routeTo("pager", "db", "")), func(tc *testCluster) {
				tc.fire(dbAlert)
				tc.sleepUntil(5 * minute)
				tc.nodes[0].stop()
				tc.nodes = nil
				tc.addNode(0, 1).apply(1, incidentConfig(routes))
				tc.fire(dbAlert)
				tc.sleepUntil(10 * minute)
				tc.resolve(dbAlert)
				tc.sleepUntil(15 * minute)
				tc.expectByKey("1 firing a; 1 resolved a")
			})
		})
	}
}

// I1: an alert that resolved and fired again while its route was gone is notified again.
func TestRestoredRouteNotifiesAgain(t *testing.T) {
	withCluster(t, 3, incidentConfig(routeTo("chat", "db", "")), func(tc *testCluster) {
		tc.fire(dbAlert)
		tc.sleepUntil(5 * minute)
		tc.editRoutes("")
		tc.resolve(dbAlert)
		tc.sleepUntil(10 * minute)
		tc.fire(dbAlert)
		tc.editRoutes(routeTo("chat", "db", ""))
		tc.sleepUntil(15 * minute)
		tc.expectByKey("1 firing a; 1 firing a")
	})
}

// A new receiver is not told of an alert that ended before the edit, not even after a second edit.
func TestRouteEditOmitsEndedAlerts(t *testing.T) {
	withCluster(t, 3, incidentConfig(routeTo("chat", "db|web", "")), func(tc *testCluster) {
		tc.fire(dbAlert, webAlert)
		tc.sleepUntil(2 * minute)
		tc.resolve(dbAlert)
		for _, at := range []time.Duration{5 * minute, 10 * minute} {
			tc.sleepUntil(at)
			tc.editRoutes(routeTo("pager", ".+", ""))
		}
		tc.sleepUntil(15 * minute)
		tc.resolve(webAlert)
		tc.sleepUntil(20 * minute)
		tc.expectByKey("1 firing a,b; 1 firing b resolved a; 2 firing b; 2 resolved b")
	})
}

// Alert b gets its own route, and the end of a then resolves their incident. If b opened it again under the
// former key, it would swallow the next notification of that key's group.
func TestSplitGroupLeavesResolvedKey(t *testing.T) {
	split := routeTo("pager", ".+", "routes: ["+routeTo("pager", "web", "group_interval: 97s")+"]")
	withCluster(t, 3, incidentConfig(routeTo("pager", ".+", "")), func(tc *testCluster) {
		tc.fire(dbAlert, webAlert)
		tc.sleepUntil(5 * minute)
		tc.editRoutes(split)
		tc.sleepUntil(7*minute + 30*sec)
		tc.resolve(dbAlert)
		tc.sleepUntil(12 * minute)
		tc.editRoutes(split)
		tc.sleepUntil(15 * minute)
		tc.fire("c team=db")
		tc.sleepUntil(20 * minute)
		tc.expectByKey("1 firing a,b; 2 firing b; 1 resolved a; 1 firing c")
	})
}

// The member on call has acknowledged both alerts. Alert b gets its own incident, because the end of a resolves theirs.
func TestSplitGroupOfRotation(t *testing.T) {
	acked, conf := &acks{}, rotationConfig("", "ann: {resolve_muted: true}")
	withCluster(t, 3, conf, func(tc *testCluster) {
		tc.fire("a", "b")
		tc.sleepUntil(minute)
		acked.set(acked.recordFor(tc, time.Hour, "a", "b"))
		tc.edit(replaceOnce(conf, "4h}", "4h, routes: [{matchers: [alertname=b], group_interval: 97s}]}"))
		tc.sleepUntil(4 * minute)
		tc.resolve("a")
		tc.sleepUntil(12 * minute)
		tc.expectByKey("1 firing a,b; 2 firing b; 1 resolved a")
		tc.resolve("b")
		tc.sleepUntil(16 * minute)
		if open, _ := tc.openIncidents("ann"); len(open) > 0 {
			t.Errorf("open incidents = %v, want none", open)
		}
	}, acked.use)
}

// The member off call knows only b, so her incident stays open. That must not make b reopen the resolved incident of
// the member on call, which would swallow c. Without resolve_muted, the split itself doesn't notify b again.
func TestSplitGroupAfterHandover(t *testing.T) {
	conf := rotationConfig("", "ann: {resolve_muted: false}\n  bob: {resolve_muted: false}")
	withCluster(t, 3, conf, func(tc *testCluster) {
		tc.fire("b")
		tc.sleepUntil(25 * minute)
		tc.fire("a")
		tc.sleepUntil(30 * minute)
		tc.edit(replaceOnce(conf, "4h}", "4h, routes: [{matchers: [alertname=b], group_interval: 97s}]}"))
		tc.sleepUntil(31 * minute)
		tc.clearNotifications()
		tc.resolve("a")
		tc.sleepUntil(40 * minute)
		tc.fire("c")
		tc.sleepUntil(45 * minute)
		tc.expectByKey("1 resolved a; 2 firing b; 1 firing c")
	})
}
