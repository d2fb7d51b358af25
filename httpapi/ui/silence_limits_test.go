package ui_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

func TestOpenEndStaysWithinTheLimit(t *testing.T) {
	for _, c := range []struct{ length, every, preview, rule string }{
		{"resolved", "", "For at most 3 d", "until resolved"},
		{"1h", "day 10pm", "last window ends on Mon Nov 23 2026 23:00", "FREQ=WEEKLY;COUNT=3;"},
		{"1h", "day 01:30", "last window ends on Mon Nov 23 2026 02:30", "COUNT=3;"}, // the first has begun
		{"4h", "tue 22:00", "last window ends on Wed Nov 25 2026 02:00", "FREQ=WEEKLY;COUNT=1;"},
		{"1h", "FREQ=DAILY;INTERVAL=2;BYHOUR=9;COUNT=9", "last window ends on Mon Nov 23 2026 10:00", "INTERVAL=2;COUNT=2;"},
	} {
		n := newNode()
		n.limits = silence.Limits{MaxDuration: 72 * time.Hour}
		form := url.Values{"matcher": {"a=b"}, "comment": {"x"}, "for": {c.length}, "every": {c.every}}
		n.page(t, "/silence-new?"+form.Encode()).expectText("#windows", c.preview, "at most 3 d here")
		if s := n.saveForm(t, form); !strings.Contains(silence.RuleText(&s), c.rule) {
			t.Errorf("%+v: saved the rule %q", c, silence.RuleText(&s))
		}
		n.role = access.Admin
		if got := text(n.page(t, "/silence-new?"+form.Encode()).all("#windows")[0]); strings.Contains(got, "3 d") {
			t.Errorf("%+v: an admin is limited too: %s", c, got)
		}
	}
}

func TestPreviewKnowsTheLimits(t *testing.T) {
	n := newNode()
	n.limits = silence.Limits{MaxDuration: 72 * time.Hour, RequireLabels: []string{"team"}}
	n.page(t, "/silence-new?matcher=team%3Ddb&for=1w").expectText("#until-problem", "at most 3 d")
	n.page(t, "/silence-new?matcher=team%3Ddb&for=other&until=4d&every=mon+22:00").expectText("#until-problem", "at most 3 d")
	n.page(t, "/silence-new?matcher=a%3Db&for=1h").expectText("#preview", "requires a matcher for team")

	n.silences = []*model.Silence{{ID: "s1", StartsAt: 1, EndsAt: millis(500 * time.Hour), UpdatedAt: 1, Comment: "an admin's", MatcherSets: matcher("a", "b")}}
	if s := n.saveForm(t, n.openForm(t, "edit=s1")); s.EndsAt != millis(500*time.Hour) {
		t.Errorf("an edit that mutes no more ends at %v, want the same end", s.EndsAt.Time())
	}
}

func TestFormOpensWithinTheLimit(t *testing.T) {
	for limit, want := range map[time.Duration]string{
		10 * time.Minute: "For 10 min until resolved", 2 * time.Hour: "For 30 min 1 h 2 h until resolved", 24 * time.Hour: "1 h 4 h 1 day until resolved",
	} {
		n := newNode()
		n.limits = silence.Limits{MaxDuration: limit}
		n.page(t, "/silence-new?filter=a%3Db").expectText("#silence", want)
		if s := n.saveForm(t, n.openForm(t, "filter=a%3Db&comment=x")); s.EndsAt != millis(min(limit, 4*time.Hour)) {
			t.Errorf("limit %v: a new silence ends at %v", limit, s.EndsAt.Time())
		}
		n.silences = []*model.Silence{{ID: "s1", StartsAt: 1, EndsAt: millis(500 * time.Hour), Comment: "an admin's", MatcherSets: matcher("a", "b")}}
		if s := n.saveForm(t, n.openForm(t, "copy=s1")); s.EndsAt != millis(limit) {
			t.Errorf("limit %v: the copy of a longer silence ends at %v", limit, s.EndsAt.Time())
		}
	}
}
