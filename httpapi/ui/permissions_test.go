package ui_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

func TestSilenceOffersNoExtensionBeyondTheLimit(t *testing.T) {
	n := newNode()
	n.limits = silence.Limits{MaxDuration: 8 * time.Hour}
	n.silences = []*model.Silence{{ID: "s1", StartsAt: millis(0), EndsAt: millis(2 * time.Hour), MatcherSets: matcher("a", "b")}}
	for role, want := range map[access.Role]int{access.Operator: 2, access.Admin: 3} {
		n.role = role
		extensions := slices.DeleteFunc(n.page(t, "/silences").requests(), func(r request) bool { return r.path() != "/silence-extend" })
		if len(extensions) != want {
			t.Errorf("%v: extensions = %v, want %d", role, extensions, want)
		}
	}
}

func TestFullGroupOffersNoNote(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Hour)
	h, id := n.handler(t), model.GroupID("team", n.groups[0].LedgerKey)
	for i := range 20 {
		if w := post(h, "/note?group="+id, fmt.Sprint("comment=", i)); w.Code != http.StatusSeeOther {
			t.Fatalf("note %d: status = %d, want 303", i, w.Code)
		}
	}
	p := n.page(t, "/group?id="+id)
	p.expectText("<article>", "can hold no more notes", "Remove")
	p.expectNone("Add a note")
	n.status.Cluster.Quorum.Held = false
	n.page(t, "/group?id="+id).expectNone("Remove")
}

func TestTooManyAlertsOfferNoAck(t *testing.T) {
	n := newNode()
	for i := range model.MaxAckAlerts + 1 {
		n.join(fmt.Sprint("Hot severity=critical instance=", i), "It is hot.", time.Hour)
	}
	id := model.GroupID("team", n.groups[0].LedgerKey)
	p := n.page(t, "/group?id="+id)
	p.expectText("acts", "Silence")
	p.expectText("#ack-limit", "at most 7,000 alerts", "Search this group")
	p.expectNone("Acknowledge")
	n.page(t, "/ack?group="+id).expectText("preview", "the limit is 7000")

	part := n.page(t, "/group?id="+id+"&q="+url.QueryEscape(`instance=~"1."`))
	part.expectText("acts", "Acknowledge 10 alerts")
	part.expectNone("at most")
}

func TestFullRotationOffersNoOverride(t *testing.T) {
	n := newScheduleNode("")
	h := n.handler(t)
	for i := range 100 {
		if w := post(h, "/override", fmt.Sprint("rotation=ops&member=cem&until=2h&comment=", i)); w.Code != http.StatusSeeOther {
			t.Fatalf("override %d: status = %d, want 303", i, w.Code)
		}
	}
	p := n.page(t, "/on-call")
	p.expectText("schedules", "can hold no more overrides")
	if strings.Contains(p.body, `href="override?`) {
		t.Error("a button or a shift leads to the form")
	}
	form := n.page(t, "/override?rotation=ops")
	form.expectText("preview", "already has 100 overrides")
	if strings.Contains(form.body, "Add override") {
		t.Error("the form can be sent")
	}

	n.submit(t, "/"+p.request("/override-end").target, "").expectText("schedules", "Add override")
}

func TestNoOverrideFormForAnotherTeam(t *testing.T) {
	n := newTeamNode(t)
	n.running.Policies = newScheduleNode("").running.Policies
	for role, want := range map[string]int{"db": http.StatusForbidden, "all": http.StatusOK} {
		if got := get(n.as(role), "/override?rotation=ops").Code; got != want {
			t.Errorf("%s: status = %d, want %d", role, got, want)
		}
	}
}
