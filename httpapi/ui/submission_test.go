package ui_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/labstack/echo/v4"
	"golang.org/x/net/html"

	"tocsin/fsm/model"
)

// request is what a browser sends for one button.
type request struct{ target, form string }

func (r request) path() string { return "/" + strings.Split(r.target, "?")[0] }

func (r request) send(h http.Handler) *httptest.ResponseRecorder {
	return post(h, "/"+r.target, r.form)
}

// requests returns what each button of the page posts, with the required fields filled in.
func (p page) requests() (all []request) {
	for _, b := range p.all("<button>") {
		form := b.Parent
		if id := attr(b, "form"); id != "" {
			form = p.all("#" + id)[0]
		}
		for form != nil && form.Data != "form" {
			form = form.Parent
		}
		if form == nil || attr(form, "method") != "post" || attr(b, "formmethod") == "get" {
			continue
		}
		values := url.Values{}
		for e := range form.Descendants() {
			has := func(name string) bool {
				return slices.ContainsFunc(e.Attr, func(a html.Attribute) bool { return a.Key == name })
			}
			switch name, kind := attr(e, "name"), attr(e, "type"); {
			case e.Data != "input":
			case kind == "radio" && has("required"):
				values.Set(name, attr(e, "value"))
			case (kind == "radio" || kind == "checkbox") && !has("checked"):
			case name == "comment" || has("required") && attr(e, "value") == "":
				values.Add(name, "typed")
			default:
				values.Add(name, attr(e, "value"))
			}
		}
		target := attr(form, "action")
		if own := attr(b, "formaction"); own != "" {
			target = own
		}
		all = append(all, request{target, values.Encode()})
	}
	return all
}

// request returns what the first button with the given path posts.
func (p page) request(path string) request {
	p.t.Helper()
	all := p.requests()
	i := slices.IndexFunc(all, func(r request) bool { return r.path() == path })
	if i < 0 {
		p.t.Fatalf("no button posts to %s:\n%s", path, p.body)
	}
	return all[i]
}

// newBusyNode returns a node that offers every form. Its IDs are the same in each call.
func newBusyNode(t *testing.T) *node {
	t.Helper()
	n := newScheduleNode("")
	n.running.Integrations = map[string][]string{"team": {"slack/1a2b"}}
	n.add("Down severity=critical", "Nobody can pay", time.Hour)
	n.add("Slow severity=warning", "Search is slow", time.Hour)
	group := model.GroupID("team", n.groups[0].LedgerKey)
	for _, r := range []request{
		{"ack?group=" + group, ""},
		{"note?group=" + group, "comment=seen"},
		{"override", "rotation=ops&member=cem&from=2026-12-01T09:00&until=2026-12-02T09:00"},
		{"silences", "matcher=job%3Ddb&for=4h&comment=plain"},
		{"silences", "matcher=job%3Dweb&for=1h&every=tue+22:00&comment=weekly"},
	} {
		n.submit(t, "/"+r.target, r.form+"&once="+url.QueryEscape(r.form))
	}
	for _, s := range n.silences {
		s.UpdatedAt-- // the clock stands still, but a change must get a new version
	}
	return n
}

// state describes all that forms can change.
func (n *node) state() string {
	text := strings.Join(n.records.Audit(), "\n")
	for _, s := range n.silences {
		text += fmt.Sprintln(s.ID, s.StartsAt, s.EndsAt, s.Comment)
	}
	return text + fmt.Sprintln(n.silenceWrites, "writes of silences", n.resends)
}

// crawl returns the requests of all buttons that links lead to, starting from each view in the table of routes.
func crawl(t *testing.T, e *echo.Echo) (found []request) {
	t.Helper()
	var queue []string
	for _, r := range e.Routes() {
		if r.Method == http.MethodGet {
			queue = append(queue, r.Path)
		}
	}
	slices.Sort(queue)
	visited := make(map[string]int) // by path, because some views link to ever earlier periods
	for i := 0; i < len(queue); i++ {
		path, _, _ := strings.Cut(queue[i], "?")
		visited[path]++
		if visited[path] > 12 {
			continue
		}
		p := parsePage(t, get(e, queue[i]))
		found = append(found, p.requests()...)
		for _, a := range p.all("<a>") {
			if target := "/" + strings.TrimPrefix(attr(a, "href"), "./"); !slices.Contains(queue, target) && !strings.ContainsAny(target, ":# ") {
				queue = append(queue, target)
			}
		}
	}
	return found
}

