package dispatcher_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// siblingRoutes returns a route for the teams that match, with n children that share an audience. It also returns
// an alert for each child.
func siblingRoutes(receiver, teams string, n int) (routes string, alerts []string) {
	var children strings.Builder
	for i := range n {
		fmt.Fprintf(&children, "{matchers: [service=s%d]},", i)
		alerts = append(alerts, fmt.Sprintf("a%[1]d team=db service=s%[1]d", i))
	}
	return routeTo(receiver, teams, "routes: ["+children.String()+"]"), alerts
}

// countingLedger counts the reads of entries.
type countingLedger struct {
	sender.Ledger
	reads atomic.Int64
}

func (l *countingLedger) use(o *dispatcher.Options) { l.Ledger, o.Ledger = o.Ledger, l }

func (l *countingLedger) Entry(key model.DeliveryKey) (*model.Entry, bool) {
	l.reads.Add(1)
	return l.Ledger.Entry(key)
}

func TestEditAboveSiblingRoutesCostsLinearWork(t *testing.T) {
	for _, receiver := range []string{"pager", "chat"} {
		// reads returns the ledger reads for the edit, for later ticks, and for the ends.
		reads := func(n int) (counts []int64) {
			var l countingLedger
			before, alerts := siblingRoutes(receiver, "db", n)
			after, _ := siblingRoutes(receiver, "db|web", n)
			withCluster(t, 1, incidentConfig(before), func(tc *testCluster) {
				tc.fire(alerts...)
				tc.sleepUntil(minute)
				l.reads.Store(0)
				for i, step := range []func(){func() { tc.editRoutes(after) }, func() {}, func() { tc.resolve(alerts...) }} {
					step()
					tc.sleepUntil(minute * (3 + 2*time.Duration(i)))
					counts = append(counts, l.reads.Swap(0))
				}
				byKey := make(map[string]int)
				for _, m := range tc.notifications() {
					byKey[m.groupKey]++
				}
				if got := len(tc.notifications()); got != 2*n || len(byKey) != n {
					t.Errorf("%s: %d messages under %d keys, want a firing and an end under each of %d", receiver, got, len(byKey), n)
				}
			}, l.use)
			return counts
		}
		small, large := reads(12), reads(120)
		for i, step := range []string{"the edit", "later ticks", "the ends"} {
			if large[i] > 20*small[i] { // the count varies with the order of scans and ticks
				t.Errorf("%s: %s: %d reads for 12 routes, and %d for 120; want about 10 times as many", receiver, step, small[i], large[i])
			}
		}
	}
}

// A node that lacked the edit has notified x under a former key. That reaches the ledger between two scans.
func TestFormerKeyGainsAlertBetweenScans(t *testing.T) {
	const x = "x team=db service=s0 kind=new"
	labels := alert.NewLabels(labelsOf(x))
	for name, hash := range map[string]model.AlertHash{"own hash": labels.Hash(), "imported hash": labels.ImportedHash()} {
		t.Run(name, func(t *testing.T) {
			before, alerts := siblingRoutes("chat", "db", 12)
			after, _ := siblingRoutes("chat", "db|web", 12)
			withCluster(t, 1, incidentConfig(before), func(tc *testCluster) {
				tc.fire(alerts...)
				tc.sleepUntil(minute + 5*sec)
				tc.editRoutes(routeTo("chat", "db", "match: {kind: new}") + after)
				tc.sleepUntil(minute + 10*sec)
				tc.clearNotifications()
				tc.fire(x)
				tc.ledger.mu.Lock()
				for _, e := range tc.ledger.entries {
					if strings.Contains(e.Key.Group, `"s0"`) {
						tc.ledger.put(model.Entry{Key: e.Key, Rev: e.Rev + 1, Must: model.AlertSet{hash}, Stamp: tc.ledger.stamp()})
					}
				}
				tc.ledger.mu.Unlock()
				tc.sleepUntil(minute + 25*sec)
				for _, m := range tc.notifications() {
					if m.alerts[0].Alert.Name() == "x" {
						t.Errorf("x is notified again: %v", m)
					}
				}
			})
		})
	}
}

// The same without a quorum: the other node's message arrives as an overlay, which changes no entry.
func TestFormerKeyGainsAlertInOverlay(t *testing.T) {
	const x = "x team=db service=s0 kind=new"
	before, alerts := siblingRoutes("chat", "db", 12)
	after, _ := siblingRoutes("chat", "db|web", 12)
	withCluster(t, 1, incidentConfig(before), func(tc *testCluster) {
		tc.fire(alerts...)
		tc.sleepUntil(minute + 5*sec)
		tc.editRoutes(routeTo("chat", "db", "match: {kind: new}") + after)
		tc.sleepUntil(minute + 10*sec)
		partition(3, tc.nodes...)
		tc.sleepUntil(2*minute + 7*sec)
		tc.clearNotifications()
		tc.fire(x)
		o := model.Overlay{Origin: "other", Epoch: 1, Seq: 1, Stamp: model.MillisOf(time.Now())}
		tc.ledger.mu.Lock()
		for _, e := range tc.ledger.entries {
			if strings.Contains(e.Key.Group, `"s0"`) {
				o.Key, o.BaseRev, o.BaseGen = e.Key, e.Rev, e.Gen
				o.Must = e.Must.Union(model.AlertSet{alert.NewLabels(labelsOf(x)).Hash()})
			}
		}
		tc.ledger.mu.Unlock()
		tc.nodes[0].overlays.Announce(o)
		tc.sleepUntil(10 * minute)
		tc.expect()
	})
}
