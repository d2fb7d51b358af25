package ui_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

func TestNotes(t *testing.T) {
	t.Parallel()
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Hour)
	n.add("Slow severity=warning", "Search is slow", time.Hour)
	h, id := n.handler(t), model.GroupID("team", n.groups[0].LedgerKey)
	const note = `<b>see</b> https://t.example/4?a=1&b="x, not javascript:alert(1)`
	post(h, "/note?group="+id, "name=mallory&comment="+url.QueryEscape(note))
	p := parsePage(t, get(h, "/group?id="+id))
	p.expectText("noted", "Note by ann", note)
	if !strings.Contains(p.body, `href="https://t.example/4?a=1&amp;b="`) || strings.Contains(p.body, `href="javascript`) {
		t.Errorf("want only the HTTPS URL to be a link: %s", p.body)
	}
	if tags := parsePage(t, get(h, "/")).all("tag"); len(tags) != 1 || text(tags[0]) != "1 note" {
		t.Errorf("got %d note tags, want one that reads \"1 note\"", len(tags))
	}
	n.role = access.Viewer
	if body := get(h, "/group?id="+id).Body.String(); strings.Contains(body, "Remove") || strings.Contains(body, "Add a note") {
		t.Error("a viewer is offered to add or remove a note")
	}
	n.role = access.Operator
	question := p.follow(h, "Remove")
	question.expectText("form", "Remove this note by ann?", note)
	if len(submit(t, h, "/"+attr(question.all("form")[0], "action"), "").all("noted")) != 0 {
		t.Error("the note is still shown after Remove")
	}
	parsePage(t, post(h, "/note?group=none", "comment=x")).expectText("#toast", "no longer exists")
	n.records.Fail = model.NoQuorum("")
	if w := post(h, "/note?group="+id, "comment=typed"); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), `value="typed"`) {
		t.Errorf("without a quorum: got %d %s, want 503 with the input preserved", w.Code, w.Body)
	}
}

func TestListShowsEarlierFirings(t *testing.T) {
	t.Parallel()
	for earlier, want := range map[int]string{1: "2nd", 2: "at least the 3rd", 8: "9th", 11: "12th", 20: "21st"} {
		n := newNode()
		a := n.add("Down severity=critical", "Nobody can pay", 10*time.Minute)
		clock := now.Add(-48 * time.Hour)
		if strings.HasPrefix(want, "at least") {
			clock = now.Add(-3 * time.Hour) // the node started recently
		}
		n.changes = statelog.New(func() time.Time { return clock }, nil)
		clock = now
		for i := range 2 * earlier { // each resolution is recorded by two groups
			at := now.Add(time.Duration(i/2-earlier) * time.Hour)
			n.changes.Add(statelog.Change{Kind: statelog.TimedOut, Hash: a.Alert.Hash, StartsAt: at, At: at})
		}
		n.changes.Add(statelog.Change{Kind: statelog.Silenced, Hash: a.Alert.Hash, At: now.Add(-9 * time.Minute)})
		n.changes.Add(statelog.Change{Kind: statelog.Unmuted, Hash: a.Alert.Hash, At: now.Add(-4 * time.Minute)})
		p := n.page(t, "/")
		p.expectText("row", " "+want+" time in 24 h", "silence expired 4 min ago")
		if !strings.Contains(p.body, ">"+want+" time") {
			t.Errorf("no tag begins with %q", want)
		}
	}
}
