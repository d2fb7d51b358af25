package ui_test

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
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
	p.expectText("chips", "All 5", "Active 2", "Start later 1", "Expired 2", "Mine 2", "Matching nothing 1")
	p.expectText("sec", "Expiring soon Then 1 critical alert will notify again", "db4 is being rebuilt", `instance="db4"`, "1 alert now by ben", "9 min left")
	p.expectText("#s-s2", "matches nothing by ann", "9 h left")
	p.expectText("#s-s3", "60 min to go")
	p.expectText("#s-s4", "load test", "60 min ago", "Recreate")
	for query, want := range map[string]string{
		"": "s1 s2 s3 s4 s5", "show=mine": "s2 s3", "show=active": "s1 s2", "show=pending": "s3", "show=expired": "s4 s5", "show=unused": "s2",
		"q=BEN": "s1 s4", "q=ben+rebuilt": "s1", "q=ben&show=expired": "s4", "q=s3": "s3", "q=db4": "s1", "q=nothing": "",
		"q=host%3Dx": "s3", "q=host%3D~x|y": "s3 s4", "q=host%3Dx+instance%3Ddb4": "s1 s3", "q=host%3D~x+instance%3Ddb4": "",
	} {
		var got []string
		for _, row := range n.page(t, "/silences?"+query).all("sil") {
			got = append(got, strings.TrimPrefix(attr(row, "id"), "s-"))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("/silences?%s lists %q, want %q", query, got, want)
		}
	}
	n.page(t, "/silences?q=a%3D~%22(%22").expectText("#groups", "Invalid matcher")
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
	s := follow("/silences", "matcher=instance%3D%22db1%22&matcher=&for=4h&comment=new+disk", "Silenced for 4 h, until Sat Nov 21 2026 06:03 (UTC+00:00). Undo")
	if s.CreatedBy != "ann" || s.Comment != "new disk" || s.EndsAt != millis(4*time.Hour) || s.MatcherSets[0][0].String() != `instance="db1"` {
		t.Errorf("created %+v, want ann's silence of db1 for 4 h", s)
	}
	s = follow("/silence-extend?by=1h&id="+s.ID, "", "active for 5 h, until Sat Nov 21 2026 07:03 (UTC+00:00). Undo")
	if s.EndsAt != millis(5*time.Hour) {
		t.Errorf("after extending: EndsAt = %v, want 5 h from now", s.EndsAt)
	}
	s = follow("/"+n.undoURL, "", "active for 4 h, until Sat Nov 21")
	if s.EndsAt != millis(4*time.Hour) {
		t.Errorf("after undoing the extension: EndsAt = %v, want 4 h from now", s.EndsAt)
	}
	s = follow("/silence-expire?id="+s.ID, "", "Silence expired. Undo")
	if s.EndsAt > millis(0) {
		t.Errorf("after expiring: EndsAt = %v, want it in the past", s.EndsAt)
	}
	s = follow("/"+n.undoURL, "", "active for 4 h, until Sat Nov 21")
	if s.EndsAt != millis(4*time.Hour) || len(n.silences) != 2 {
		t.Errorf("after undoing the expiry: EndsAt = %v, want a new silence that ends 4 h from now", s.EndsAt)
	}
}

func TestSilenceThatEndsAfterTheYear9999(t *testing.T) {
	n := newNode()
	form := url.Values{"matcher": {`a="b"`}, "tz": {"America/New_York"}, "for": {"other"}, "until": {"9999-12-31 23:59"}, "comment": {"x"}}
	w := post(n.handler(t), "/silences", form.Encode())
	if w.Code != http.StatusBadRequest || len(n.silences) > 0 {
		t.Fatalf("got %d and %d silences, want 400 and none", w.Code, len(n.silences))
	}
	parsePage(t, w).expectText("#toast", "end time must be before the year 10000 in UTC")
}

