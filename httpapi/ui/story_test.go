package ui_test

import (
	"strings"
	"testing"
	"time"

	amcommon "github.com/prometheus/alertmanager/config/common"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// timelineText returns the text of the timeline of the node's only group.
func (n *node) timelineText(t *testing.T) string {
	t.Helper()
	link := groupLink.FindString(n.page(t, "/").body)
	return text(n.page(t, "/"+link).all("story")[0])
}

func historyEntry(outcome model.Outcome, ago time.Duration, failure string) model.Delivery {
	return model.Delivery{
		Seq: 7, Key: model.DeliveryKey{Receiver: "team", Integration: "slack/1a2b", Group: "{}:Down severity=critical"},
		Outcome: outcome, At: millis(-ago), Stamp: millis(-ago), Firing: 1, Tries: 1, Took: 64, Error: failure,
	}
}

// The timeline explains why a notification was or was not sent.
func TestStory(t *testing.T) {
	slack := dispatcher.Outlook{Integration: "slack/1a2b", Next: now.Add(57 * time.Minute), Reason: model.ReasonRepeat}
	for _, c := range []struct {
		name   string
		change func(*node, *dispatcher.GroupedAlert)
		want   []string
	}{
		{"notified", func(n *node, _ *dispatcher.GroupedAlert) {
			slack := slack
			slack.Notified = true
			n.outlook["team"] = []dispatcher.Outlook{slack}
			n.history = []model.Delivery{historyEntry(model.OutcomeSent, time.Minute, "")}
		}, []string{"Started firing", "The default route leads to receiver team", "Slack notified 1 firing in its group, accepted in 64 ms", "Slack is notified again in 57 min if the alert still fires"}},
		{"failed", func(n *node, _ *dispatcher.GroupedAlert) {
			slack := slack
			slack.Failures, slack.Next = 3, now.Add(20*time.Second)
			n.outlook["team"] = []dispatcher.Outlook{slack}
			n.history = []model.Delivery{historyEntry(model.OutcomeFailed, time.Minute, "503"), historyEntry(model.OutcomeFailed, 2*time.Minute, "503"), historyEntry(model.OutcomeFailed, 3*time.Minute, "timeout")}
		}, []string{"Slack failed 3 times first error: timeout; last error, at", "are failing Future times are estimates.", "Slack is tried again in 20 s"}},
		{"no integrations", func(n *node, _ *dispatcher.GroupedAlert) { n.outlook["team"] = nil }, []string{
			"Receiver team has no integrations Nothing is sent to it.",
		}},
		{"inhibited", func(n *node, a *dispatcher.GroupedAlert) {
			suppress(a, dispatcher.AlertStatus{InhibitedBy: []string{"00"}})
			source := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": "ApiDown"}))
			n.inhibitor = &source
			n.running.InhibitRules = []amcommon.InhibitRule{{Equal: []string{"cluster", "instance"}}}
		}, []string{"Inhibited by ApiDown", "By inhibition rule 1: equal cluster, instance. Neither alert has instance, which counts as equal."}},
		{"silenced", func(n *node, a *dispatcher.GroupedAlert) {
			suppress(a, dispatcher.AlertStatus{SilencedBy: []string{"s1"}})
			n.silences = []*model.Silence{{ID: "s1", StartsAt: 1, EndsAt: millis(6 * time.Hour), CreatedBy: "ben", Comment: "new disk"}}
		}, []string{"Silenced by ben until 08:03 UTC (6 h) new disk · Show the silence"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode()
			a := n.add("Down severity=critical cluster=eu", "Nobody can pay", 10*time.Minute)
			n.groups[0].LedgerKey = "{}:Down severity=critical"
			c.change(n, a)
			got := n.timelineText(t)
			for _, want := range c.want {
				if !strings.Contains(got, want) {
					t.Errorf("timeline = %q, want it to contain %q", got, want)
				}
			}
		})
	}
}

func TestResolvedGroup(t *testing.T) {
	n := newNode()
	key := model.DeliveryKey{Receiver: "team", Integration: "slack/1a2b", Group: `{}/{team="db"}:{alertname="DiskFull", instance="db1"}`}
	n.entries = []*model.Entry{{Key: key, Stamp: millis(-31 * time.Minute), Resolved: model.AlertSet{1}}, {Key: model.DeliveryKey{Group: "old"}, Stamp: millis(-30 * time.Hour), Resolved: model.AlertSet{1}}}
	n.history = []model.Delivery{{Key: key, Outcome: model.OutcomeSent, At: millis(-31 * time.Minute), Resolved: 1}}
	p := n.page(t, "/group?id="+model.GroupID(key.Receiver, key.Group))
	p.expectText("#what", "DiskFull db1")
	p.expectText("story", "Slack notified 1 resolved")
}
