package ui_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm/model"
)

// newRotationNode returns a node with one group, whose receiver "team" has ann on call.
func newRotationNode() *node {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", 10*time.Minute)
	text := []byte("receivers: {team: {rotation: {members: [ann, <b>bob], start: " + now.Add(-time.Hour).UTC().Format("2006-01-02 15:04") + "}}}")
	n.config = &model.ConfigVersion{Rev: 2, Stamp: millis(-3 * time.Hour), Tocsin: text}
	n.versions = []*model.ConfigVersion{n.config}
	n.running.Policies = map[string]config.Policy{"team": {Rotation: config.Rotations(text)["team"]}}
	n.running.OnCall = map[string]string{"team": "ann"}
	key := model.DeliveryKey{Group: n.groups[0].LedgerKey, Receiver: "team", Integration: "pushover/1"}.Via("ann")
	n.outlook["team"] = []dispatcher.Outlook{{Integration: key.Integration, Key: key, Rotation: "team", Notified: true, Last: now}}
	return n
}

func TestOnCall(t *testing.T) {
	n := newRotationNode()
	for _, s := range escalation.Stages(n.running.Policies, "team")[1:] {
		n.escalations = append(n.escalations, dispatcher.Escalation{Stage: s, Outlooks: []dispatcher.Outlook{{Integration: "email/2", Notified: true, OnCallOnly: true}}})
	}
	alerts := n.page(t, "/")
	alerts.expectText("duty", "ann is on call for team until")
	alerts.expectText("#groups", "ann (on call for team) notified")
	group := n.page(t, "/group?id="+model.GroupID("team", n.groups[0].LedgerKey))
	group.expectText("#content", "Pushover receiver ann (on call for team)", "Email receiver <b>bob, while on call for team")
	if strings.Contains(group.body, "escalated") {
		t.Error("the member who has handed over counts as escalated to")
	}
	past := n.page(t, "/history")
	past.expectText("shifts", "On call for team", "ann from")
	if got := len(past.all("shift")); got != 2 {
		t.Errorf("got %d shifts, want the two since the version was applied", got)
	}
	expectSafeHTML(t, past.body)
}

func TestFailingMemberIsListed(t *testing.T) {
	n := newRotationNode()
	o := &n.outlook["team"][0]
	o.Notified, o.Failures, o.Next = false, 3, now.Add(time.Second)
	n.entries = []*model.Entry{{Key: o.Key, Attempt: 3}}
	n.page(t, "/notifications").expectText("crit", "Notifications to Pushover of ann failed", "reached no one")
}

func TestRowNamesTheMemberBesideTheRotationsOwnChannel(t *testing.T) {
	n := newRotationNode()
	n.outlook["team"] = []dispatcher.Outlook{{Integration: "slack/1", Notified: true, Last: now}, n.outlook["team"][0]}
	n.page(t, "/").expectText("who", "team, ann (on call) notified")
}
