package ui_test

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

func TestAnotherZoneMovesNoStoredTime(t *testing.T) {
	friday := time.Date(2026, 11, 28, 3, 0, 0, 0, time.UTC) // 22:00 in New York
	for name, c := range map[string]struct {
		start   model.Millis
		until   string
		wantEnd time.Duration
	}{
		"planned":            {model.MillisOf(friday), "", 2 * time.Hour},
		"planned, a new end": {model.MillisOf(friday), "Sat 03:00", 5 * time.Hour},
		"active":             {millis(-time.Hour), "", 2 * time.Hour},
	} {
		n := newNode()
		n.silences = []*model.Silence{{
			ID: "s1", StartsAt: c.start, EndsAt: model.MillisOf(friday.Add(2 * time.Hour)), UpdatedAt: 1, Comment: "x", MatcherSets: matcher("a", "b"),
		}}
		form := n.openForm(t, "edit=s1")
		form.Set("tz", "America/New_York")
		if c.until != "" {
			form.Set("until", c.until)
		}
		if s, want := n.saveForm(t, form), friday.Add(c.wantEnd); s.StartsAt != c.start || s.EndsAt != model.MillisOf(want) {
			t.Errorf("%s: saved %v to %v, want %v to %v", name, s.StartsAt.Time(), s.EndsAt.Time(), c.start.Time(), want)
		}
	}
}

func TestRecreatingACanceledSilenceAsksForItsStart(t *testing.T) {
	n := newNode()
	at := millis(-time.Minute)
	n.silences = []*model.Silence{{ID: "s1", StartsAt: at, EndsAt: at, UpdatedAt: at, Comment: "x", MatcherSets: matcher("a", "b")}}
	n.page(t, "/silence-new?copy=s1").expectText("#start-problem", "Enter a start")
	form := n.openForm(t, "copy=s1")
	if w := post(n.handler(t), "/silences", form.Encode()); w.Code != http.StatusBadRequest || len(n.silences) != 1 {
		t.Errorf("without a start: POST = %d with %d silences, want 400 and no new one", w.Code, len(n.silences))
	}
	form.Set("start", "now")
	if s := n.saveForm(t, form); s.StartsAt != millis(0) {
		t.Errorf("the copy starts at %v, want now", s.StartsAt.Time())
	}
}

func TestUnselectedAlertsStayInThePreview(t *testing.T) {
	n := newNode()
	for _, labels := range []string{"Cpu instance=h1", "Cpu instance=h2", "Mem instance=h1", "Mem instance=h2"} {
		n.add(labels, "busy", time.Minute)
	}
	picked := url.Values{}
	for _, i := range []int{0, 3} {
		picked.Add("row", "group="+model.GroupID("team", n.groups[i].LedgerKey))
	}
	form := n.openForm(t, picked.Encode())
	form.Set("comment", "r")
	n.page(t, "/silence-new?"+form.Encode()).expectText("#preview", "2 of them were not selected")

	form = n.openForm(t, picked.Get("row"))
	form["matcher"] = []string{"alertname=Cpu"}
	n.page(t, "/silence-new?"+form.Encode()).expectText("#preview", "1 of them")
}

func TestInvalidSearchFindsNothing(t *testing.T) {
	n := newNode()
	n.add("Down cluster=prod-eu1", "down", time.Minute)
	n.silences = []*model.Silence{{ID: "s1", StartsAt: 1, EndsAt: millis(time.Hour), MatcherSets: matcher("a", "b")}}
	for _, view := range []string{"/", "/silences", "/history", "/wall"} {
		p := n.page(t, view+"?q="+url.QueryEscape(`cluster="prod-eu1`))
		p.expectText("#content", `Invalid matcher: a closing quote is missing in cluster="prod-eu1`)
		if shown := text(p.all("<title>")[0]) + text(p.all("#content")[0]); regexp.MustCompile(`0 critical|0 groups|All 0|s match`).MatchString(shown) {
			t.Errorf("%s shows a result beside the error: %s", view, shown)
		}
		if rows := len(p.all("row")) + len(p.all("lane")); rows > 0 || p.link("Silence 1 alert") != "" {
			t.Errorf("%s shows %d rows or a Silence button, want only the error", view, rows)
		}
	}
	if w := get(n.handler(t), "/history?format=text&q=a%3D%22b"); w.Code != http.StatusBadRequest || !strings.HasPrefix(w.Body.String(), "Invalid matcher") {
		t.Errorf("the history as text: got %d %s, want only the error", w.Code, w.Body)
	}
}

