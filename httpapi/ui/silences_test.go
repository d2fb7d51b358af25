package ui_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

func matcher(name, value string) [][]model.Matcher {
	return [][]model.Matcher{{{Name: name, Value: value}}}
}

func TestSilences(t *testing.T) {
	n := newNode()
	n.silences = []*model.Silence{
		{ID: "s1", StartsAt: 1, EndsAt: millis(9 * time.Minute), CreatedBy: "ben", Comment: "db4 is being rebuilt", MatcherSets: matcher("instance", "db4")},
		{ID: "s2", StartsAt: 1, EndsAt: millis(9 * time.Hour), CreatedBy: "ann", Comment: "old domain", MatcherSets: matcher("host", "old")},
		{ID: "s3", StartsAt: millis(time.Hour), EndsAt: millis(9 * time.Hour), CreatedBy: "ann", Comment: "the night", MatcherSets: matcher("host", "x")},
		{ID: "s4", StartsAt: 1, EndsAt: millis(-time.Hour), CreatedBy: "ben", Comment: "load test", MatcherSets: matcher("host", "y")},
		{ID: "s5", StartsAt: 1, EndsAt: millis(-30 * time.Hour), Comment: "long over", MatcherSets: matcher("host", "z")},
	}
	suppress(n.add("Down severity=critical instance=db4", "db4 is down", time.Minute), dispatcher.AlertStatus{SilencedBy: []string{"s1"}})
	p := n.page(t, "/silences")
	p.expectText("chips", "All 3", "Mine 2", "Matching nothing 1")
	p.expectText("sec", "Expiring soon Then 1 critical alert will notify again", "db4 is being rebuilt", `instance="db4"`, "1 alert now by ben", "9 min left")
	p.expectText("#s-s2", "matches nothing by ann", "9 h left")
	p.expectText("#s-s3", "60 min to go")
	p.expectText("#expired", "load test", "60 min ago", "Renew")
	if strings.Contains(p.body, "long over") {
		t.Error("the page shows a silence that expired 30 hours ago")
	}
	if rows := len(n.page(t, "/silences?by=ann").all("sil")); rows != 2 {
		t.Errorf("got %d silences by ann, want 2", rows)
	}
	n.role = access.Viewer
	if p := n.page(t, "/silences"); strings.Contains(p.body, "silence-expire") || strings.Contains(p.body, "silence-new") {
		t.Error("a viewer is offered to create or expire silences")
	}
}

// One rule with many alerts must not push the other rules out of the preview.
func TestLongPreviewHasARowPerRule(t *testing.T) {
	n := newNode()
	for _, name := range strings.Fields("a b c d e f") {
		n.add("NodeDown severity=critical team=db instance="+name, "Node is unreachable.", time.Minute)
	}
	n.add("DiskFull severity=warning team=db instance=db1", "Disk is full.", time.Minute)
	n.page(t, "/silence-new?matcher="+url.QueryEscape(`team="db"`)).expectText("#preview", "Node is unreachable. 6 hosts", "Disk is full. db1")
}

func TestPreviewOfASilence(t *testing.T) {
	n := newNode()
	for _, name := range []string{"db1", "db2", "db3"} {
		n.add("DiskFull severity=warning team=db instance="+name, "Disk of "+name+" is full", time.Minute)
	}
	n.add("Down severity=critical team=db", "No database answers", time.Minute)
	for query, want := range map[string]string{
		`filter=alertname="DiskFull"`:       "3 alerts would be silenced now Disk of",
		`matcher=team="db"`:                 "4 alerts would be silenced now , 1 critical No database answers",
		`filter=alertname="Down",team="db"`: "1 critical alert would be silenced now",
		`matcher=instance=~"db[12]"`:        "2 alerts would be silenced now",
		`matcher=instance="db9"`:            "No firing alert matches. Future ones will be silenced.",
		`matcher=instance=~"("`:             "Invalid matcher",
		`for=1h`:                            "Choose at least one label.",
	} {
		name, value, _ := strings.Cut(query, "=")
		n.page(t, "/silence-new?"+name+"="+url.QueryEscape(value)).expectText("#preview", strings.ReplaceAll(want, " , ", ", "))
	}
	n.page(t, "/silence-new?filter="+url.QueryEscape(`alertname="DiskFull"`)).expectText("#go", "Silence 3 alerts")
	n.page(t, "/silence-new?filter="+url.QueryEscape(`alertname="DiskFull"`)).expectText("narrow", `team="db" 3`, `instance="db1" 1`)
}

