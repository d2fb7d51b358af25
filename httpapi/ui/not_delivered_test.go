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