// TestEveryFormActsOnce presses every button of every view, and the Undo of its toast. The response is
// lost, and the browser sends the request again: to the same node, and to another one.
func TestEveryFormActsOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	t.Parallel()
	routes := newBusyNode(t).handler(t).(*echo.Echo)
	// The first two change only a cookie. The tests of package app press the Ack link, which needs a cluster's key.
	succeeded := map[string]bool{"/sign-in": true, "/sign-out": true, "/tap": true}
	var queue [][]request
	for _, r := range crawl(t, routes) {
		isSame := func(steps []request) bool { return steps[0].target == r.target && len(steps[0].form) == len(r.form) }
		if !succeeded[r.path()] && !slices.ContainsFunc(queue, isSame) {
			queue = append(queue, []request{r})
		}
	}
	for i := 0; i < len(queue); i++ {
		n, steps := newBusyNode(t), queue[i]
		first, other, r := n.handler(t), n.handler(t), steps[len(steps)-1]
		for _, earlier := range steps[:len(steps)-1] {
			earlier.send(first)
		}
		before := n.state() + fmt.Sprint(n.tests.Load())
		w := r.send(first)
		if w.Code != http.StatusSeeOther {
			continue // the form needs more input
		}
		result, state, tests := parsePage(t, get(other, "/"+strings.TrimPrefix(w.Header().Get("Location"), "./"))), n.state(), n.tests.Load()
		succeeded[r.path()] = true
		if state+fmt.Sprint(tests) == before || text(result.all("#toast")[0]) == "" {
			t.Errorf("%v: changed nothing, or showed no toast", r)
		}
		result.root = result.all("#toast")[0]
		if len(result.requests()) > 0 {
			queue = append(queue, append(slices.Clone(steps), result.requests()[0]))
		}
		if code := r.send(first).Code; code != http.StatusSeeOther || n.state() != state || n.tests.Load() != tests {
			t.Errorf("%v again = %d, state:\n%s\nwant 303, %d tests and:\n%s", r, code, n.state(), tests, state)
		}
		if code := r.send(other).Code; code != http.StatusSeeOther || n.state() != state {
			t.Errorf("%v on another node = %d, state:\n%s\nwant 303 and:\n%s", r, code, n.state(), state)
		}
	}
	for _, r := range routes.Routes() {
		if r.Method == http.MethodPost && !succeeded[r.Path] {
			t.Errorf("no button succeeded in posting to %s; give newBusyNode what its view needs", r.Path)
		}
	}
}

func TestConcurrentPressesActOnce(t *testing.T) {
	t.Parallel()
	n := newBusyNode(t)
	h := n.handler(t)
	r := parsePage(t, get(h, "/receiver-test?receiver=team&integration=slack[0]")).request("/receiver-test")
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() { r.send(h) })
	}
	wg.Wait()
	if got := n.tests.Load(); got != 1 {
		t.Errorf("sent %d tests, want 1", got)
	}
}

func TestEachDisplayOfAFormActs(t *testing.T) {
	t.Parallel()
	n := newBusyNode(t)
	h := n.handler(t)
	for range 2 { // the list is a cached page
		for _, path := range []string{"/ack-end", "/ack"} {
			before := n.state()
			parsePage(t, get(h, "/?severity=critical")).request(path).send(h)
			if n.state() == before {
				t.Errorf("%s changed nothing", path)
			}
			get(h, "/") // takes the toast
		}
	}
}

func TestOutdatedButtonsChangeNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		view, path string
		meanwhile  func(n *node)
		want       string
	}{
		"extension of an expired silence": {"/silences", "/silence-extend", func(n *node) { n.silences[0].EndsAt = millis(-time.Second) }, "Not saved: this silence has expired."},
		"extension of a shortened silence": {"/silences", "/silence-extend", func(n *node) {
			n.silences[0].EndsAt, n.silences[0].UpdatedAt = millis(time.Minute), millis(time.Second)
		}, "Not saved: this silence has changed"},
		"Unack of a newer acknowledgement": {"/", "/ack-end", func(n *node) {
			for r := range n.records.Records(model.RecordAck) {
				a, _ := model.AckOf(r)
				a.ID, a.At = "newer", a.At+1
				_ = n.records.PutRecord(t.Context(), model.Actor{}, a.Record(), model.AuditNote{})
			}
		}, "Not saved: the alerts have changed"},
	} {
		n := newBusyNode(t)
		r := n.page(t, c.view).request(c.path)
		c.meanwhile(n)
		before := n.state()
		parsePage(t, r.send(n.handler(t))).expectText("#toast", c.want)
		if n.state() != before {
			t.Errorf("%s: state = %s, want %s", name, n.state(), before)
		}
	}
}

