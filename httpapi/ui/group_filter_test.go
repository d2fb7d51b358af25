package ui_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

var silenced = dispatcher.AlertStatus{SilencedBy: []string{"s1"}}

// mixedGroup returns a node whose only group has 2 critical alerts and 117 warnings, and the group's address.
func mixedGroup() (*node, string) {
	n := newNode()
	for i := range 119 {
		severity := map[bool]string{true: "critical", false: "warning"}[i < 2]
		n.join(fmt.Sprintf("Hot cluster=k1 severity=%s instance=host%03d", severity, i), "It is hot.", time.Hour)
	}
	return n, "/group?id=" + model.GroupID("team", n.groups[0].LedgerKey)
}

// expectNone checks that the group's view contains none of the texts.
func (p page) expectNone(texts ...string) {
	p.t.Helper()
	for _, unwanted := range texts {
		if got := text(p.all("<article>")[0]); strings.Contains(got, unwanted) {
			p.t.Errorf("the view says %q: %.400s", unwanted, got)
		}
	}
}

func TestSilencedAlertsStayInTheirView(t *testing.T) {
	for _, filter := range []string{"&severity=critical", "&severity=critical&q=cluster%3Dk1"} {
		n, address := mixedGroup()
		n.page(t, address+filter).expectText("acts", "Acknowledge 2 alerts")
		suppress(&n.groups[0].Alerts[0], silenced)
		suppress(&n.groups[0].Alerts[1], silenced)
		for _, target := range []string{address, strings.Replace(address, "group?id=", "?group=", 1)} {
			p := n.page(t, target+filter)
			p.expectText("<article>", "01:03 UTC, silenced", "host000", "host001", "This is 2 of the group's 119 alerts.")
			p.expectNone("Not firing", "Acknowledge", "host002")
		}
	}
}

func TestViewOfSilencedAlertsFiresAgain(t *testing.T) {
	n := nodesDown()
	p := n.page(t, "/group?state=silenced&q=cluster%3Dprod&id="+model.GroupID("team", n.groups[0].LedgerKey))
	p.expectText("<article>", "Critical firing since", "Acknowledge 2 alerts")
	p.expectNone("Not firing", "silenced")
}

// A word of a description is in this state too, once the description has changed.
func TestSearchWithoutAMatchKeepsTheGroup(t *testing.T) {
	for search, want := range map[string]string{"nobody": "", "81C": "", `instance="host`: "Invalid matcher"} {
		n, address := mixedGroup()
		p := n.page(t, address+"&q="+url.QueryEscape(search))
		p.expectText("<article>", "Critical firing since", "No alert of this group matches", want, "The group has 119 alerts. Show the group")
		p.expectNone("Not firing", "Acknowledge", "Silence")
		if got := p.silenceFields().Get("q"); got != search {
			t.Errorf("the search box holds %q, want %q", got, search)
		}
	}
}

func TestViewOfAnAlertThatResolves(t *testing.T) {
	n := nodesDown()
	n.loadRoutes(t, "route: {receiver: team, group_by: [alertname]}")
	n.changes = statelog.New(func() time.Time { return now }, nil)
	g := &n.groups[0]
	ended := g.Alerts[0].Alert
	rt := n.running.Routes.Match(ended.Labels)[0]
	g.LedgerKey = rt.LedgerKey(rt.GroupLabels(ended.Labels))
	address := fmt.Sprintf("/group?id=%s&alert=%016x", model.GroupID("team", g.LedgerKey), uint64(ended.Hash))
	n.changes.AddEnd(statelog.Resolved, now.Add(-5*time.Minute), ended)
	n.changes.AddEnd(statelog.Resolved, now.Add(-time.Minute), g.Alerts[1].Alert)
	g.Alerts = g.Alerts[2:]

	p := n.page(t, address)
	p.expectText("#what", "NodeDown a · staging")
	p.expectText("<article>", "Its group still has 1 alert.", "01:58 UTC Resolved")
	p.expectNone("Acknowledge", "Silence")
	n.groups = nil
	p = n.page(t, address)
	p.expectText("<article>", "NodeDown a · staging", "01:58 UTC Resolved")
	p.expectNone("still has")
}

