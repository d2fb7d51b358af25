package ui_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// newScheduleNode returns a node with the rotation "ops" in Berlin, in which ann is on call until
// Monday, November 23. extra holds further keys of the rotation.
func newScheduleNode(extra string) *node {
	n := newNode()
	text := "receivers: {ops: {rotation: {members: [ann, <b>bob, cem], start: 2026-11-16 09:00, zone: Europe/Berlin" + extra + "}}}"
	n.running.Policies = map[string]config.Policy{"ops": {Rotation: config.Rotations([]byte(text))["ops"]}}
	return n
}

// submit posts a form that must succeed, and returns the page that it leads to.
func (n *node) submit(t *testing.T, target, form string) page {
	t.Helper()
	w := post(n.handler(t), target, form)
	if w.Code != http.StatusSeeOther {
		t.Fatalf("POST %s %s = %d, want 303:\n%s", target, form, w.Code, w.Body)
	}
	return n.page(t, "/"+w.Header().Get("Location"))
}

// shiftLinks returns the targets of the links that fill in the override form.
func (p page) shiftLinks() (targets []string) {
	for _, a := range p.all("<a>") {
		if href := attr(a, "href"); strings.HasPrefix(href, "override?") && strings.Contains(href, "until=") {
			targets = append(targets, "/"+href)
		}
	}
	return targets
}

// overrideInput returns what a browser would submit with the override form.
func (p page) overrideInput() url.Values {
	values := url.Values{}
	for _, e := range p.all("<input>") {
		isChecked := false
		for _, a := range e.Attr {
			isChecked = isChecked || a.Key == "checked"
		}
		if attr(e, "name") != "once" && (attr(e, "type") != "radio" || isChecked) {
			values.Set(attr(e, "name"), attr(e, "value"))
		}
	}
	return values
}

func TestSwapShift(t *testing.T) {
	n := newScheduleNode("")
	list := n.page(t, "/on-call")
	list.expectText("schedules", "Times in Europe/Berlin", "ann on call now Mon Nov 16 09:00 CET to Mon Nov 23 09:00 CET")
	links := list.shiftLinks()
	if len(links) != 7 {
		t.Fatalf("got %d shifts, want the current one and six weeks", len(links))
	}

	form := n.page(t, links[1])
	form.expectText("#zone", "Europe/Berlin, where it is now Sat Nov 21 03:03 CET")
	expectSafeHTML(t, form.body)
	input := form.overrideInput()
	input.Set("member", "cem")
	input.Set("comment", "<i>skiing")
	list = n.submit(t, "/override", input.Encode())
	list.expectText("#toast", "cem is on call for ops from Mon Nov 23 09:00 CET until Mon Nov 30 09:00 CET (7 d). Undo")
	list.expectText("rota", "cem for <b>bob Mon Nov 23 09:00 CET to Mon Nov 30 09:00 CET")
	list.expectText("overrides", "by ann: <i>skiing", "Cancel")
	expectSafeHTML(t, list.body)
	if audit := strings.Join(n.records.Audit(), "\n"); !strings.Contains(audit, "from 2026-11-23T08:00:00Z until 2026-11-30T08:00:00Z") {
		t.Errorf("audit log = %q, want the shift in UTC", audit)
	}

	input = n.page(t, links[0]).overrideInput()
	input.Set("member", "cem")
	list = n.submit(t, "/override", input.Encode())
	list.expectText("rota", "cem for ann on call now Sat Nov 21 03:03 CET to Mon Nov 23 09:00 CET")
	var end string
	for e := range list.all("overrides")[0].Descendants() {
		if e.Data == "button" && strings.HasPrefix(text(e), "End") {
			end = "/" + attr(e, "formaction")
		}
	}
	n.submit(t, end, "").expectText("#toast", "Override ended. ann is on call for ops now.")
	n.submit(t, end, "").expectText("#toast", "Already done. Override ended.")
}