func TestUnconfirmedFormKeepsItsToken(t *testing.T) {
	t.Parallel()
	n := newNode()
	n.writeErr = model.ErrUnknownOutcome
	form := parsePage(t, post(n.handler(t), "/silences", "matcher=job%3Ddb&for=4h&comment=x&once=first"))
	form.expectText("#toast", "Unknown whether it was saved")
	if got := form.request("/silences").form; !strings.Contains(got, "once=first") {
		t.Errorf("the form would send %s, want the same token", got)
	}
}

func TestToastIsShownOnce(t *testing.T) {
	t.Parallel()
	h := newNode().handler(t)
	target := "/" + post(h, "/silences", "matcher=job%3Ddb&for=4h&comment=x").Header().Get("Location")
	for i, c := range []struct{ background, want string }{{"1", ""}, {"", "Silenced for 4 h, until Sat Nov 21 2026 06:03 (UTC+00:00). Undo"}, {"", ""}} {
		if got := text(parsePage(t, get(h, target, "Tocsin-Background", c.background)).all("#toast")[0]); got != c.want {
			t.Errorf("toast of request %d = %q, want %q", i, got, c.want)
		}
	}
}

func TestCancelingAnOverrideNamesThePersonOfItsTime(t *testing.T) {
	t.Parallel()
	n := newBusyNode(t)
	r := n.page(t, "/on-call").request("/override-end")
	n.submit(t, "/"+r.target, r.form).expectText("#toast", "Override canceled. cem is on call for ops on Tue Dec 1 09:00 CET.")
}

// TestChangedFormIsNoRepetition sends a saved form again with other values, as after Back or a lost response.
func TestChangedFormIsNoRepetition(t *testing.T) {
	t.Parallel()
	const override = "rotation=ops&from=2026-12-05T09:00&until=2026-12-06T09:00&member=cem"
	note := "note?group=" + model.GroupID("team", newBusyNode(t).groups[0].LedgerKey)
	for _, c := range []struct{ target, form, from, to string }{
		{"silences", "matcher=job%3Done&for=4h&comment=typed", "one", "two"},
		{"silences", "matcher=job%3Done&for=4h&comment=typed", "4h", "1h"},
		{"override", override, "12-06", "12-07"},
		{"override", override, "12-05", "12-04"},
		{note, "comment=one", "one", "two"},
	} {
		n := newBusyNode(t)
		h, other := n.handler(t), n.handler(t)
		request{c.target, c.form + "&once=first"}.send(h)
		saved, changed := n.state(), request{c.target, strings.Replace(c.form, c.from, c.to, 1) + "&once=first"}
		var form page
		for _, node := range []http.Handler{h, other} {
			form = parsePage(t, changed.send(node))
			form.expectText("#toast", "already saved with other values")
		}
		if n.state() != saved {
			t.Errorf("%v: saved without asking", changed)
		}
		if code := form.request(changed.path()).send(h).Code; code != http.StatusSeeOther || n.state() == saved {
			t.Errorf("%v: the next press = %d, want it to be saved", changed, code)
		}
	}
}

func TestAckWithAnotherReasonIsNoRepetition(t *testing.T) {
	t.Parallel()
	n := newNode()
	n.add("Down severity=critical", "down", time.Minute)
	h, other := n.handler(t), n.handler(t)
	first := n.page(t, "/ack?filter=alertname%3DDown").request("/ack")
	withReason := func(reason string) request {
		form, _ := url.ParseQuery(first.form)
		form.Set("comment", reason)
		return request{first.target, form.Encode()}
	}
	withReason("one").send(h)
	saved := n.state()
	submit(t, other, "/"+first.target, withReason("one").form).expectText("#toast", "Already done")
	var form page
	for _, node := range []http.Handler{h, other} {
		form = parsePage(t, withReason("second thoughts").send(node))
		form.expectText("#toast", "already saved with other values")
	}
	if n.state() != saved {
		t.Error("the other reason was saved without asking")
	}
	if code := form.request("/ack").send(h).Code; code != http.StatusSeeOther || n.state() == saved {
		t.Errorf("the next press = %d, want it to be saved", code)
	}
}

func TestLateAckIsARepetitionAlthoughTheStartHasMoved(t *testing.T) {
	t.Parallel()
	n := newNode()
	n.add("Down severity=critical", "down", time.Minute)
	late := n.page(t, "/").request("/ack")
	n.groups[0].Alerts[0].Alert.StartsAt -= int64(time.Minute)
	repeated := request{n.page(t, "/").request("/ack").target, late.form}
	if repeated.target == late.target {
		t.Fatalf("the button %s does not depend on the start", late.target)
	}
	repeated.send(n.handler(t))
	n.page(t, "/").request("/ack-end").send(n.handler(t))
	undone := n.state()
	submit(t, n.handler(t), "/"+late.target, late.form).expectText("#toast", "Already done")
	if n.state() != undone {
		t.Error("the late press has acknowledged the alert again")
	}
}
