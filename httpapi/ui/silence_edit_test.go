package ui_test

import (
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// silenceFields returns the values that a browser would send for the page's form.
func (p page) silenceFields() url.Values {
	q := url.Values{}
	for _, e := range p.all("<input>") {
		isChoice := attr(e, "type") == "radio" || attr(e, "type") == "checkbox"
		if !isChoice || slices.ContainsFunc(e.Attr, func(a html.Attribute) bool { return a.Key == "checked" }) {
			q.Add(attr(e, "name"), attr(e, "value"))
		}
	}
	for _, e := range p.all("<textarea>") {
		q.Add(attr(e, "name"), e.FirstChild.Data)
	}
	return q
}

// link returns the target of the first link with the given text, or "".
func (p page) link(caption string) string {
	for _, a := range p.all("<a>") {
		if text(a) == caption {
			return attr(a, "href")
		}
	}
	return ""
}

// openForm returns the fields of a silence form, as a user in Berlin gets them.
func (n *node) openForm(t *testing.T, query string) url.Values {
	t.Helper()
	return parsePage(t, get(n.handler(t), "/silence-new?"+query, "Cookie", "tocsin_zone=Europe/Berlin")).silenceFields()
}

// saveForm posts a silence form, and returns the silence that was written.
func (n *node) saveForm(t *testing.T, form url.Values) model.Silence {
	t.Helper()
	inBerlin := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Cookie", "tocsin_zone=Europe/Berlin")
		n.handler(t).ServeHTTP(w, r)
	})
	if w := post(inBerlin, "/silences", form.Encode()); w.Code != http.StatusSeeOther {
		t.Fatalf("POST %v = %d, want 303: %s", form, w.Code, text(parsePage(t, w).all("<body>")[0]))
	}
	return *n.silences[len(n.silences)-1]
}

func TestSilenceThatStartsLater(t *testing.T) {
	start := time.Date(2026, 11, 21, 21, 0, 0, 0, time.UTC)
	for _, c := range [][2]string{{"22:00", "06:00"}, {"Sat 22:00", "8h"}, {"2026-11-21 22:00", "2026-11-22 06:00"}} {
		n := newNode()
		form := n.openForm(t, "filter=a%3Db&comment=tonight")
		form["start"], form["for"], form["until"] = []string{c[0]}, []string{"other"}, []string{c[1]}
		n.page(t, "/silence-new?"+form.Encode()).expectText("#windows", "From Sat Nov 21 2026 22:00 (UTC+01:00) until Sun Nov 22 2026 06:00 (UTC+01:00)")
		if s := n.saveForm(t, form); s.StartsAt != model.MillisOf(start) || s.EndsAt != model.MillisOf(start.Add(8*time.Hour)) {
			t.Errorf("%q: the silence runs from %v to %v, want 8 h from %v", c, s.StartsAt.Time(), s.EndsAt.Time(), start)
		}
	}
}

// Editing the reason must leave everything else as it is, including what the form cannot show.
func TestEditKeepsTheRest(t *testing.T) {
	weekly := []model.Pair{
		{Name: model.SilenceLength, Value: "2h"},
		{Name: model.SilenceRepeat, Value: "tue 22:00"},
		{Name: model.SilenceSince, Value: "2026-01-01T00:00:00Z"},
		{Name: model.SilenceZone, Value: "Asia/Tokyo"},
	}
	for name, change := range map[string]func(*model.Silence){
		"active":  func(*model.Silence) {},
		"pending": func(s *model.Silence) { s.StartsAt = millis(time.Hour) },
		"end in a repeated hour": func(s *model.Silence) {
			s.EndsAt = model.MillisOf(time.Date(2027, 10, 31, 0, 30, 0, 0, time.UTC))
		},
		"several sets":    func(s *model.Silence) { s.MatcherSets = append(s.MatcherSets, matcher("c", "d")...) },
		"many matchers":   func(s *model.Silence) { s.MatcherSets[0] = slices.Repeat(s.MatcherSets[0], 60) },
		"odd value":       func(s *model.Silence) { s.MatcherSets = matcher("a", "\"x\\, y\n") },
		"carriage return": func(s *model.Silence) { s.MatcherSets = matcher("a", "x\ry") },
		"several lines":   func(s *model.Silence) { s.Comment = "one\ntwo" },
		"annotation":      func(s *model.Silence) { s.Annotations = []model.Pair{{Name: "ticket", Value: "7"}} },
		"until resolved": func(s *model.Silence) {
			s.Annotations = []model.Pair{{Name: model.SilenceUntil, Value: model.UntilResolved}}
		},
		"recurring": func(s *model.Silence) { s.StartsAt, s.Annotations = millis(time.Hour), weekly },
	} {
		t.Run(name, func(t *testing.T) {
			want := model.Silence{ID: "s1", StartsAt: millis(-time.Hour), EndsAt: millis(3 * time.Hour), UpdatedAt: 1, CreatedBy: "ben", Comment: "old", MatcherSets: matcher("a", "b")}
			change(&want)
			n := newNode()
			n.silences = []*model.Silence{new(want)}
			form := n.openForm(t, "edit=s1")
			form.Set("comment", form.Get("comment")+" and new")
			want.Comment, want.CreatedBy, want.UpdatedAt = want.Comment+" and new", "ann", millis(0)
			if got := n.saveForm(t, form); !reflect.DeepEqual(got, want) {
				t.Errorf("saved %+v, want %+v", got, want)
			}
		})
	}
}