func TestOverrideFormKeepsBadInput(t *testing.T) {
	for _, tc := range []struct{ field, value, want string }{
		{"member", "", "Choose a member."},
		{"member", "dan", `"dan" is not a member of ops`},
		{"from", "tomorrow", "Enter a duration such as 2h"},
		{"from", "2027-03-28T02:30", "skip this time. The next valid time is Sun Mar 28 03:00 CEST."},
		{"until", "", "Enter a duration such as 2h"},
		{"until", "2026-12-01T08:00", "would end at Tue 2026-12-01 08:00 CET, but it begins at Tue 2026-12-01 09:00 CET"},
		{"until", "2062-12-02T09:00", "must end within a year"},
		{"comment", strings.Repeat("€", 1000), "longer than 1000 characters"},
	} {
		t.Run(tc.field+" "+tc.want, func(t *testing.T) {
			n := newScheduleNode("")
			input := url.Values{"rotation": {"ops"}, "member": {"cem"}, "from": {"2026-12-01T09:00"}, "until": {"2027-04-01T09:00"}, "comment": {"away"}}
			input.Set(tc.field, tc.value)
			w := post(n.handler(t), "/override", input.Encode())
			if w.Code != http.StatusBadRequest || len(n.records.Audit()) > 0 {
				t.Errorf("status = %d, changes = %q, want 400 and none", w.Code, n.records.Audit())
			}
			form := parsePage(t, w)
			form.expectText("#"+tc.field+"-problem", tc.want)
			if tc.field == "member" {
				input.Del("member") // it has no radio button
			}
			if got := form.overrideInput().Encode(); got != input.Encode() {
				t.Errorf("the form holds %s, want %s", got, input.Encode())
			}
		})
	}
}

func TestOverrideFormTakesWhatPeopleType(t *testing.T) {
	list := newScheduleNode("").submit(t, "/override", "rotation=ops&member=cem&from=tomorrow+9am&until=1.5d")
	list.expectText("#toast", "from Sun Nov 22 09:00 CET until Mon Nov 23 21:00 CET (36 h)")
}

func TestOverrideInRepeatedHour(t *testing.T) {
	list := newScheduleNode("").submit(t, "/override", "rotation=ops&member=cem&from=2027-10-31T02:30&until=2027-10-31T03:00")
	list.expectText("overrides", "Sun Oct 31 02:30 CEST to Sun Oct 31 03:00 CET")
}

func TestOverrideWithoutQuorum(t *testing.T) {
	const input = "comment=away&from=2026-12-01T09%3A00&member=cem&rotation=ops&until=2026-12-02T09%3A00"
	n := newScheduleNode("")
	n.records.Fail = model.NoQuorum("")
	form := parsePage(t, post(n.handler(t), "/override", input))
	form.expectText("#toast", "Not saved: no quorum")
	if got := form.overrideInput().Encode(); got != input {
		t.Errorf("the form holds %s, want %s", got, input)
	}

	n.records.Fail, n.status.Cluster.Quorum.Held = nil, false
	list := n.submit(t, "/override", input)
	list.expectText("#toast", "unreachable nodes may notify the previous member")
	list.expectText("overrides", "not replicated")
}

func TestScheduleLimits(t *testing.T) {
	newNode().page(t, "/on-call").expectText("quiet", "There are no rotations")
	n := newScheduleNode(", shift: 1h")
	n.page(t, "/on-call").expectText("schedules", "52 later shifts")
	n.page(t, "/override?rotation=gone").expectText("#toast", "no longer exists")

	n.submit(t, "/override", "rotation=ops&member=cem&until=2026-12-02T09:00")
	n.role = access.Viewer
	list := n.page(t, "/on-call")
	list.expectText("overrides", "cem")
	if strings.Contains(list.body, "override?") || strings.Contains(list.body, "override-end") {
		t.Error("a viewer is offered changes")
	}
}

func TestOverrideStaysInItsShift(t *testing.T) {
	for from, want := range map[string]string{"22:00": "Mon Nov 30 22:00 CET", "Sat 10:00": "Sat Dec 5 10:00 CET"} {
		n := newScheduleNode("")
		input := n.page(t, n.page(t, "/on-call").shiftLinks()[2]).overrideInput()
		input.Set("member", "ann")
		input.Set("from", from)
		n.page(t, "/override?"+input.Encode()).expectText("#windows", "instead of cem From "+want+" until Mon Dec 7 09:00 CET")
		n.submit(t, "/override", input.Encode()).expectText("#toast", "from "+want+" until Mon Dec 7 09:00 CET")
	}
	newScheduleNode("").page(t, "/override?rotation=ops&until=10d").expectText("#windows", "For 10 d, instead of ann, <b>bob, cem")
}
