package ui_test

import (
	"fmt"
	"testing"
	"time"

	"tocsin/fsm/model"
)

func TestLinksFollowARouteEdit(t *testing.T) {
	n := newNode()
	a := n.add("DiskFull instance=db1", "The disk is full", time.Hour)
	former := model.DeliveryKey{Receiver: "former", Integration: "slack/1a2b", Group: `{}:{alertname="DiskFull"}`}
	n.groups[0].LedgerKey = former.Group
	n.history = []model.Delivery{{
		Seq: 1, Key: former, Outcome: model.OutcomeSent, At: millis(-50 * time.Minute), Firing: 1,
		Subject: &model.Subject{Start: millis(-time.Hour), Alerts: []model.SubjectAlert{{Hash: a.Alert.Hash}}},
	}}
	version := func(rev uint64, at time.Duration, receiver string) *model.ConfigVersion {
		text := "route: {receiver: " + receiver + ", group_by: [alertname]}\nreceivers: [{name: " + receiver + "}]\n"
		return &model.ConfigVersion{Rev: rev, Stamp: millis(at), YAML: []byte(text)}
	}
	n.config = version(2, -time.Minute, "team")
	n.versions = []*model.ConfigVersion{n.config, version(1, -2*time.Hour, "former")}
	h, from, to := n.handler(t), model.GroupID(former.Routed()), model.GroupID("team", n.groups[0].LedgerKey)
	for path, want := range map[string]string{"/": "./", "/ack": "ack", "/silence-new": "silence-new"} {
		if got := get(h, path+"?group="+from).Header().Get("Location"); got != want+"?group="+to {
			t.Errorf("%s redirects to %q, want the group that has the alert now", path, got)
		}
	}
	for _, query := range []string{"", fmt.Sprintf("&alert=%016x", uint64(a.Alert.Hash))} {
		parsePage(t, get(h, "/group?id="+from+query)).expectText("one", "firing since", "The disk is full")
	}
}