// A start without a date must not add the days before a planned silence to it.
func TestEditOfPlannedStart(t *testing.T) {
	n := newNode()
	plan := func(start time.Time) url.Values {
		n.silences = []*model.Silence{{
			ID: "s1", StartsAt: model.MillisOf(start), EndsAt: model.MillisOf(start.Add(2 * time.Hour)), UpdatedAt: 1, Comment: "x", MatcherSets: matcher("a", "b"),
		}}
		return n.openForm(t, "edit=s1")
	}
	tonight := time.Date(2026, 11, 21, 21, 0, 0, 0, time.UTC)
	for _, start := range []string{"22:30", "Sat 22:30"} {
		form := plan(tonight.AddDate(0, 0, 7))
		form.Set("start", start)
		w := post(n.handler(t), "/silences", form.Encode())
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "as in 2026-11-28 22:30") {
			t.Errorf("start %q: POST = %d, want 400 and a hint with the date", start, w.Code)
		}
		form = plan(tonight)
		form.Set("start", start)
		if s, want := n.saveForm(t, form), tonight.Add(30*time.Minute); s.StartsAt != model.MillisOf(want) {
			t.Errorf("start %q: tonight's silence starts at %v, want %v", start, s.StartsAt.Time(), want)
		}
	}
}

func TestMovedSilenceKeepsItsLength(t *testing.T) {
	const day = 24 * time.Hour
	n := newNode()
	for _, start := range []string{"2026-11-23 22:00", "2026-11-30 22:00", ""} {
		n.silences = []*model.Silence{{ID: "s1", StartsAt: millis(5 * day), EndsAt: millis(5*day + 2*time.Hour), UpdatedAt: 1, Comment: "x", MatcherSets: matcher("a", "b")}}
		form := n.openForm(t, "edit=s1")
		form.Set("start", start)
		if s := n.saveForm(t, form); s.StartsAt == millis(5*day) || s.EndsAt.Time().Sub(s.StartsAt.Time()) != 2*time.Hour {
			t.Errorf("start %q: saved %v to %v, want two hours at another time", start, s.StartsAt.Time(), s.EndsAt.Time())
		}
	}
	form := n.openForm(t, "edit=s1")
	form.Set("start", "Fri 22:00")
	form.Set("until", "Fri 02:00")
	if w := post(n.handler(t), "/silences", form.Encode()); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "148 hours") {
		t.Errorf("with a wrong weekday: POST = %d, want 400 and the length", w.Code)
	}
}

