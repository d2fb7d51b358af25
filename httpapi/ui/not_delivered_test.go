package ui_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

func (n *node) FailedKeys() map[model.DeliveryKey]model.Millis {
	keys := make(map[model.DeliveryKey]model.Millis)
	for _, e := range n.entries {
		if e.Attempt > 0 {
			keys[e.Key] = e.Failing
		}
	}
	return keys
}

// Undelivered returns the outlooks that have failed or are being sent.
func (n *node) Undelivered(func(model.DeliveryKey) bool) (all []dispatcher.Undelivered) {
	for i := range n.groups {
		g := &n.groups[i]
		outlooks := slices.Clone(n.Outlook(g))
		for j := range outlooks {
			o := &outlooks[j]
			o.Key.Receiver, o.Key.Integration = cmp.Or(o.Key.Receiver, g.Receiver), o.Integration
		}
		reached := slices.DeleteFunc(slices.Clone(outlooks), func(o dispatcher.Outlook) bool { return !o.Notified })
		for _, o := range outlooks {
			if o.Failures > 0 || o.Sending {
				all = append(all, dispatcher.Undelivered{Outlook: o, HasNoResponse: o.Sending, Group: g, Reached: reached})
			}
		}
	}
	return all
}

func TestHangingReceiverIsNotDelivered(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Minute)
	n.outlook["team"] = []dispatcher.Outlook{{Integration: "slack/1a2b", Sending: true, SendingSince: now.Add(-8 * time.Second)}}
	p := n.page(t, "/notifications")
	p.expectText("head", "Some are waiting.")
	p.expectText("groups", "Slack of team has not responded yet 1 notification waiting, no response for 8 s. Nobody can pay reached no one")
}

func TestAllAreDeliveredOnlyIfTheNodeKnows(t *testing.T) {
	for want, change := range map[string]func(*model.Status){
		"All are delivered.":            func(*model.Status) {},
		"Some are waiting.":             func(s *model.Status) { s.Node.RateLimited = 1 },
		"None is waiting on this node.": func(s *model.Status) { s.Cluster.Quorum.Held = false },
	} {
		n := newNode()
		change(&n.status)
		n.page(t, "/notifications").expectText("head", want)
	}
}

func TestHistoryFullOfUnmergedEntriesSaysSo(t *testing.T) {
	n := newNode()
	n.history = slices.Repeat([]model.Delivery{historyEntry(model.OutcomeFailed, time.Minute, "401")}, 60)
	for i := range n.history {
		n.history[i].Seq = 0
	}
	if body := n.page(t, "/notifications").body; !strings.Contains(body, "once the quorum is back") || !strings.Contains(body, ">Older<") {
		t.Error("the page does not say that it is cut, or does not lead to older entries")
	}
}

func TestChangedDestinationWarnsOnlyOfEndedAlerts(t *testing.T) {
	failed, sent := historyEntry(model.OutcomeFailed, 5*time.Minute, "404"), historyEntry(model.OutcomeSent, time.Minute, "")
	sent.Key.Integration = "slack/new"
	withEnd, withTwo := failed, failed
	withEnd.Resolved, withTwo.Firing = 1, 2
	for name, c := range map[string]struct {
		history        []model.Delivery
		isFiring, want bool
	}{
		"still fires":                     {[]model.Delivery{failed}, true, false},
		"was sent again, and has ended":   {[]model.Delivery{sent, failed}, false, false},
		"has ended":                       {[]model.Delivery{failed}, false, true},
		"the end of one alert had failed": {[]model.Delivery{sent, withEnd}, true, true},
		"one of two alerts was sent":      {[]model.Delivery{sent, withTwo}, true, true},
	} {
		n := newNode()
		n.history, n.running.Integrations = c.history, map[string][]string{"team": {"slack/new"}}
		if c.isFiring {
			n.add("Down severity=critical", "Nobody can pay", time.Hour)
		}
		if got := strings.Contains(n.page(t, "/notifications").body, "were not sent again"); got != c.want {
			t.Errorf("%s: warns: %t, want %t", name, got, c.want)
		}
	}
}

func TestOtherRoutesCountAsReached(t *testing.T) {
	n := nodesDown()
	n.alsoRoute(0, "central", 1) // it has other alerts, so the groups don't share a row
	hash := n.groups[0].Alerts[0].Alert.Hash
	n.outlook["team"] = []dispatcher.Outlook{{Integration: "slack/1a2b", Failures: 1, NextFiring: model.NewAlertSet(hash)}}
	n.page(t, "/notifications").expectText("groups", "reached no one") // central knows only of other alerts

	central := &n.outlook["central"][0]
	central.Key, central.Known = model.DeliveryKey{Receiver: "central", Integration: central.Integration}, model.NewAlertSet(hash)
	n.page(t, "/notifications").expectText("groups", "reached PagerDuty of central")
	if got := text(n.page(t, "/").all("#groups")[0]); !strings.Contains(got, "Slack of team failed") || strings.Contains(got, "No one") {
		t.Errorf("the rows say %q, want the failure, without a claim that no one was reached", got)
	}
}
