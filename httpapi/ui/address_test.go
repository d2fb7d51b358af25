package ui_test

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
)

func TestAddressKeepsItsAlert(t *testing.T) {
	t.Parallel()
	n := nodesDown()
	id := model.GroupID("team", n.groups[0].LedgerKey)
	var link string
	for _, a := range n.page(t, "/group?id="+id).all("<a>") {
		if strings.Contains(attr(a, "href"), "alert=") && strings.HasPrefix(text(a), "a") {
			link = "/" + attr(a, "href")
		}
	}
	addresses := map[string]string{
		link: "This alert has resolved", strings.Replace(link, "group?id=", "?group=", 1): "This alert has resolved",
		"/group?q=a.example&id=" + id: "No alert of this group matches",
	}
	for address := range addresses {
		n.page(t, address).expectText("<article>", "This is 1 of the group's 3 alerts.", "a.example.com")
	}
	n.groups[0].Alerts = n.groups[0].Alerts[1:]
	for address, want := range addresses {
		p := n.page(t, address)
		p.expectText("<article>", want, "2 alerts. Show")
		if got := text(p.all("<article>")[0]); strings.Contains(got, "Acknowledge") || strings.Contains(got, "Silence") {
			t.Errorf("%s offers to act on other alerts: %s", address, got)
		}
	}
}

func TestLargeGroupHasASearch(t *testing.T) {
	t.Parallel()
	n := newNode()
	for i := range 120 {
		n.join(fmt.Sprintf("NodeDown instance=host%03d", i), "Node is unreachable.", time.Hour)
	}
	id := model.GroupID("team", n.groups[0].LedgerKey)
	p := n.page(t, "/group?id="+id)
	p.expectText("<article>", "and 70 more")
	form := url.Values{}
	for _, input := range p.all("<input>") {
		form.Set(attr(input, "name"), cmp.Or(attr(input, "value"), "host119"))
	}
	n.page(t, "/"+attr(p.all("find")[0], "action")+"?"+form.Encode()).expectText("<article>", "host119", "This is 1 of the group's 120 alerts.")
}

func TestSignInReturnsToTheView(t *testing.T) {
	t.Parallel()
	h := newNode().handler(t)
	for from, want := range map[string]string{
		"http://proxy/am/silences?q=db": "./silences?q=db", "http://node/?group=1": "./?group=1", "http://node/docs/web-ui": "./docs/web-ui",
		"http://node/sign-in": "./", "http://wiki/runbook": "./", "": "./",
	} {
		form, _ := url.ParseQuery(parsePage(t, get(h, "/sign-in", "Referer", from)).request("/sign-in").form)
		form.Set("token", "right")
		if got := post(h, "/sign-in", form.Encode()).Header().Get("Location"); got != want {
			t.Errorf("from %q: Location = %q, want %q", from, got, want)
		}
	}
}

func TestUnconfirmedAlertsAreMarked(t *testing.T) {
	t.Parallel()
	n := nodesDown()
	h := n.handler(t) // one handler, so that its cache must notice the change
	for _, want := range []bool{true, false} {
		n.status.Node.AlertsUnconfirmed = want
		for _, view := range []string{"/", "/wall", "/group?id=" + model.GroupID("team", n.groups[0].LedgerKey)} {
			if got := text(parsePage(t, get(h, view)).all("#banner")[0]); strings.Contains(got, "This list may be out of date") != want {
				t.Errorf("banner of %s = %q, want a doubt: %t", view, got, want)
			}
		}
	}
}
