package ui_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/httpapi/apitypes"
)

func TestListGroups(t *testing.T) {
	n := newNode()
	n.add("Slow severity=warning instance=web1", "Slow responses", time.Minute)
	n.alsoRoute(0, "pager", 1)
	for i := range 3 {
		n.add(fmt.Sprintf("Down severity=critical instance=db%d", i), "Node is down", time.Hour)
	}
	suppress(n.add("Full severity=critical instance=db7", "Disk is full", time.Hour), dispatcher.AlertStatus{SilencedBy: []string{"1"}})
	h := n.handler(t)
	expect := func(query string, want ...string) {
		t.Helper()
		var list struct{ Groups []apitypes.GroupRow }
		if w := get(h, "/api/groups?"+query); json.Unmarshal(w.Body.Bytes(), &list) != nil || list.Groups == nil {
			t.Fatalf("%s: got %d %s, want a list", query, w.Code, w.Body)
		}
		var got []string
		for _, g := range list.Groups {
			got = append(got, fmt.Sprintf("%s %s %s %d/%d, %s, %d%v", g.Severity, g.State, g.Name, g.Alerts, g.Groups, g.Notified.Summary, g.Acked, g.AckedBy))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: rows = %q, want %q", query, got, want)
		}
	}
	const (
		down    = "critical firing Down 3/3, team, 0[]"
		oneDown = "critical firing Down 1/1, team, 0[]"
		slow    = "warning firing Slow 1/1, team · pager, 0[]"
		full    = "critical silenced Full 1/1, Silenced, 0[]"
	)
	expect("", down, slow, full)
	expect("silenced=false", down, slow)
	expect("active=false", full)
	expect("receiver=pag.*", slow)
	expect("filter=instance%3Ddb1", oneDown)
	expect("filter=instance%3Dnone")
	expect("filter=alertname%3DDown&unfold=true", oneDown, oneDown, oneDown)

	// An acknowledgement shows at once, and doesn't hide who was notified.
	post(h, "/ack?q=db1", "")
	expect("filter=alertname%3DDown", "critical firing Down 3/3, team, 1[ann]")
	post(h, "/ack?q=Down", "")
	expect("filter=alertname%3DDown", "critical firing Down 3/3, team, 3[ann]")
	expect("filter=instance%3Ddb1", "critical firing Down 1/1, team, 1[ann]")

	for _, query := range []string{"filter=a%3D~(", "receiver=("} {
		if w := get(h, "/api/groups?"+query); w.Code == http.StatusOK {
			t.Errorf("%s: got %s, want an error", query, w.Body)
		}
	}
}