// newSharedGroup returns a node whose only group has web's critical alert, db's warning and db's info.
func newSharedGroup(t *testing.T) (n *teamNode, id string) {
	n = newTeamNode(t)
	n.groups = nil
	for _, labels := range []string{"team=web severity=critical instance=w1", "team=db severity=warning instance=d1", "team=db severity=info instance=d2"} {
		n.join("Down "+labels, "It is down.", time.Hour)
	}
	return n, model.GroupID("team", n.groups[0].LedgerKey)
}

func TestNotesInASharedGroup(t *testing.T) {
	n, id := newSharedGroup(t)
	addNote := func(team string) {
		form := n.view(team, "/").follow(n.as(team), "what").follow(n.as(team), "Add a note").request("/note")
		submit(t, n.as(team), "/"+form.target, form.form).expectText("#toast", "Note added.")
	}
	tags := []string{"1 note", "2 notes"}
	addNote("web")
	n.expect("db", "/", "tag", tags, "")
	addNote("db")
	n.expect("db", "/", "tag", tags, "1 note")
	n.expect("all", "/", "tag", tags, "2 notes")
	n.groups[0].Alerts = n.groups[0].Alerts[1:]
	n.handler = n.node.handler(t) // without the cached groups
	if w := post(n.as("web"), "/note?group="+id, "comment=x"); w.Code != http.StatusForbidden {
		t.Errorf("a note by another team: status = %d, want 403", w.Code)
	}
}

func TestButtonsCountOwnAlerts(t *testing.T) {
	n, id := newSharedGroup(t)
	h := n.as("web")
	n.view("web", "/group?team=*&id="+id).press(h, "Acknowledge 1 alert").expectText("#toast", "You are on 1 alert")
	n.view("db", "/group?id="+id).press(n.as("db"), "Acknowledge 2 alerts")
	n.view("web", "/group?id="+id).press(h, "Unacknowledge").expectText("#toast", "Acknowledgement ended.")
	n.expect("db", "/?team=*", "do", []string{"Ack", "Unack"}, "Unack")
	if got := attr(n.view("web", "/?team=*").all("pick")[0].FirstChild.NextSibling, "data-n"); got != "1" {
		t.Errorf("the row's checkbox counts %s alerts, want 1", got)
	}
}

// groupState gives the state of each alert of newSharedGroup: firing, acknowledged by its own team, silenced,
// inhibited or resolved.
type groupState string

func (s groupState) apply(n *teamNode, id string) {
	g := &n.groups[0]
	for i := range g.Alerts {
		switch a := &g.Alerts[i]; s[i] {
		case 's':
			suppress(a, silenced)
		case 'i':
			suppress(a, dispatcher.AlertStatus{InhibitedBy: []string{"other"}})
		case 'a':
			post(n.as(a.Alert.Labels.Get("team")), "/ack?group="+id+"&q=instance%3D"+a.Alert.Labels.Get("instance"), "")
		}
	}
	for i := len(s) - 1; i >= 0; i-- {
		if s[i] == 'r' {
			g.Alerts = slices.Delete(g.Alerts, i, i+1)
		}
	}
	if len(g.Alerts) == 0 {
		n.groups = nil
	}
	post(n.as("all"), "/note-remove?note=none", "") // any change empties the cache
}

// groupFilter is a query, and the alerts of newSharedGroup that it is about in any state.
type groupFilter struct{ query, hosts, state string }

