package v2_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/alertmanager/api/v2/models"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
)

// newGroupedNode returns a node with two groups, the second of which is muted.
func newGroupedNode(t *testing.T) *node {
	t.Helper()
	n := newNode(t)
	n.put("alertname=A,instance=1", "alertname=A,instance=2", "alertname=B")
	n.disp.suppress("alertname=B", dispatcher.AlertStatus{})
	find := func(labels string) *alert.Alert {
		r, ok := n.store.Get(labelsOf(labels).Hash())
		if !ok {
			t.Fatalf("no alert %s", labels)
		}
		return r.Load()
	}
	active := &dispatcher.AlertStatus{State: dispatcher.StateActive}
	n.disp.groups = []dispatcher.GroupView{
		{
			Receiver: "team-x", Labels: labelsOf("alertname=A"), RouteLabels: map[string]string{"z": "2", "a": "1"},
			Alerts: []dispatcher.GroupedAlert{
				{Alert: find("alertname=A,instance=1"), Status: active, Receivers: oneReceiver},
				{Alert: find("alertname=A,instance=2"), Status: active, Receivers: oneReceiver},
			},
		},
		{
			Receiver: "team-y", Labels: alert.Labels{}, MutedBy: []string{"night"},
			Alerts: []dispatcher.GroupedAlert{{
				Alert:     find("alertname=B"),
				Status:    &dispatcher.AlertStatus{State: dispatcher.StateSuppressed, MutedBy: []string{"night"}},
				Receivers: twoReceivers,
			}},
		},
	}
	return n
}

func TestGroupsAreWrittenAsAlertmanagerDoes(t *testing.T) {
	w := newGroupedNode(t).do("GET", "/api/v2/alerts/groups", "")
	head := `"endsAt":"2026-11-21T02:07:04.567Z","fingerprint":`
	tail := `"updatedAt":"2026-11-21T02:03:03.567Z","labels":`
	x := `"receivers":[{"name":"team-x"}],"startsAt":"2026-11-21T02:02:04.567Z","status":{"inhibitedBy":[],"mutedBy":[],"silencedBy":[],"state":"active"},`
	y := `"receivers":[{"name":"team-y"},{"name":"team-x"}],"startsAt":"2026-11-21T02:02:04.567Z","status":{"inhibitedBy":[],"mutedBy":["night"],"silencedBy":[],"state":"suppressed"},`
	want := `[{"alerts":[` +
		`{"annotations":{"summary":"It is \"0\" <b>"},` + head + `"` + fingerprintOf("alertname=A,instance=1") + `",` + x + tail + `{"alertname":"A","instance":"1"}},` +
		`{"annotations":{"summary":"It is \"1\" <b>"},` + head + `"` + fingerprintOf("alertname=A,instance=2") + `",` + x + tail + `{"alertname":"A","instance":"2"}}],` +
		`"labels":{"alertname":"A"},"receiver":{"name":"team-x"},"routeLabels":{"a":"1","z":"2"}},` +
		`{"alerts":[{"annotations":{"summary":"It is \"2\" <b>"},` + head + `"` + fingerprintOf("alertname=B") + `",` + y + tail + `{"alertname":"B"}}],` +
		`"labels":{},"receiver":{"name":"team-y"},"routeLabels":{}}]` + "\n"
	if w.Code != http.StatusOK || w.Body.String() != want {
		t.Errorf("got %d\n%s\nwant\n%s", w.Code, w.Body, want)
	}
	roundTrip(t, w.Body.String(), &models.AlertGroups{})
	if w := newNode(t).do("GET", "/api/v2/alerts/groups", ""); w.Body.String() != "[]\n" {
		t.Errorf("without groups: got %s, want an empty list", w.Body)
	}
}

func TestGroupFilters(t *testing.T) {
	n := newGroupedNode(t)
	for query, want := range map[string]int{
		"": 3, "muted=false": 2, "muted=true": 3, "active=false": 1, "filter=instance%3D1": 1,
		"receiver=team-y": 1, "receiver=team": 0, "receiver_matchers=owner%3Dx": 2, "filter=alertname%3DB&muted=0": 0,
		"receiver=team-x&receiver_matchers=owner%3Dy": 0, "receiver_matchers=nobody%3D%22%22": 3,
	} {
		var groups models.AlertGroups
		w := n.do("GET", "/api/v2/alerts/groups?"+query, "")
		if err := json.Unmarshal(w.Body.Bytes(), &groups); err != nil {
			t.Fatalf("%v in %s", err, w.Body)
		}
		got := 0
		for _, g := range groups {
			got += len(g.Alerts)
		}
		if got != want {
			t.Errorf("?%s: got %d alerts, want %d: %s", query, got, want, w.Body)
		}
	}
}

func TestParametersThatShortenListings(t *testing.T) {
	n := newGroupedNode(t)
	muted := n.disp.groups[1].Alerts[0]
	active := dispatcher.GroupedAlert{Alert: muted.Alert, Status: &dispatcher.AlertStatus{State: dispatcher.StateActive}}
	n.disp.groups[0].Alerts = append(n.disp.groups[0].Alerts, active)
	fingerprint := fmt.Sprintf("%016x", muted.Alert.Fingerprint)
	for path, want := range map[string]struct{ alerts, fingerprints, ofMuted int }{
		"/api/v2/alerts/groups?tocsin_only=muted":          {2, 2, 2}, // also where it is not muted
		"/api/v2/alerts?tocsin_only=status":                {3, 0, 0},
		"/api/v2/alerts?tocsin_fingerprint=" + fingerprint: {1, 1, 1},
	} {
		got := n.do("GET", path, "").Body.String()
		if !json.Valid([]byte(got)) || strings.Count(got, `"status"`) != want.alerts ||
			strings.Count(got, `"fingerprint"`) != want.fingerprints || strings.Count(got, fingerprint) != want.ofMuted {
			t.Errorf("%s: got %s, want %+v", path, got, want)
		}
	}
	if got := n.do("GET", "/api/v2/alerts?tocsin_fingerprint=x", "").Code; got != http.StatusBadRequest {
		t.Errorf("an invalid fingerprint: status %d, want 400", got)
	}
}
