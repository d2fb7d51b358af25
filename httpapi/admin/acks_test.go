package admin_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// addAlert adds a firing alert in a new group that is named after it.
func (n *node) addAlert(name, instance string, state dispatcher.State) *alert.Alert {
	a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": name, "instance": instance}))
	a.StartsAt = now.Add(-time.Hour).UnixNano()
	n.groups = append(n.groups, dispatcher.GroupView{
		Key: "{}:{" + name + "}", LedgerKey: "{}:{" + name + "}", Receiver: "team",
		Alerts: []dispatcher.GroupedAlert{{Alert: &a, Status: &dispatcher.AlertStatus{State: state}}},
	})
	return &a
}

func (n *node) ack(t *testing.T, body string) apitypes.Ack {
	t.Helper()
	w := n.do("POST", "/acks", body)
	var a apitypes.Ack
	if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil || w.Code != http.StatusCreated {
		t.Fatalf("POST /acks %s = %d %s, want 201", body, w.Code, w.Body)
	}
	return a
}

func fingerprint(a *alert.Alert) string { return fmt.Sprintf("%016x", a.Fingerprint) }

func TestAcks(t *testing.T) {
	n := newNode(t)
	n.expect(t, "GET", "/acks", "", 200, `{"acks":[]}`)
	db1 := n.addAlert("DiskFull", "db1", dispatcher.StateActive)
	n.addAlert("DiskFull", "db2", dispatcher.StateActive)
	n.addAlert("DiskFull", "db3", dispatcher.StateSuppressed)
	n.addAlert("Slow", "db1", dispatcher.StateActive)
	for body, firing := range map[string]int{
		`{"by":"ann","matchers":["alertname=\"DiskFull\""]}`:                        2,
		`{"by":"ann","matchers":["alertname=\"DiskFull\"","instance=~\"db[13]\""]}`: 1,
		`{"by":"ann","group":"{}:{Slow}"}`:                                          1,
		`{"by":"ann","fingerprints":["` + fingerprint(db1) + `"]}`:                  1,
	} {
		a := n.ack(t, body)
		if a.Firing != firing || len(a.Alerts) != firing || a.Until.Sub(a.At.Time) != 8*time.Hour {
			t.Errorf("POST /acks %s = %+v, want %d alerts acknowledged for 8h", body, a, firing)
		}
		if w := n.do("DELETE", "/acks/"+a.ID, ""); w.Code != 200 || w.Body.String() != `{"acks":[]}`+"\n" {
			t.Errorf("%s: DELETE = %d %s, want 200 with an empty list", body, w.Code, w.Body)
		}
	}
	a := n.ack(t, `{"by":"ann","comment":"new disk","matchers":["instance=\"db1\""],"ttl_seconds":7200}`)
	n.groups = n.groups[1:] // the disk alert resolves
	n.expect(t, "GET", "/acks", "", 200, `{"acks":[{"id":"`+a.ID+`","by":"ann","comment":"new disk","at":"2026-11-21T02:03:04.567Z","until":"2026-11-21T04:03:04.567Z",`+
		`"firing":1,"title":"Slow","where":"db1","alerts":[{"fingerprint":"`+fingerprint(n.groups[2].Alerts[0].Alert)+`","labels":{"alertname":"Slow","instance":"db1"}}]}]}`)
	audit := n.records.Audit()
	if last := audit[len(audit)-1]; !strings.Contains(last, "ack.create "+a.ID+" alerts: 2, until 2026-11-21T04:03:04Z, by ann: new disk") {
		t.Errorf("last audit entry = %q, want ack.create with the details", last)
	}
	n.groups = nil
	n.expect(t, "GET", "/acks", "", 200, `{"acks":[]}`) // the acknowledgement has ended with its alerts
}