func TestMatchersInOtherSpellings(t *testing.T) {
	for _, typed := range []string{`team='db' a=b`, `team=“db” a=b`, `team==db a=b`, `team=db;a=b`} {
		n := newNode()
		n.add("Down team=db a=b", "down", time.Minute)
		const hint = `Read as team="db",a="b"`
		q := url.QueryEscape(typed)
		n.page(t, "/?q="+q).expectText("#content", hint, "Silence 1 alert")
		n.page(t, "/silence-new?for=1h&matcher="+q).expectText("#preview", hint, "1 alert would be silenced")
		for _, view := range []string{"/silences?q=", "/history?q=", "/routing?labels="} {
			n.page(t, view+q).expectText("#content", hint)
		}
	}
}

func TestFormTakesWhatPeopleType(t *testing.T) {
	for _, c := range []struct{ start, zone, until, want string }{
		{"", "UTC", "30 min", "Nov 21 02:03 to Nov 21 02:33"},
		{"", "UTC", "1 day", "Nov 21 02:03 to Nov 22 02:03"},
		{"next Friday 22:00", "america/new_york", "2 hours", "Nov 28 03:00 to Nov 28 05:00"},
		{"2027-01-08T22:00", "UTC", "2027-01-08T23:00", "Jan 8 22:00 to Jan 8 23:00"},
		{"02:03", "UTC", "1h", "Nov 21 02:03 to Nov 21 03:03"},
		{"2026-11-21 02:03", "UTC", "1h", "Nov 21 02:03 to Nov 21 03:03"},
	} {
		reason := strings.Repeat("保", 700)
		s := newNode().saveForm(t, url.Values{
			"matcher": {"a=b"}, "comment": {reason}, "start": {c.start}, "tz": {c.zone}, "for": {"other"}, "until": {c.until},
		})
		got := s.StartsAt.Time().UTC().Format("Jan 2 15:04") + " to " + s.EndsAt.Time().UTC().Format("Jan 2 15:04")
		if got != c.want || s.Comment != reason {
			t.Errorf("%+v: saved %s with a reason of %d bytes", c, got, len(s.Comment))
		}
	}
}

func TestProposedSilenceMatchesControlCharacters(t *testing.T) {
	for _, value := range []string{"a\r", "a\r\nb", "a\x00b"} {
		n := newNode()
		n.add("Down", "down", time.Minute).Alert.Labels = alert.NewLabels(map[string]string{"alertname": "Down", "path": value})
		form := n.openForm(t, "q=Down&comment=x")
		if s := n.saveForm(t, form); s.MatcherSets[0][1].Value != value {
			t.Errorf("value %q: saved the matchers %q", value, s.MatcherText())
		}
	}
}

func TestFoldLeadsToAllItsGroups(t *testing.T) {
	for groups, wantRows := range map[int]int{70: 70, 230: 200} {
		n := newNode()
		for i := range groups {
			n.add(fmt.Sprintf("Down instance=h%d", i), "down", time.Minute)
		}
		p := n.page(t, strings.TrimPrefix(n.page(t, "/").link("show only this rule"), "."))
		if got := len(p.all("row")); got != wantRows {
			t.Errorf("%d groups: %d rows, want %d", groups, got, wantRows)
		}
		if rest := groups - wantRows; rest > 0 && len(n.page(t, strings.TrimPrefix(p.link("Next"), ".")).all("row")) != rest {
			t.Errorf("%d groups: the next page does not have the other %d", groups, rest)
		}
	}
}

