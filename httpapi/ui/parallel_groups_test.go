package ui_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm/model"
)

// alsoRoute adds a group for another receiver, with the given number of alerts of group i and with
// only the alertname as a label. It returns the new group's index.
func (n *node) alsoRoute(i int, receiver string, alerts int) int {
	for j := range alerts {
		n.groups[i].Alerts[j].Receivers = append(n.groups[i].Alerts[j].Receivers, receiver)
	}
	g := n.groups[i]
	g.Receiver, g.Alerts = receiver, slices.Clone(g.Alerts[:alerts])
	g.Labels = g.Labels.Select(func(name string) bool { return name == "alertname" })
	n.groups = append(n.groups, g)
	n.outlook[receiver] = []dispatcher.Outlook{{Integration: "pagerduty/1", Notified: true, Last: now.Add(-time.Minute)}}
	return len(n.groups) - 1
}

func (n *node) groupID(i int) string {
	return model.GroupID(n.groups[i].Receiver, n.groups[i].LedgerKey)
}

// muteGroup mutes group i as a time interval does.
func (n *node) muteGroup(i int) {
	g := &n.groups[i]
	g.MutedBy = []string{"night"}
	for j := range g.Alerts {
		suppress(&g.Alerts[j], dispatcher.AlertStatus{MutedBy: g.MutedBy})
	}
}

func (p page) expectCount(selector string, want int) {
	p.t.Helper()
	if got := len(p.all(selector)); got != want {
		p.t.Errorf("%d elements match %s, want %d", got, selector, want)
	}
}

func TestTwinsShareARow(t *testing.T) {
	n := nodesDown()
	n.alsoRoute(0, "pager", 3)
	for _, view := range []string{"/", "/wall", "/?receiver=pager", "/?receiver=team", "/?q=staging"} {
		p := n.page(t, view)
		p.expectCount("row", 1)
		p.expectText("who", "team · pager notified 60 s ago")
	}
	n.page(t, "/").expectText("counts", "3 critical")
	n.page(t, "/history").expectText("#firing", "Still firing 1 group")
	for i := range n.groups {
		p := n.page(t, "/?group="+n.groupID(i))
		p.expectText("#pane", "receiver team", "receiver pager")
		if from, row := attr(p.all("#pane")[0], "data-from"), attr(p.all("what")[0], "href"); from != row {
			t.Errorf("the link to group %d opens %q, want the row's %q", i, from, row)
		}
		n.page(t, "/history?group="+n.groupID(i)).expectText("#firing", "Still firing 1 group")
	}

	n.alsoRoute(0, "some", 2)
	n.page(t, "/").expectCount("row", 2)
	n.page(t, "/?q=staging").expectCount("row", 2)
	n.page(t, "/history").expectText("#firing", "Still firing 2 groups")
}

func TestTwinsVerdict(t *testing.T) {
	n := nodesDown()
	n.alsoRoute(0, "pager", 3)
	n.outlook["pager"] = []dispatcher.Outlook{{Integration: "pagerduty/1", Next: now.Add(20 * time.Second)}}
	n.page(t, "/").expectText("who", "team · pager: not yet notified 3 min ago")

	n.outlook["pager"][0].Failures = 2
	p := n.page(t, "/")
	p.expectText("bad", "PagerDuty of pager failed · team")
	p.expectText("who", "next try in 20 s")
	if strings.Contains(p.body, "No one reached") {
		t.Error("the row says that no one was reached, although team was")
	}

	trigger := escalation.Trigger{From: "team", After: 10 * time.Minute}
	n.escalations = []dispatcher.Escalation{{
		Stage: escalation.Stage{Receiver: "leads", Triggers: []escalation.Trigger{trigger}}, Trigger: &trigger,
		Outlooks: []dispatcher.Outlook{{Integration: "email/1", Opens: true, Next: now.Add(7 * time.Minute)}},
	}}
	n.escalatingReceiver = "team"
	n.page(t, "/").expectText("who", "PagerDuty of pager failed · team escalates to leads in 7 min")
}

func TestTwinMutedByTimeInterval(t *testing.T) {
	n := nodesDown()
	n.alsoRoute(0, "pager", 3)
	n.muteGroup(0)
	p := n.page(t, "/")
	p.expectCount("row", 1)
	p.expectText("who", "pager · team: muted")
	p.expectText("counts", "3 critical")
	post(n.handler(t), "/ack?group="+n.groupID(0), "")
	n.expectAcked(t, "a b c a b c")
}

func TestAlertThatOnlyOneGroupMutesCountsAsFiring(t *testing.T) {
	n := nodesDown()
	n.alsoRoute(0, "pager", 2)
	n.muteGroup(0)
	n.page(t, "/").expectText("counts", "2 critical", "1 muted")
}

func TestNoteOnTwins(t *testing.T) {
	n := nodesDown()
	other := n.alsoRoute(0, "pager", 3)
	post(n.handler(t), "/note?group="+n.groupID(other), "comment=it+was+DNS")
	n.page(t, "/").expectText("row", "1 note")
	n.page(t, "/group?id="+n.groupID(0)).expectCount("noted", 1)
	n.groups[0].Alerts = n.groups[0].Alerts[:1] // the groups are no longer parallel
	for i := range n.groups {
		n.page(t, "/group?id="+n.groupID(i)).expectText("note", "it was DNS")
	}
}

func TestFoldOfTwins(t *testing.T) {
	n := newNode()
	for i := range 3 {
		n.add(fmt.Sprint("Crash severity=warning pod=p", i), "It crashes.", time.Hour)
		n.alsoRoute(2*i, "pager", 1)
	}
	p := n.page(t, "/")
	p.expectCount("row", 1+3)
	p.expectText("who", "team, pager notified")
}

func TestUnacknowledgedRowsComeFirst(t *testing.T) {
	n := newNode()
	n.add("Taken severity=critical", "Taken", time.Minute)
	n.add("Waiting severity=critical", "Waiting", time.Hour)
	n.add("Minor severity=warning", "Minor", time.Second)
	post(n.handler(t), "/ack?group="+n.groupID(0), "")
	var got []string
	for _, e := range n.page(t, "/").all("what") {
		got = append(got, text(e))
	}
	if want := []string{"Critical: Waiting", "Critical: Taken", "Warning: Minor"}; !slices.Equal(got, want) {
		t.Errorf("rows = %q, want %q", got, want)
	}
}
