package ui_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"tocsin/dispatcher"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// press submits the first button with the given caption, follows the redirect, and returns the
// page.
func (p page) press(h http.Handler, caption string) page {
	p.t.Helper()
	for _, b := range p.all("<button>") {
		if text(b) != caption {
			continue
		}
		w := post(h, "/"+attr(b, "formaction"), "name=ben")
		if w.Code == http.StatusSeeOther {
			w = get(h, "/"+strings.TrimPrefix(w.Header().Get("Location"), "./"))
		}
		return parsePage(p.t, w)
	}
	p.t.Fatalf("no button says %q", caption)
	return p
}

func TestAcknowledge(t *testing.T) {
	n := newNode()
	n.outlook["team"][0].Reason = model.ReasonRepeat
	n.add("Down severity=critical", "Nobody can pay", time.Hour)
	n.add("Slow severity=warning", "Search is slow", time.Hour)
	h := n.handler(t)
	list := parsePage(t, get(h, "/"))
	if len(list.all("hot")) != 1 || len(list.all("calm")) != 0 {
		t.Error("before the acknowledgement: want one hot row and no calm row")
	}
	groupPage := list.press(h, "Ack")
	groupPage.expectText("<article>", "Nobody can pay", "ann is on it · acknowledged 0 s ago", "ann is on it until 10:03 UTC")
	groupPage.expectText("#toast", "You are on 1 alert: Nobody can pay. Repeats stop for up to 8 h, until Sat Nov 21 2026 10:03 (UTC+00:00).")
	list = parsePage(t, get(h, "/"))
	list.expectText("row", "Critical: Nobody can pay", "ann is on it")
	if len(list.all("hot")) != 0 || len(list.all("calm")) != 1 {
		t.Error("after the acknowledgement: want one calm row and no hot row")
	}
	list.press(h, "Unack").expectText("#toast", "Acknowledgement ended")
	if len(parsePage(t, get(h, "/")).all("calm")) != 0 {
		t.Error("a row is still calm after Unack")
	}
	n.role = access.Viewer
	if buttons := parsePage(t, get(h, "/")).all("do"); len(buttons[0].Attr) != 1 || text(buttons[0]) != "" {
		t.Errorf("a viewer is offered the action %q, want none", text(buttons[0]))
	}
}

// A group needs attention again when a new alert joins it.
func TestAcknowledgedGroupGrows(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical instance=a", "a is down", time.Hour)
	h := n.handler(t)
	parsePage(t, get(h, "/")).press(h, "Ack")
	late := n.add("Down severity=critical instance=b", "b is down", time.Minute)
	n.groups[0].Alerts = append(n.groups[0].Alerts, *late)
	n.groups = n.groups[:1]
	h = n.handler(t)
	p := parsePage(t, get(h, "/"))
	p.expectText("do", "Ack")
	if len(p.all("calm")) != 0 {
		t.Error("the group is shown as acknowledged although its new alert is not")
	}
}

// Acknowledging a fold, which is one row for several similar groups, covers all of its groups and
// no others.
func TestAcknowledgeAFold(t *testing.T) {
	n := newNode()
	for _, c := range []string{"eu", "us", "ap"} {
		n.add("Crash severity=warning cluster="+c, "It crashes", time.Hour)
	}
	n.add("Crash severity=critical cluster=cn", "It crashes", time.Hour)
	suppress(n.add("Crash severity=warning cluster=au", "It crashes", time.Hour), dispatcher.AlertStatus{SilencedBy: []string{"s"}})
	h := n.handler(t)
	fold := parsePage(t, get(h, "/")).all("fold")[0]
	var action string
	for e := range fold.Descendants() {
		if e.Type == html.ElementNode && attr(e, "formaction") != "" && action == "" {
			action = attr(e, "formaction")
		}
	}
	w := post(h, "/"+action, "")
	if w.Code != http.StatusSeeOther {
		t.Fatalf("POST %s = %d, want 303", action, w.Code)
	}
	parsePage(t, get(h, "/"+strings.TrimPrefix(w.Header().Get("Location"), "./"))).expectText("#toast", "You are on 3 alerts: ")
	if calm := len(parsePage(t, get(h, "/")).all("calm")); calm != 5 { // the fold, its three groups, and the silenced alert
		t.Errorf("got %d calm rows, want 5", calm)
	}
}

