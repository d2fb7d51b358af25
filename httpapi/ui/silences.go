package ui

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// silencesBody holds the data for silences.html.
type silencesBody struct {
	Sections []silenceSection
	Filters  []countChip
	// CanWrite is set if the caller may change silences.
	CanWrite bool
	Total    int
}

// silenceSection holds the silences in one state. If Closed is set, it starts collapsed.
type silenceSection struct {
	Title, Note string
	Closed      bool
	Rows        []silenceRow
	More        int
}

type silenceRow struct {
	ID, Comment, Matchers, By string
	// Rule is the recurrence schedule or "until resolved", as display text. It is empty for an
	// ordinary silence.
	Rule string
	// Alerts describes how many alerts the silence matches now. Unused is set if there are none.
	Alerts string
	Unused bool
	// At is when the silence starts, expires or expired. The view shows the time until or since
	// then, followed by Suffix, as in "9 min left".
	At      time.Time
	Suffix  string
	Actions []action
	// Again is the URL of the form for a similar silence, or empty.
	Again string
}

// action is a button in a row.
type action struct{ Text, URL, Class string }

// Limits of the silences view.
const (
	maxSilences = 100
	// expiryWarning is how long before its end a silence is listed as expiring soon.
	expiryWarning = 30 * time.Minute
	// expiredTTL is how long an expired silence is listed.
	expiredTTL = 24 * time.Hour
)

func (u *UI) getSilences(c echo.Context) error {
	body := u.buildSilencesBody(c.Request().Context(), c.QueryParam("by"), c.QueryParams().Has("unused"))
	return u.show(c, "silences", frame{Title: "Silences", Tab: "Silences", Live: true, Toast: u.silenceToast(c), Body: body})
}

func (u *UI) buildSilencesBody(ctx context.Context, author string, unused bool) silencesBody {
	vb := u.newBuilder(ctx)
	muted := vb.muteCounts()
	b := silencesBody{CanWrite: vb.canWrite}
	now := model.MillisOf(vb.now)
	sections := []silenceSection{{Title: "Expiring soon"}, {Title: "Active"}, {Title: "Start later"}, {Title: "Expired in the last 24 hours", Closed: true}}
	critical, mine, idle := 0, 0, 0
	user := access.SignedIn(access.Actor(ctx))
	for _, s := range vb.sortedSilences() {
		sectionIndex := silenceSectionOf(s, now)
		h := muted[s.ID]
		row := vb.silenceRow(s, sectionIndex, h)
		if sectionIndex != sectionExpired {
			b.Total++
			mine += btoi(user != "" && s.CreatedBy == user)
			idle += btoi(row.Unused)
		}
		if author != "" && s.CreatedBy != author || unused && (!row.Unused || sectionIndex == sectionExpired) {
			continue
		}
		if sectionIndex == sectionExpiring {
			critical += h.critical
		}
		sec := &sections[sectionIndex]
		if len(sec.Rows) == maxSilences {
			sec.More++
			continue
		}
		sec.Rows = append(sec.Rows, row)
	}
	if critical > 0 {
		sections[0].Note = "Then " + count(critical, "critical alert") + " will notify again"
	}
	b.Sections = slices.DeleteFunc(sections, func(s silenceSection) bool { return len(s.Rows) == 0 })
	b.Filters = []countChip{{Label: "All", N: b.Total, URL: "silences", Selected: author == "" && !unused}}
	if mine > 0 {
		b.Filters = append(b.Filters, countChip{Label: "Mine", N: mine, URL: buildURL("silences", "by", user), Selected: author == user})
	}
	if idle > 0 {
		b.Filters = append(b.Filters, countChip{Label: "Matching nothing", N: idle, URL: "silences?unused", Selected: unused})
	}
	return b
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// The sections of the silences view, in order.
const (
	sectionExpiring = iota
	sectionActive
	sectionPending
	sectionExpired
)

// silenceSectionOf returns the section that lists s. A repeating silence between two windows is pending.
func silenceSectionOf(s *model.Silence, now model.Millis) int {
	switch state := s.State(now); {
	case state == model.SilenceExpired && s.IsOver(now):
		return sectionExpired
	case state != model.SilenceActive:
		return sectionPending
	case s.EndsAt-now > model.Millis(expiryWarning.Milliseconds()):
		return sectionActive
	default:
		return sectionExpiring
	}
}

// sortedSilences returns the silences to list. Unexpired silences come first, starting with the
// next to end. Expired silences follow, starting with the most recent.
func (vb *viewBuilder) sortedSilences() []*model.Silence {
	now := model.MillisOf(vb.now)
	var all []*model.Silence
	for s := range vb.ui.svc.Silences.Silences() {
		if s.Repeats() || now-s.EndsAt < model.Millis(expiredTTL.Milliseconds()) {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b *model.Silence) int {
		x, y := a.State(now) == model.SilenceExpired, b.State(now) == model.SilenceExpired
		switch {
		case x != y:
			return btoi(x) - btoi(y)
		case x:
			return cmp.Compare(b.EndsAt, a.EndsAt)
		default:
			return cmp.Or(cmp.Compare(a.EndsAt, b.EndsAt), cmp.Compare(a.ID, b.ID))
		}
	})
	return all
}

// muteCount describes the alerts that one silence mutes now.
type muteCount struct {
	alerts int
	// critical counts the critical alerts that would notify again without this silence.
	critical int
}

func (vb *viewBuilder) muteCounts() map[string]muteCount {
	out := make(map[string]muteCount)
	vb.eachAlert(func(a *dispatcher.GroupedAlert) {
		for _, id := range a.Status.SilencedBy {
			h := out[id]
			h.alerts++
			if len(a.Status.SilencedBy) == 1 && why.StateOf(a) == why.Silenced && why.SeverityOf(a) == alert.Critical {
				h.critical++
			}
			out[id] = h
		}
	})
	return out
}

func (vb *viewBuilder) silenceRow(s *model.Silence, sectionIndex int, h muteCount) silenceRow {
	r := silenceRow{
		ID: s.ID, Comment: cmp.Or(clip(s.Comment), "No reason given"), Matchers: clip(s.MatcherText()),
		By: cmp.Or(clip(s.CreatedBy), "somebody"), At: s.EndsAt.Time(), Suffix: "left", Rule: clip(silence.RuleText(s)),
	}
	switch sectionIndex {
	case sectionPending:
		r.At, r.Suffix = s.StartsAt.Time(), "to go"
		if !r.At.After(vb.now) {
			r.Alerts, r.At, r.Suffix = "next window not set yet", s.EndsAt.Time(), "ago"
		}
	case sectionExpired:
		r.Suffix = "ago"
		if len(s.MatcherSets) == 1 && vb.canWrite {
			r.Again = buildURL("silence-new", "filter", s.MatcherText())
		}
		return r
	default:
		r.Alerts, r.Unused = count(h.alerts, "alert")+" now", h.alerts == 0
	}
	if vb.canWrite {
		r.Actions = silenceActions(s)
	}
	return r
}

// matchingAlerts returns the alerts that s matches, regardless of its times.
func (vb *viewBuilder) matchingAlerts(s *model.Silence) ([]*dispatcher.GroupedAlert, error) {
	matches, err := silence.Matcher(s)
	if err != nil {
		return nil, err
	}
	var out []*dispatcher.GroupedAlert
	vb.eachAlert(func(a *dispatcher.GroupedAlert) {
		if matches(a.Alert.Labels) {
			out = append(out, a)
		}
	})
	return out, nil
}