// shown returns the indexes of the alerts that a view with the filter must be about.
func (f groupFilter) shown(s groupState) (all, firing []int) {
	var inState []int
	for i, host := range []string{"w1", "d1", "d2"} {
		if s[i] != 'r' && strings.Contains(f.hosts, host) {
			all = append(all, i)
			if f.state == "" || strings.Contains(f.state, string(s[i])) {
				inState = append(inState, i)
			}
		}
	}
	if len(inState) > 0 {
		all = inState
	}
	return all, slices.DeleteFunc(slices.Clone(all), func(i int) bool { return s[i] != 'f' && s[i] != 'a' })
}

func TestEveryFilterRoleAndState(t *testing.T) {
	const every = "w1 d1 d2"
	filters := []groupFilter{
		{"", every, ""},
		{"team=*", every, ""},
		{"team=db", "d1 d2", ""},
		{"team=web", "w1", ""},
		{"team=gone", "", ""},
		{"severity=critical", "w1", "fa"},
		{"severity=warning&team=db", "d1", "fa"},
		{"state=silenced", every, "s"},
		{"state=inhibited", every, "i"},
		{"state=silenced&q=team%3Ddb", "d1 d2", "s"},
		{"q=d1", "d1", ""},
		{"q=nobody", "", ""},
		{"q=a%3D%22", "", ""},
		{"receiver=team", every, ""},
		{"receiver=other&q=w1", "w1", ""},
		{"by=team&in=" + model.GroupID("team", "db"), "d1 d2", ""},
	}
	states := []groupState{"fff", "ais", "frr"}
	if !testing.Short() { // each takes about a second
		states = append(states, "aaa", "sss", "iii", "rrr", "aff", "faa", "faf", "sff", "fss", "fsf", "isa", "rff", "srr", "rsi")
	}
	for _, state := range states {
		t.Run(string(state), func(t *testing.T) { checkButtons(t, ordinary, state, filters, "all", "web", "db", "idle") })
	}
	// These do not depend on the filter, so a few filters and states are enough.
	for _, s := range []situation{ordinary, forwarded, dbJustJoined, withoutQuorum} {
		for _, state := range []groupState{"fff", "aff", "sfa"} {
			t.Run(string(s)+"/"+string(state), func(t *testing.T) { checkButtons(t, s, state, filters[1:3], anonymous, "db") })
		}
	}
	for _, f := range outdatedForms {
		t.Run("outdated/"+f.button, f.check)
	}
}

// situation is what decides the buttons of newSharedGroup besides the states of its alerts.
type situation string

const (
	ordinary      situation = "ordinary"
	forwarded     situation = "forwarded"
	dbJustJoined  situation = "only web's alert is notified"
	withoutQuorum situation = "without a quorum"
)

func (s situation) apply(n *teamNode) {
	n.markNotified()
	switch s {
	case forwarded:
		n.resendRefusal = &dispatcher.ResendRefusal{Cause: "it is forwarded"}
	case dbJustJoined:
		n.outlook["team"][0].Known = model.NewAlertSet(n.groups[0].Alerts[0].Alert.Hash)
	case withoutQuorum:
		n.status.Cluster.Quorum.Held = false
	case ordinary:
	}
}

// checkButtons checks and presses the buttons that each role gets with each filter.
func checkButtons(t *testing.T, s situation, state groupState, filters []groupFilter, roles ...string) {
	t.Parallel()
	owned := map[string][]int{"all": {0, 1, 2}, anonymous: {0, 1, 2}, "web": {0}, "db": {1, 2}, "idle": nil}
	n, id := newSharedGroup(t)
	s.apply(n)
	alerts := slices.Clone(n.groups[0].Alerts)
	state.apply(n, id)
	for _, f := range filters {
		for _, role := range roles {
			c := buttonCase{n, n.as(role), fmt.Sprintf("%s with %q", role, f.query), role, s, state, alerts, owned[role]}
			c.check(n.view(role, "/group?id="+id+"&"+f.query), f)
		}
	}
}

// outdatedForm is a button of newSharedGroup in a state, and its answers once the group has resolved, or has moved
// to another route.
type outdatedForm struct {
	state                         groupState
	button, path, resolved, moved string
}