func TestAckOfAnAmbiguousFingerprint(t *testing.T) {
	n := newNode(t)
	victim, crafted := n.addAlert("ShopDown", "web1", dispatcher.StateActive), n.addAlert("Harmless", "db1", dispatcher.StateActive)
	crafted.Fingerprint = victim.Fingerprint
	if w := n.do("POST", "/acks", `{"by":"ann","fingerprints":["`+fingerprint(crafted)+`"]}`); w.Code != http.StatusBadRequest {
		t.Errorf("POST /acks = %d %s, want 400", w.Code, w.Body)
	}
}

func TestAckWithoutAlertsSaysWhy(t *testing.T) {
	n := newNode(t)
	for name, hint := range map[string]string{"diskfull": "No such alert. Similar: DiskFull.", "Muted": "cannot be acknowledged"} {
		w := n.do("POST", "/acks", `{"by":"ann","matchers":["alertname=`+name+`"]}`)
		if w.Code != http.StatusNotFound || !strings.Contains(w.Body.String(), hint) {
			t.Errorf("%s: got %d %s, want 404 with the hint %q", name, w.Code, w.Body, hint)
		}
	}
}

func TestInvalidAcks(t *testing.T) {
	n := newNode(t)
	n.addAlert("DiskFull", "db1", dispatcher.StateActive)
	for body, status := range map[string]int{
		``:                                    400,
		`{}`:                                  400,
		`{"by":"ann"}`:                        400,
		`{"by":"ann","matchers":["{"]}`:       400,
		`{"by":"ann","matchers":["a=b"]}`:     404,
		`{"by":"ann","fingerprints":["1"]}`:   404,
		`{"matchers":["alertname=DiskFull"]}`: 400, // by is required for anonymous requests
		`{"by":"ann","matchers":["alertname=DiskFull"],"ttl_seconds":99999}`: 400,
	} {
		if w := n.do("POST", "/acks", body); w.Code != status || !strings.Contains(w.Body.String(), `"error"`) {
			t.Errorf("%s: got %d %s, want %d", body, w.Code, w.Body, status)
		}
	}
	if w := n.do("DELETE", "/acks/x", ""); w.Code != 404 {
		t.Errorf("DELETE of an unknown ID = %d %s, want 404", w.Code, w.Body)
	}
	n.records.Fail = model.NoQuorum("")
	if w := n.do("POST", "/acks", `{"by":"ann","matchers":["alertname=DiskFull"]}`); w.Code != http.StatusServiceUnavailable {
		t.Errorf("without a quorum: got %d %s, want 503", w.Code, w.Body)
	}
}

func TestAcksFilter(t *testing.T) {
	n := newNode(t)
	n.addAlert("DiskFull", "db1", dispatcher.StateActive)
	n.addAlert("NodeDown", "db2", dispatcher.StateActive)
	disk, other := n.ack(t, `{"matchers":["alertname=DiskFull"],"by":"ann"}`), n.ack(t, `{"matchers":["alertname=NodeDown"],"by":"ben"}`)
	if got := n.do("GET", "/acks?filter=instance%3Ddb1", "").Body.String(); !strings.Contains(got, disk.ID) || strings.Contains(got, other.ID) {
		t.Errorf("got %s, want only the acknowledgement of db1", got)
	}
	if w := n.do("GET", "/acks?filter=a%3D~(", ""); w.Code != http.StatusBadRequest {
		t.Errorf("invalid filter: got status %d, want 400", w.Code)
	}
}

func TestEndAckListsTheRemainingOnes(t *testing.T) {
	n := newNode(t)
	n.addAlert("DiskFull", "db1", dispatcher.StateActive)
	n.addAlert("Slow", "db1", dispatcher.StateActive)
	n.ack(t, `{"by":"ann","group":"{}:{DiskFull}"}`)
	n.ack(t, `{"by":"cem","group":"{}:{Slow}"}`)
	w := n.do("DELETE", "/acks/"+n.ack(t, `{"by":"bob","group":"{}:{DiskFull}"}`).ID, "")
	if _, remaining, _ := strings.Cut(w.Body.String(), `"remaining"`); !strings.Contains(remaining, `"ann"`) || strings.Contains(remaining, `"cem"`) {
		t.Errorf("DELETE = %s, want only ann's acknowledgement to remain", w.Body)
	}
}