// Several selected groups share one acknowledgement.
func TestAcknowledgeSeveral(t *testing.T) {
	n := newNode()
	for _, name := range []string{"Down", "Slow", "Full"} {
		n.add(name+" severity=warning", name, time.Hour)
	}
	h := n.handler(t)
	form := url.Values{}
	for _, box := range parsePage(t, get(h, "/")).all("<input>") {
		if attr(box, "name") == "row" && len(form["row"]) < 2 {
			form.Add("row", attr(box, "value"))
		}
	}
	w := post(h, "/ack", form.Encode())
	parsePage(t, get(h, "/"+strings.TrimPrefix(w.Header().Get("Location"), "./"))).expectText("#toast", "You are on 2 alerts: ")
	if calm := len(parsePage(t, get(h, "/")).all("calm")); calm != 2 {
		t.Errorf("got %d calm rows, want 2", calm)
	}
}

func TestInvalidAcknowledgement(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Hour)
	h := n.handler(t)
	for target, want := range map[string]string{
		"/ack":                                "alert was selected",
		"/ack?q=" + url.QueryEscape(`a=~"("`): "select at least one alert",
		"/ack?group=none":                     "alert was selected",
	} {
		if w := post(h, target, ""); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("POST %s = %d, want 400 containing %q", target, w.Code, want)
		}
	}
	n.records.Fail = model.NoQuorum("")
	if w := post(h, "/ack?q=Down", ""); w.Code != http.StatusServiceUnavailable {
		t.Errorf("without a quorum: got %d, want 503", w.Code)
	}
}

// Following the link in a notification changes nothing. The button there acknowledges only that
// group.
func TestAckLink(t *testing.T) {
	t.Parallel()
	n := newNode()
	n.add("Down severity=critical cluster=eu", "Nobody can pay", time.Hour)
	n.add("Down severity=critical cluster=us", "Nobody can order", time.Hour)
	h := n.handler(t)
	const link = "/ack?receiver=team&filter=alertname%3DDown&filter=cluster%3Deu"
	p := parsePage(t, get(h, link))
	p.expectText("form", "Nobody can pay", "Acknowledge 1 critical alert")
	if audit := n.records.Audit(); len(audit) > 0 {
		t.Errorf("opening the link wrote the audit entries %v, want none", audit)
	}
	p.submit(h, url.Values{"comment": {"calling the bank"}})
	parsePage(t, get(h, link)).expectText("form", "ann is on it already", "calling the bank")
	parsePage(t, get(h, "/ack?filter=cluster%3Dus")).expectText("form", "Acknowledge 1 critical alert")
	parsePage(t, get(h, "/ack?filter=cluster%3Dap")).expectText("form", "Nothing to acknowledge")
	parsePage(t, get(h, "/ack?filter=a%3D~%22(%22")).expectText("form", "Invalid matcher")
}

// The link in an escalated notification names a receiver that no route leads to.
func TestAckLinkOfEscalation(t *testing.T) {
	t.Parallel()
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Hour)
	n.groups[0].Stages = []escalation.Stage{{Receiver: "leads"}}
	n.escalations = []dispatcher.Escalation{{Stage: n.groups[0].Stages[0], Outlooks: []dispatcher.Outlook{{Last: now.Add(-24 * time.Hour)}}}}
	const link = "/ack?receiver=leads&filter=alertname%3DDown"
	n.page(t, link).expectText("form", "Nothing to acknowledge") // only an earlier firing was escalated
	n.escalations[0].Outlooks[0].Notified = true
	n.page(t, link).expectText("form", "Acknowledge 1 critical alert")
	n.page(t, "/ack?receiver=other&filter=alertname%3DDown").expectText("form", "Nothing to acknowledge")

	// A reload has removed the escalation.
	n.groups[0].Stages, n.escalations = nil, nil
	n.entries = []*model.Entry{{Key: model.DeliveryKey{Receiver: "leads", Group: n.groups[0].LedgerKey + ` via "team"`}, Must: model.AlertSet{1}}}
	n.page(t, link).expectText("form", "Acknowledge 1 critical alert")
}

func TestToastCountsTwoSeveritiesAsOneRule(t *testing.T) {
	n := newNode()
	n.add("DiskFull severity=critical instance=db1", "Full", time.Minute)
	n.add("DiskFull severity=warning instance=db2", "Filling", time.Minute)
	if got := text(submit(t, n.handler(t), "/ack?q=DiskFull", "").all("#toast")[0]); !strings.Contains(got, "2 alerts: Full") || strings.Contains(got, "rule") {
		t.Errorf("toast = %q, want 2 alerts of one rule", got)
	}
}
