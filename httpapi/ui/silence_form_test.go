package ui_test

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// The form was opened before the start, so it shows the start and the length.
func TestEditOfASilenceThatBeganMeanwhile(t *testing.T) {
	start := millis(-20*time.Minute - 4*time.Second)
	for _, c := range []struct {
		start, until string
		want         time.Duration
	}{{"2026-11-21 02:43 Europe/Berlin", "2h", 2 * time.Hour}, {"2026-11-21 02:43 Europe/Berlin", "3h", 3 * time.Hour}, {"02:43", "2h", 2 * time.Hour}} {
		n := newNode()
		n.silences = []*model.Silence{{ID: "s1", StartsAt: start, EndsAt: model.MillisOf(start.Time().Add(2 * time.Hour)), UpdatedAt: 1, MatcherSets: matcher("a", "b")}}
		s := n.saveForm(t, url.Values{
			"edit": {"s1"}, "version": {"1"}, "matcher": {"a=b"}, "comment": {"new"}, "tz": {"Europe/Berlin"},
			"start": {c.start}, "for": {"other"}, "until": {c.until},
		})
		if s.ID != "s1" || s.StartsAt != start || s.EndsAt.Time().Sub(start.Time()) != c.want {
			t.Errorf("%+v: saved %s from %v to %v, want s1 from %v", c, s.ID, s.StartsAt.Time(), s.EndsAt.Time(), start.Time())
		}
	}
}

func TestRecreateKeepsTheKey(t *testing.T) {
	n, id := newNode(), silence.KeyID("deploy-812")
	n.silences = []*model.Silence{{
		ID: id, StartsAt: 1, EndsAt: 2, UpdatedAt: 2, Comment: "x", MatcherSets: matcher("a", "b"), Annotations: []model.Pair{{Name: model.SilenceKey, Value: "deploy-812"}},
	}}
	if rows := n.page(t, "/silences?q=Deploy-812").all("sil"); len(rows) != 1 {
		t.Errorf("a search for the key finds %d silences, want 1", len(rows))
	}
	form := n.openForm(t, "copy="+id)
	for range 2 { // each time on another node
		if s := n.saveForm(t, form); len(n.silences) != 1 || s.Key() != "deploy-812" || s.EndsAt != millis(4*time.Hour) {
			t.Fatalf("saved %+v as one of %d silences, want it back under its key", s, len(n.silences))
		}
	}
	form.Set("for", "1h")
	w := post(n.handler(t), "/silences", form.Encode())
	if w.Code != http.StatusConflict || len(n.silences) != 1 || n.silences[0].EndsAt != millis(4*time.Hour) {
		t.Errorf("a second form got %d and left %+v, want 409 and no change", w.Code, n.silences[0])
	}
	parsePage(t, w).expectText("#changed", "recreated meanwhile")
}

func TestPreviewAndToastHaveTheLength(t *testing.T) {
	n := newNode()
	form := url.Values{"matcher": {"a=b"}, "comment": {"x"}, "tz": {"JST"}, "start": {"Sun 4am"}, "for": {"other"}, "until": {"Sun 04:00"}}
	n.page(t, "/silence-new?"+form.Encode()).expectText("length", "For 7 d")
	form.Set("until", "tomorrow 6:30")
	submit(t, n.handler(t), "/silences", form.Encode()).expectText("#toast",
		"for 2 h 30 min, from Sun Nov 22 2026 04:00 (UTC+09:00) until Sun Nov 22 2026 06:30 (UTC+09:00)")
	form.Set("tz", "IST")
	n.page(t, "/silence-new?"+form.Encode()).expectText("#tz-problem", "Asia/Jerusalem or Asia/Kolkata")
}

func TestOfferedLabelsAreCountedAgain(t *testing.T) {
	n := newNode()
	for _, labels := range []string{"Down dc=a os=x", "Down dc=a os=y", "Down dc=b os=x", "Down dc=b os=z"} {
		n.add(labels, "down", time.Minute)
	}
	form := n.openForm(t, "filter=alertname%3DDown")
	form.Add("matcher", `dc="a"`)
	n.page(t, "/silence-new?"+form.Encode()).expectText("narrow", `dc="b" 0`, `os="x" 1`, `os="z" 0`)
}