func TestEditMatchersAndEnd(t *testing.T) {
	n := newNode()
	n.silences = []*model.Silence{{ID: "s1", StartsAt: 1, EndsAt: millis(time.Hour), UpdatedAt: 1, Comment: "x", MatcherSets: matcher("a", "b")}}
	form := n.openForm(t, "edit=s1")
	form.Set("for", "1d")
	if s := n.saveForm(t, form); s.ID != "s1" || s.StartsAt != 1 || s.EndsAt != millis(24*time.Hour) {
		t.Errorf("saved %+v, want the same silence, until a day from now", s)
	}
	form = n.openForm(t, "edit=s1")
	form.Add("matcher", "c=d")
	if s := n.saveForm(t, form); s.MatcherText() != `a="b", c="d"` || s.EndsAt != millis(24*time.Hour) || !n.silences[0].IsOver(millis(0)) {
		t.Errorf("saved %+v, want it to replace the old silence (silences: %+v)", s, n.silences)
	}
}

func TestEditAfterAnotherChange(t *testing.T) {
	for _, c := range []struct {
		name, notice string
		end          time.Duration
		wantSilences int
	}{{"changed", "by ben: “theirs”", time.Hour, 1}, {"expired", "expired or was replaced", -time.Second, 2}} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode()
			s := model.Silence{ID: "s1", StartsAt: 1, EndsAt: millis(2 * time.Hour), UpdatedAt: 1, CreatedBy: "ben", Comment: "old", MatcherSets: matcher("a", "b")}
			n.silences = []*model.Silence{new(s)}
			form := n.openForm(t, "edit=s1")
			form.Set("comment", "mine")
			s.Comment, s.EndsAt, s.UpdatedAt = "theirs", millis(c.end), 2
			n.silences[0] = &s

			w := post(n.handler(t), "/silences", form.Encode())
			if w.Code != http.StatusConflict || len(n.silences) != 1 || n.silences[0].Comment != "theirs" {
				t.Fatalf("got %d and %+v, want 409 and no change", w.Code, n.silences[0])
			}
			p := parsePage(t, w)
			p.expectText("#changed", c.notice)
			if got := n.saveForm(t, p.silenceFields()); got.Comment != "mine" || len(n.silences) != c.wantSilences {
				t.Errorf("the second attempt saved %+v, as one of %d silences", got, len(n.silences))
			}
		})
	}
}

func TestRecreateSilence(t *testing.T) {
	n := newNode()
	sets := append(matcher("a", "b"), matcher("c", "d")...)
	n.silences = []*model.Silence{
		{ID: "s1", StartsAt: millis(-50 * time.Hour), EndsAt: millis(-47 * time.Hour), Comment: "load test", MatcherSets: sets},
		{ID: "s2", StartsAt: 1, EndsAt: 2, UpdatedAt: 2, Comment: "patches", MatcherSets: matcher("a", "b"), Annotations: []model.Pair{
			{Name: model.SilenceLength, Value: "2h"}, {Name: model.SilenceRepeat, Value: "tue 22:00"}, {Name: model.SilenceZone, Value: "Asia/Tokyo"},
		}},
	}
	s := n.saveForm(t, n.openForm(t, "copy=s1"))
	if s.ID == "s1" || s.Comment != "load test" || s.StartsAt != millis(0) || s.EndsAt != millis(3*time.Hour) || !reflect.DeepEqual(s.MatcherSets, sets) {
		t.Errorf("recreated %+v, want the same matchers and reason for 3 h from now", s)
	}
	n.silences[0].UpdatedAt = n.silences[0].EndsAt
	if got := n.openForm(t, "copy=s1").Get("for"); got != "4h" {
		t.Errorf("a silence that was expired early is recreated for %s, want the default", got)
	}
	s = n.saveForm(t, n.openForm(t, "copy=s2"))
	n.page(t, "/silence?id="+s.ID).expectText("facts", "every tue 22:00 for 2h, Asia/Tokyo", "Tue Nov 24 2026 13:00 (UTC+00:00)")
}

func TestCopyOfAnRRuleKeepsItsWindows(t *testing.T) {
	n := newNode()
	first := millis(-9*24*time.Hour + 5*time.Hour - 4*time.Second)
	n.silences = []*model.Silence{{ID: "s1", StartsAt: 1, EndsAt: 2, Comment: "patches", MatcherSets: matcher("a", "b"), Annotations: []model.Pair{
		{Name: model.SilenceLength, Value: "2h"},
		{Name: model.SilenceRepeat, Value: "FREQ=WEEKLY;INTERVAL=2"},
		{Name: model.SilenceSince, Value: first.Time().UTC().Format(time.RFC3339)},
		{Name: model.SilenceZone, Value: "Asia/Tokyo"},
	}}}
	if s, want := n.saveForm(t, n.openForm(t, "copy=s1")), first.Time().Add(14*24*time.Hour); !s.StartsAt.Time().Equal(want) {
		t.Errorf("the copy starts at %v, want the original's next window at %v", s.StartsAt.Time(), want)
	}
}