func TestInvalidSilence(t *testing.T) {
	n := newNode()
	h := n.handler(t)
	for _, c := range []struct{ field, value, place, want string }{
		{"comment", "", "#comment-problem", "Enter a reason"},
		{"matcher", "", "#preview", "Choose at least one label"},
		{"matcher", `a=~"("`, "#preview", "Invalid matcher"},
		{"matcher", `a=~".*"`, "#preview", "must not match the empty string"},
		{"matcher", strings.Repeat("a=b,", 50) + "c=d", "#preview", "at most 50 matchers"},
		{"until", "tomorrow", "#until-problem", "Enter a duration such as 2h or 3d"},
		{"until", "2026-11-21 21:00", "#until-problem", "Enter an end after 2026-11-21 22:00"},
		{"start", "tonight", "#start-problem", "or a time such as 18:00"},
		{"start", "2026-11-20 22:00", "#start-problem", "This time has passed"},
		{"start", "2027-03-28 02:30", "#start-problem", "The clocks skip"},
		{"start", "2027-10-31 02:30", "#start-problem", "occurs twice in Europe/Berlin"},
		{"tz", "Mars", "#tz-problem", "Enter a time zone"},
		{"tz", "Local", "#tz-problem", "Enter a time zone"},
		{"every", "sometimes", "#every-problem", "."},
	} {
		form := url.Values{"matcher": {`a="b"`}, "start": {"22:00"}, "tz": {"Europe/Berlin"}, "for": {"other"}, "until": {"2h"}, "comment": {"x"}}
		form.Set(c.field, c.value)
		w := post(h, "/silences", form.Encode())
		if w.Code != http.StatusBadRequest {
			t.Errorf("%s=%s: got %d, want 400", c.field, c.value, w.Code)
		}
		p := parsePage(t, w)
		p.expectText(c.place, c.want)
		var marked []string
		for _, input := range p.all("<input>") {
			if attr(input, "aria-invalid") != "" {
				marked = append(marked, attr(input, "name"))
			}
		}
		if !slices.Equal(marked, []string{c.field}) {
			t.Errorf("%s=%s: the marked fields are %q", c.field, c.value, marked)
		}
		for name := range form {
			if got := p.silenceFields().Get(name); got != form.Get(name) && c.place != "#preview" {
				t.Errorf("%s=%s: the form lost %s: got %q", c.field, c.value, name, got)
			}
		}
	}
	kept := parsePage(t, post(h, "/silences", "matcher=a%3Db&matcher=c%3D~(&for=4h&comment=x")).silenceFields()["matcher"]
	if want := []string{`a="b"`, "c=~("}; !slices.Equal(kept, want) {
		t.Errorf("after an invalid matcher, the form has %q, want %q", kept, want)
	}
	n.writeErr = model.NoQuorum("")
	w := post(h, "/silences", "matcher=a%3Db&for=4h&comment=keep+this")
	p := parsePage(t, w)
	p.expectText("#toast", "Not saved: no quorum")
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(p.body, `value="keep this"`) || len(n.silences) > 0 {
		t.Errorf("without a quorum: got %d, want 503 with the input preserved and no silence (silences: %d, body: %s)", w.Code, len(n.silences), p.body)
	}
}