var outdatedForms = []outdatedForm{
	{"fff", "Acknowledge 3 alerts", "/ack", "the alerts have changed", "the alerts have changed"},
	{"aaa", "Unacknowledge", "/ack-end", "the alerts have changed", "the alerts have changed"},
	{"fff", "Acknowledge with a reason", "/ack", "no firing, unmuted alert", "You are on 3 alerts"},
	{"fff", "Silence", "/silences", "Silenced for", "Silenced for"},
	{"fff", "Add a note", "/note", "the group no longer exists", "the group no longer exists"},
	{"fff", "Send again", "/resend", "no longer firing", "moved to another group"},
}

func (f outdatedForm) check(t *testing.T) {
	t.Parallel()
	for _, hasMoved := range []bool{false, true} {
		n, id := newSharedGroup(t)
		n.markNotified()
		f.state.apply(n, id)
		h, form := n.as("all"), n.view("all", "/group?id="+id)
		if slices.ContainsFunc(form.all("<a>"), func(a *html.Node) bool { return text(a) == f.button }) {
			form = form.follow(h, f.button)
		}
		r, want := form.request(f.path), f.moved
		if hasMoved {
			n.groups[0].Receiver = "other"
		} else {
			n.groups, want = nil, f.resolved
		}
		n.handler = n.node.handler(t) // without the cached groups
		submit(t, h, "/"+r.target, r.form).expectText("#toast", want)
		if len(n.resends) > 0 {
			t.Errorf("resends = %v, want none", n.resends)
		}
	}
}

// buttonCase is one caller's view of newSharedGroup. own holds the indexes of the alerts that the caller may change.
type buttonCase struct {
	n         *teamNode
	h         http.Handler
	name      string
	role      string
	situation situation
	state     groupState
	alerts    []dispatcher.GroupedAlert
	own       []int
}