func TestHeldAlertsCanBeSilenced(t *testing.T) {
	for name, status := range map[string]dispatcher.AlertStatus{
		"inhibited": {InhibitedBy: []string{"1"}}, "muted": {MutedBy: []string{"night"}}, "silenced": {SilencedBy: []string{"s1"}},
	} {
		n := newNode()
		suppress(n.add("Down instance=h1", "down", time.Minute), status)
		for _, view := range []string{"/", "/group?id=" + model.GroupID("team", n.groups[0].LedgerKey)} {
			link := n.page(t, view).link("Silence")
			if (link == "") != (name == "silenced") {
				t.Fatalf("%s: %s has the link %q", name, view, link)
			}
			if link != "" {
				n.page(t, "/"+link).expectText("#silence", `instance="h1"`, "1 alert would be silenced")
			}
		}
	}
}

func TestZoneOfTheStartAppliesToTheEnd(t *testing.T) {
	start := time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC)
	for until, want := range map[string]time.Duration{
		"23:30": 90 * time.Minute, "2026-11-20 23:30": 90 * time.Minute, "Sat 06:00": 8 * time.Hour, "06:00 Europe/Berlin": 2 * time.Hour,
	} {
		n := newNode()
		form := n.openForm(t, "filter=a%3Db&comment=x")
		form["start"], form["for"], form["until"] = []string{"Fri 22:00 America/New_York"}, []string{"other"}, []string{until}
		if s := n.saveForm(t, form); s.StartsAt != model.MillisOf(start) || s.EndsAt != model.MillisOf(start.Add(want)) {
			t.Errorf("until %s: saved %v to %v, want %v from %v", until, s.StartsAt.Time(), s.EndsAt.Time(), want, start)
		}
	}

	const override = "rotation=ops&member=cem&from=Fri+22:00+America/New_York&until="
	newScheduleNode("").submit(t, "/override", override+"23:30").expectText("#toast", "from Sat Nov 21 04:00 CET until Sat Nov 21 05:30 CET")
	submit(t, newScheduleNode("").handler(t), "/override", override+"2026-11-28+09:00").expectText("#until-problem", "so add one here too")
}

func TestPlannedSilenceIsNotCalledActive(t *testing.T) {
	n := newNode()
	n.silences = []*model.Silence{{
		ID: "s1", StartsAt: millis(time.Hour), EndsAt: millis(2 * time.Hour), UpdatedAt: 1, Comment: "x", MatcherSets: matcher("a", "b"),
	}}
	submit(t, n.handler(t), "/silences", n.openForm(t, "edit=s1").Encode()).expectText("#toast", "This silence will be active for 1 h, from")
}

func TestFormsStoreOnlyUTF8(t *testing.T) {
	const input = "comment=caf%E9"
	n := newScheduleNode("")
	n.add("Down severity=critical", "", time.Hour)
	for target, fields := range map[string]string{
		"/silences":                   "&matcher=a%3Dcaf%E9&for=1h",
		"/ack?group=" + n.groupID(0):  "",
		"/note?group=" + n.groupID(0): "",
		"/override":                   "&rotation=ops&member=cem&until=2h",
	} {
		n.submit(t, target, input+fields)
	}
	stored := []string{n.silences[0].Comment, n.silences[0].MatcherText()}
	for _, kind := range []model.RecordKind{model.RecordAck, model.RecordNote, model.RecordOverride} {
		stored = append(stored, string(slices.Collect(n.records.Records(kind))[0].Body))
	}
	for _, text := range stored {
		if !strings.Contains(text, "caf\uFFFD") {
			t.Errorf("stored %q, want a replacement character for the invalid byte", text)
		}
	}
}