// A silence is created, extended and expired, and each step is undone, without JavaScript.
func TestSilenceByForms(t *testing.T) {
	n := newNode()
	h := n.handler(t)
	follow := func(target, form, want string) *model.Silence {
		t.Helper()
		w := post(h, target, form)
		if w.Code != http.StatusSeeOther {
			t.Fatalf("POST %s = %d %s, want 303", target, w.Code, text(parsePage(t, w).all("#toast")[0]))
		}
		p := parsePage(t, get(h, "/"+w.Header().Get("Location")))
		p.expectText("#toast", want)
		n.undoURL = ""
		for e := range p.all("#toast")[0].ChildNodes() {
			n.undoURL += attr(e, "action")
		}
		return n.silences[len(n.silences)-1]
	}
	s := follow("/silences", "matcher=instance%3D%22db1%22&matcher=&for=4h&comment=new+disk", "Silenced for 4 h. Undo")
	if s.CreatedBy != "ann" || s.Comment != "new disk" || s.EndsAt != millis(4*time.Hour) || s.MatcherSets[0][0].String() != `instance="db1"` {
		t.Errorf("created %+v, want ann's silence of db1 for 4 h", s)
	}
	if s = follow("/silence-extend?by=1h&id="+s.ID, "", "expires in 5 h. Undo"); s.EndsAt != millis(5*time.Hour) {
		t.Errorf("after extending: EndsAt = %v, want 5 h from now", s.EndsAt)
	}
	if s = follow("/"+n.undoURL, "", "active for 4 h."); s.EndsAt != millis(4*time.Hour) {
		t.Errorf("after undoing the extension: EndsAt = %v, want 4 h from now", s.EndsAt)
	}
	if s = follow("/silence-expire?id="+s.ID, "", "Silence expired. Undo"); s.EndsAt > millis(0) {
		t.Errorf("after expiring: EndsAt = %v, want it in the past", s.EndsAt)
	}
	if s = follow("/"+n.undoURL, "", "active for 4 h."); s.EndsAt != millis(4*time.Hour) || len(n.silences) != 2 {
		t.Errorf("after undoing the expiry: EndsAt = %v, want a new silence that ends 4 h from now", s.EndsAt)
	}
}

func TestInvalidSilence(t *testing.T) {
	n := newNode()
	h := n.handler(t)
	for form, want := range map[string]string{
		"matcher=a%3Db&for=4h":                             "enter a reason",
		"matcher=&for=4h&comment=x":                        "choose at least one label",
		"matcher=a%3Db&for=other&until=tomorrow&comment=x": "enter a duration such as 2h or 3d",
		"matcher=a%3D~%22%28%22&for=4h&comment=x":          "Not saved",
	} {
		w := post(h, "/silences", form)
		if w.Code != http.StatusBadRequest {
			t.Errorf("POST %s = %d, want 400", form, w.Code)
		}
		parsePage(t, w).expectText("#toast", want)
	}
	n.writeErr = model.NoQuorum("")
	w := post(h, "/silences", "matcher=a%3Db&for=4h&comment=keep+this")
	p := parsePage(t, w)
	p.expectText("#toast", "Not saved: no quorum")
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(p.body, `value="keep this"`) || len(n.silences) > 0 {
		t.Errorf("without a quorum: got %d, want 503 with the input preserved and no silence", w.Code)
	}
}

func TestSilencesWithRules(t *testing.T) {
	t.Parallel()
	n := newNode()
	h := n.handler(t)
	const form = "matcher=cluster%3Ddb&comment=patches&tz=Europe/Berlin&every=tue+22:00&for="
	parsePage(t, get(h, "/silence-new?"+form+"4h")).expectText("#windows", "Tue Nov 24 22:00 to Wed Nov 25 02:00 CET", "Tue Dec 8")
	parsePage(t, post(h, "/silences", form+"1w")).expectText("#toast", "Not saved", "until the next begins")
	parsePage(t, post(h, "/silences", form+"resolved")).expectText("#toast", "the length of each window")
	post(h, "/silences", form+"4h")
	p := parsePage(t, get(h, "/silences"))
	p.expectText("sil", "every tue 22:00 for 4h, Europe/Berlin", "4 d to go")
	p = p.press(h, "Skip once")
	p.expectText("sil", "11 d to go")
	post(h, "/"+attr(p.all("#toast")[0].LastChild, "action"), "")
	parsePage(t, get(h, "/silences")).expectText("sil", "4 d to go")

	post(h, "/silences", "matcher=a%3Db&comment=disk&for=resolved")
	parsePage(t, get(h, "/silences")).expectText("sil", "until resolved", "7 d left")
}