func (c buttonCase) check(p page, f groupFilter) {
	t := c.n.t
	if isGone := strings.Contains(p.body, "Not firing any more"); isGone != (c.state == "rrr") {
		t.Errorf("%s: the view says that the group has ended: %t", c.name, isGone)
	}
	shown, firing := f.shown(c.state)
	if len(shown) > 0 {
		if header := text(p.all("since")[0]); strings.HasSuffix(header, "UTC") != (len(firing) > 0) {
			t.Errorf("%s: the header says %q, but %d alerts notify", c.name, header, len(firing))
		}
	}
	ownOf := func(all []int, states string) []int {
		return slices.DeleteFunc(slices.Clone(all), func(i int) bool { return !slices.Contains(c.own, i) || !strings.Contains(states, string(c.state[i])) })
	}
	ackable, silenceable := ownOf(firing, "fa"), ownOf(firing, "fa")
	if len(firing) == 0 && len(ownOf(shown, "i")) > 0 {
		silenceable = ownOf(shown, "is")
	}
	var want, got []string
	switch {
	case len(ownOf(firing, "f")) > 0 && len(firing) > 1:
		want = []string{"Acknowledge " + map[int]string{1: "1 alert", 2: "2 alerts", 3: "3 alerts"}[len(ackable)]}
	case len(ownOf(firing, "f")) > 0:
		want = []string{"Acknowledge"}
	case len(ackable) > 0:
		want = []string{"Unacknowledge"}
	}
	if len(silenceable) > 0 {
		want = append(want, "Silence")
	}
	if len(ownOf(shown, "fasi")) > 0 && c.situation != withoutQuorum {
		want = append(want, "Add a note")
	}
	if len(ownOf(firing, "f")) > 0 {
		want = append(want, "Acknowledge with a reason")
	}
	// No team owns the group's receiver.
	messages := map[string]string{"all": "Show the messages", anonymous: "Sign in to see the messages"}[c.role]
	if messages != "" && c.state != "rrr" {
		want = append(want, messages)
	}
	isOwnNotified := c.situation == ordinary || c.situation == dbJustJoined && len(ownOf([]int{0}, "fa")) > 0
	if len(ownOf(firing, "f")) > 0 && isOwnNotified {
		want = append(want, "Send again")
	}
	for e := range p.all("<article>")[0].Descendants() {
		isButton := e.Data == "button" || slices.Contains(strings.Fields(attr(e, "class")), "btn")
		if e.Type == html.ElementNode && isButton && text(e) != "Close" && text(e) != "Search" {
			got = append(got, text(e))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: buttons = %q, want %q", c.name, got, want)
		return
	}
	for _, caption := range got {
		c.press(p, caption, ackable, silenceable)
	}
}

// press uses a button, checks its effect, and undoes it.
func (c buttonCase) press(p page, caption string, ackable, silenceable []int) {
	t := c.n.t
	send := func(form page, path string) page {
		r := form.request(path)
		return submit(t, c.h, "/"+r.target, r.form)
	}
	var result page
	want := fmt.Sprintf("You are on %d alert", len(ackable))
	switch caption {
	case "Silence":
		result, want = send(p.follow(c.h, caption), "/silences"), "Silenced for"
		for i, a := range c.alerts {
			if isMuted := c.isSilenced(a.Alert); isMuted != slices.Contains(silenceable, i) {
				t.Errorf("%s: the new silence matches alert %d: %t", c.name, i, isMuted)
			}
		}
		c.n.silences = nil
	case "Add a note":
		result, want = send(p.follow(c.h, caption), "/note"), "Note added."
		send(result.follow(c.h, "Remove"), "/note-remove")
	case "Send again":
		result, want = send(p.follow(c.h, caption), "/resend"), "Webhook of team: sent."
	case "Unacknowledge":
		result, want = p.press(c.h, caption), "Acknowledgement ended. Notifications resume."
		for _, i := range ackable {
			labels := c.alerts[i].Alert.Labels
			submit(t, c.n.as(labels.Get("team")), "/ack?q=instance%3D"+labels.Get("instance"), "").expectText("#toast", "You are on 1 alert")
		}
	case "Acknowledge with a reason":
		result = send(p.follow(c.h, caption), "/ack")
		c.undo(result)
	case "Acknowledge", "Acknowledge 1 alert", "Acknowledge 2 alerts", "Acknowledge 3 alerts":
		result = p.press(c.h, caption)
		c.undo(result)
	case "Show the messages":
		p.follow(c.h, caption).expectText("<title>", "Messages")
		return
	case "Sign in to see the messages":
		c.expectAsksForToken(p, caption)
		return
	default:
		t.Fatalf("%s: the test does not know the button %q", c.name, caption)
	}
	if got := text(result.all("#toast")[0]); !strings.HasPrefix(got, want) {
		t.Errorf("%s: %s says %q, want %q", c.name, caption, got, want)
	}
}

// expectAsksForToken checks that the gate refuses the link with the caption. The tests of package app cover the form
// that the server then shows.
func (c buttonCase) expectAsksForToken(p page, caption string) {
	i := slices.IndexFunc(p.all("<a>"), func(a *html.Node) bool { return text(a) == caption })
	if get(c.h, "/"+attr(p.all("<a>")[i], "href")).Code == http.StatusOK {
		c.n.t.Errorf("%s: the view says %q, but needs no sign-in", c.name, caption)
	}
}

func (c buttonCase) isSilenced(a *alert.Alert) bool {
	return slices.ContainsFunc(c.n.silences, func(s *model.Silence) bool {
		matches, err := silence.Matcher(s)
		return err == nil && matches(a.Labels)
	})
}

// undo presses the button of a toast.
func (c buttonCase) undo(p page) {
	for e := range p.all("#toast")[0].Descendants() {
		if e.Data == "form" {
			post(c.h, "/"+attr(e, "action"), "")
		}
	}
}