func TestSilencesWithRules(t *testing.T) {
	t.Parallel()
	n := newNode()
	h := n.handler(t)
	const form = "matcher=cluster%3Ddb&comment=patches&tz=Europe/Berlin&every=tue+22:00&for="
	parsePage(t, get(h, "/silence-new?"+form+"4h")).expectText("#windows", "Tue Nov 24 22:00 to Wed Nov 25 02:00 CET", "Tue Dec 8")
	parsePage(t, post(h, "/silences", form+"1w")).expectText("#every-problem", "until the next begins")
	parsePage(t, post(h, "/silences", form+"resolved")).expectText("#until-problem", "the length of each window")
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

func TestPagesOfSilences(t *testing.T) {
	n := newNode()
	for i := range 2500 {
		n.silences = append(n.silences, &model.Silence{ID: strconv.Itoa(i), EndsAt: millis(time.Hour), Comment: []string{"even", "odd"}[i%2], MatcherSets: matcher("a", "b")})
	}
	h, seen := n.handler(t), make(map[string]int)
	for next := "silences?q=odd"; next != ""; {
		p := parsePage(t, get(h, "/"+next))
		for _, row := range p.all("sil") {
			seen[attr(row, "id")]++
		}
		next = p.link("Next")
	}
	if len(seen) != 1250 || slices.Max(slices.Collect(maps.Values(seen))) != 1 {
		t.Errorf("the pages list %d silences, want each of 1250 once", len(seen))
	}
	p := parsePage(t, get(h, "/silences?page=9223372036854775807"))
	p.expectText("#groups", "2,481–2,500 of 2,500")
	if p.link("Previous") != "silences?page=62" {
		t.Errorf("the last page leads back to %q, want page 62", p.link("Previous"))
	}
}

func TestOneSilence(t *testing.T) {
	n := newNode()
	n.silences = []*model.Silence{
		{ID: "s1", StartsAt: millis(-time.Hour), EndsAt: millis(time.Hour), CreatedBy: "ben", Comment: "see https://example.com/1", MatcherSets: append(matcher("team", "db"), matcher("a", "b")...)},
		{ID: "s2", StartsAt: millis(time.Hour), EndsAt: millis(2 * time.Hour), MatcherSets: matcher("instance", "db7")},
	}
	for i := range 41 {
		suppress(n.add("Down team=db instance=db"+strconv.Itoa(i), "It is down", time.Duration(i)*time.Minute), dispatcher.AlertStatus{SilencedBy: []string{"s1"}})
	}
	n.add("Slow team=shop", "It is slow", time.Minute)
	h := n.handler(t)
	p := parsePage(t, get(h, "/silence?id=s1", "Cookie", "tocsin_zone=Asia/Kolkata"))
	p.expectText("<article>", "Active", `team="db" or a="b"`, "Sat Nov 21 2026 08:33 (UTC+05:30)", "ben", "Mutes 41 alerts")
	if p.link("https://example.com/1") == "" {
		t.Error("the URL in the comment is not a link")
	}
	p = parsePage(t, get(h, "/"+p.link("Next")))
	p.expectText("matched", `instance="db40"`)
	parsePage(t, get(h, attr(p.all("what")[0], "href")[1:])).expectText("row", "db40")
	parsePage(t, get(h, "/silence?id=s2")).expectText("<article>", "Starts later", "Matches 1 firing alert, but mutes nothing now")
	for _, target := range []string{"/silence?id=gone", "/silence-new?edit=gone"} {
		if w := get(h, target); w.Code != http.StatusNotFound {
			t.Errorf("GET %s = %d, want 404", target, w.Code)
		}
	}
	n.role = access.Viewer
	if p := n.page(t, "/silence?id=s1"); strings.Contains(p.body, "silence-expire") || strings.Contains(p.body, "silence-new") {
		t.Error("a viewer is offered to change the silence")
	}
}

func TestSearchFindsTheSilencesOfAFiringAlertByItsName(t *testing.T) {
	n := newNode()
	n.silences = []*model.Silence{
		{ID: "shop", StartsAt: 1, EndsAt: millis(time.Hour), Comment: "Deploy", MatcherSets: matcher("namespace", "shop")},
		{ID: "other", StartsAt: 1, EndsAt: millis(time.Hour), Comment: "Other", MatcherSets: matcher("namespace", "mail")},
	}
	suppress(n.add("PodDown namespace=shop", "", time.Hour), dispatcher.AlertStatus{SilencedBy: []string{"shop"}})
	for _, search := range []string{"PodDown", "alertname%3DPodDown"} {
		p := n.page(t, "/silences?q="+search)
		p.expectCount("sil", 1)
		p.expectText("sil", "Deploy")
	}
}