// With the key, the copy would overwrite the original.
func TestCopyHasNoKey(t *testing.T) {
	n := newNode()
	id := silence.KeyID("k")
	n.silences = []*model.Silence{{ID: id, StartsAt: 1, EndsAt: millis(time.Hour), Comment: "deploy", MatcherSets: matcher("a", "b"), Annotations: []model.Pair{{Name: model.SilenceKey, Value: "k"}}}}
	if s := n.saveForm(t, n.openForm(t, "copy="+id)); s.ID == id || s.Key() != "" {
		t.Errorf("the copy is %+v, want a new ID and no key", s)
	}
}

// planInNewYork saves a silence from Friday 22:00 to Saturday 02:00 there, for a user in Berlin.
func (n *node) planInNewYork(t *testing.T) model.Silence {
	t.Helper()
	form := n.openForm(t, "filter=a%3Db&comment=move")
	form["tz"], form["start"], form["for"], form["until"] = []string{"New York"}, []string{"Fri 22:00"}, []string{"other"}, []string{"Sat 02:00"}
	return n.saveForm(t, form)
}

func TestEditKeepsTheZone(t *testing.T) {
	n := newNode()
	planned := n.planInNewYork(t)
	for until, want := range map[string]time.Duration{"Sat 06:00": 8 * time.Hour, "Sat 07:00": 9 * time.Hour} {
		form := n.openForm(t, "edit="+planned.ID)
		form["for"], form["until"] = []string{"other"}, []string{until}
		if s := n.saveForm(t, form); s.StartsAt != planned.StartsAt || s.EndsAt.Time().Sub(s.StartsAt.Time()) != want {
			t.Errorf("until %s: saved %v to %v, want %v from %v", until, s.StartsAt.Time(), s.EndsAt.Time(), want, planned.StartsAt.Time())
		}
	}
}

// expire ends a silence as the cluster does, which keeps its times only in the audit log.
func (n *node) expire(s model.Silence) {
	n.auditEntries = []model.AuditEntry{{Action: "silence.expire", Target: s.ID, Detail: "to undo: `" + silence.UndoCommand(&s) + "`; was --start x --end y"}}
	s.StartsAt, s.EndsAt, s.UpdatedAt = min(s.StartsAt, millis(-time.Second)), millis(-time.Second), millis(-time.Second)
	n.silences = []*model.Silence{&s}
}

func TestCopyKeepsTimesThatAreAhead(t *testing.T) {
	for _, c := range []struct {
		name               string
		isExpired, isBegun bool
	}{{"planned", false, false}, {"canceled", true, false}, {"ended early", true, true}} {
		n := newNode()
		s := n.planInNewYork(t)
		wantStart := s.StartsAt
		if c.isBegun {
			s.StartsAt, wantStart = millis(-time.Hour), millis(0)
		}
		if c.isExpired {
			n.expire(s)
		}
		form := n.openForm(t, "copy="+s.ID)
		if got := n.saveForm(t, form); got.ID == s.ID || got.StartsAt != wantStart || got.EndsAt != s.EndsAt || form.Get("tz") != "America/New_York" {
			t.Errorf("%s: the copy runs from %v to %v in %s, want %v to %v in New York", c.name, got.StartsAt.Time(), got.EndsAt.Time(), form.Get("tz"), wantStart.Time(), s.EndsAt.Time())
		}
	}
}

func TestListShowsWhenASilenceIsPlanned(t *testing.T) {
	n := newNode()
	n.silences = []*model.Silence{{ID: "s1", StartsAt: millis(8 * 24 * time.Hour), EndsAt: millis(8*24*time.Hour + 4*time.Hour), MatcherSets: matcher("a", "b")}}
	n.page(t, "/silences").expectText("sil", "Nov 29 02:03 UTC, for 4 h", "8 d to go")
}

