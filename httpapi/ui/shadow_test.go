package ui_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
)

func newShadow() *node {
	n := newNode()
	n.status.Node.Shadow = &model.ShadowStatus{Alertmanagers: []model.ShadowedInstance{{URL: "http://am:9093/prefix"}}}
	n.add("DiskFull instance=db1", "Disk is full", time.Hour)
	return n
}

func TestShadowLeavesSilencesToAlertmanager(t *testing.T) {
	n := newShadow()
	n.silences = []*model.Silence{{
		ID: "s1", StartsAt: millis(-time.Hour), EndsAt: millis(time.Hour),
		MatcherSets: [][]model.Matcher{{{Type: model.MatchEqual, Name: "job", Value: "db"}}},
	}}
	group := model.GroupID(n.groups[0].Receiver, n.groups[0].LedgerKey)
	for query, path := range map[string]string{
		"":                   "/new",
		"edit=s1":            "/s1",
		"copy=s1":            "/s1",
		"filter=a=%22b+c%22": "/new?filter=%7Ba%3D%22b%20c%22%7D",
		"group=" + group:     "/new?filter=%7Balertname%3D%22DiskFull%22%2Cinstance%3D%22db1%22%7D",
	} {
		w := get(n.handler(t), "/silence-new?"+query)
		if got, want := w.Header().Get("Location"), "http://am:9093/prefix/#/silences"+path; w.Code != http.StatusSeeOther || got != want {
			t.Errorf("silence-new?%s: got %d to %q, want a redirect to %s", query, w.Code, got, want)
		}
	}
	for _, view := range []string{"/silences", "/silence?id=s1"} {
		p := n.page(t, view)
		p.expectText("#content", "Edit in Alertmanager")
		if strings.Contains(p.body, `formaction="silence-`) || strings.Contains(p.body, "copy=") {
			t.Errorf("%s offers a change that a shadow refuses:\n%s", view, p.body)
		}
	}
}

func TestShadowSaysThatAcknowledgingStopsNothing(t *testing.T) {
	n := newShadow()
	w := post(n.handler(t), "/ack?group="+model.GroupID(n.groups[0].Receiver, n.groups[0].LedgerKey), "")
	n.page(t, "/"+strings.TrimPrefix(w.Header().Get("Location"), "./")).expectText("#toast", "Alertmanager still notifies")
}