func TestInvalidFieldKeepsTheButton(t *testing.T) {
	for query, want := range map[string]string{
		"start=Fri+22:00&tz=Mars&for=4h": "Schedule silence", "start=Fri+22:00&for=other&until=soon": "Schedule silence",
		"every=tue+22:00&tz=Mars&for=4h": "Silence in each window", "start=now&tz=Mars&for=4h": "Silence 3 critical alerts",
	} {
		nodesDown().page(t, "/silence-new?matcher=alertname%3DNodeDown&"+query).expectText("#go", want)
	}
}

func TestSearchFindsARegularExpressionByAValue(t *testing.T) {
	n := newNode()
	n.silences = []*model.Silence{{ID: "s1", StartsAt: 1, EndsAt: millis(time.Hour), MatcherSets: [][]model.Matcher{{
		{Name: "alertname", Type: model.MatchRegexp, Value: "NodeDown|Disk.*"},
	}}}}
	for search, want := range map[string]int{"alertname=NodeDown": 1, "alertname=DiskFull": 1, "alertname=Node": 0, "job=NodeDown": 0} {
		if got := len(n.page(t, "/silences?q="+url.QueryEscape(search)).all("sil")); got != want {
			t.Errorf("%s finds %d silences, want %d", search, got, want)
		}
	}
}

func TestSearchFindsTheSilencesOfAnAlert(t *testing.T) {
	n := newNode()
	n.silences = []*model.Silence{{ID: "s1", StartsAt: 1, EndsAt: millis(time.Hour), MatcherSets: [][]model.Matcher{{
		{Name: "alertname", Type: model.MatchRegexp, Value: "Disk.*|High.*"},
		{Name: "instance", Type: model.MatchRegexp, Value: ".+"},
		{Name: "env", Type: model.MatchNotEqual, Value: "prod"},
	}}}}
	for search, want := range map[string]int{
		"HighLoad": 1, "LowLoad": 0, "alertname=HighLoad instance=db1 job=node": 1,
		"alertname=HighLoad instance=db1 env=prod": 0, "alertname=Down instance=db1 job=node": 0,
	} {
		if got := len(n.page(t, "/silences?q="+url.QueryEscape(search)).all("sil")); got != want {
			t.Errorf("%s finds %d silences, want %d", search, got, want)
		}
	}
}

func TestSilenceShowsTheZoneThatItWasPlannedIn(t *testing.T) {
	n := newNode()
	n.silences = []*model.Silence{{
		ID: "s1", StartsAt: millis(time.Hour), EndsAt: millis(2 * time.Hour), MatcherSets: [][]model.Matcher{{{Name: "a", Value: "b"}}},
		Annotations: []model.Pair{{Name: model.SilenceZone, Value: "Asia/Tokyo"}},
	}}
	n.page(t, "/silence?id=s1").expectText("facts", "Planned in Asia/Tokyo", "12:03", "13:03")
}

func TestSilenceFormTakesANameAndExplainsMistakes(t *testing.T) {
	for typed, want := range map[string]string{
		"NodeDown": "would be silenced", "NodeDown, severity=critical": "would be silenced",
		"Node Down": "needs a label, an operator and a value", `a=~"*b"`: "write .* for any text", `a=b"c"`: "in double quotes",
	} {
		nodesDown().page(t, "/silence-new?for=4h&matcher="+url.QueryEscape(typed)).expectText("#preview", want)
	}
}

func TestCanceledSilenceShowsItsPlannedTimes(t *testing.T) {
	for _, hasQuorum := range []bool{true, false} {
		n := newNode()
		s := n.planInNewYork(t)
		n.expire(s)
		if !hasQuorum {
			n.pendingDetail, n.auditEntries = n.auditEntries[0].Detail, nil
		}
		n.page(t, "/silence?id="+s.ID).expectText("facts", "America/New_York: 2026-11-20 22:00 to 2026-11-21 02:00")
		if got := n.saveForm(t, n.openForm(t, "copy="+s.ID)); got.StartsAt != s.StartsAt || got.EndsAt != s.EndsAt {
			t.Errorf("quorum %t: recreated from %v to %v, want the planned times", hasQuorum, got.StartsAt.Time(), got.EndsAt.Time())
		}
	}
}
