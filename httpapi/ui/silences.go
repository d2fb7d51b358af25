package ui

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/walltime"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// silencesBody holds the data for silences.html.
type silencesBody struct {
	// Query is the search. Show is the name of the selected filter, or empty.
	Query    *alertQuery
	Show     string
	Filters  []countChip
	Sections []silenceSection
	Pager    pager
	// CanWrite is set if the caller may create silences.
	CanWrite bool
}

// silenceSection holds the silences of one page that are in one state.
type silenceSection struct {
	Title, Note string
	Rows        []silenceRow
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
	At     time.Time
	Suffix string
	// Length is set if the silence starts later.
	Length  string
	Expired bool
	Actions []action
	// Form opens the form that edits or recreates the silence. It is nil if the caller may not.
	Form *action
}

// action is a button in a row.
type action struct{ Text, URL, Class string }

// expiryWarning is how long before its end a silence is listed as expiring soon.
const expiryWarning = 30 * time.Minute

func (u *UI) getSilences(c echo.Context) error {
	body := u.buildSilencesBody(c.Request().Context(), c.QueryParams())
	return u.show(c, "silences", frame{Title: "Silences", Tab: "Silences", Live: true, Body: body})
}

// listedSilence is a silence with the section that lists it.
type listedSilence struct {
	*model.Silence
	section int
}

// buildSilencesBody returns one page of the list. It reads the parameters q, show and page.
func (u *UI) buildSilencesBody(ctx context.Context, q url.Values) silencesBody {
	vb := u.newBuilder(ctx)
	b := silencesBody{CanWrite: vb.canWrite, Query: parseAlertQuery(q), Show: q.Get("show")}
	muted, found := vb.muteCounts(), vb.searchSilences(ctx, b.Query)
	user := access.SignedIn(access.Actor(ctx))
	shown := found
	for _, f := range []struct {
		name, label string
		selects     func(listedSilence) bool
	}{
		{"", "All", func(listedSilence) bool { return true }},
		{"active", "Active", func(s listedSilence) bool { return s.section <= sectionActive }},
		{"pending", "Start later", func(s listedSilence) bool { return s.section == sectionPending }},
		{"expired", "Expired", func(s listedSilence) bool { return s.section == sectionExpired }},
		{"mine", "Mine", func(s listedSilence) bool { return user != "" && s.CreatedBy == user }},
		{"unused", "Matching nothing", func(s listedSilence) bool { return s.section <= sectionActive && muted[s.ID].alerts == 0 }},
	} {
		selected := slices.DeleteFunc(slices.Clone(found), func(s listedSilence) bool { return !f.selects(s) })
		if f.name == b.Show {
			shown = selected
		}
		if len(selected) > 0 || f.name == "" || f.name == b.Show {
			b.Filters = append(b.Filters, countChip{
				Label:    f.label,
				N:        len(selected),
				URL:      silencesURL(b.Query.Text, f.name, ""),
				Selected: f.name == b.Show,
			})
		}
	}

	sections := []silenceSection{{Title: "Expiring soon"}, {Title: "Active"}, {Title: "Start later"}, {Title: "Expired"}}
	critical := 0
	for _, s := range shown {
		if s.section == sectionExpiring {
			critical += muted[s.ID].critical
		}
	}
	if critical > 0 {
		sections[sectionExpiring].Note = "Then " + count(critical, "critical alert") + " will notify again"
	}
	shown, b.Pager = paginate(shown, q.Get("page"), func(page string) string { return silencesURL(b.Query.Text, b.Show, page) })
	for _, s := range shown {
		sections[s.section].Rows = append(sections[s.section].Rows, vb.silenceRow(s, muted[s.ID]))
	}
	b.Sections = slices.DeleteFunc(sections, func(s silenceSection) bool { return len(s.Rows) == 0 })
	return b
}

// silencesURL returns the URL of the list. It leaves out empty parameters.
func silencesURL(search, show, page string) string {
	q := url.Values{"q": {search}, "show": {show}, "page": {page}}
	maps.DeleteFunc(q, func(_ string, v []string) bool { return v[0] == "" })
	return strings.TrimSuffix("silences?"+q.Encode(), "?")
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

// searchSilences returns the silences that the search finds, or that mute an alert that it finds, by section. In each
// section, the next silence to end or to start comes first, or the one that expired last. It stops early if
// ctx ends, because matchers can be expensive.
func (vb *viewBuilder) searchSilences(ctx context.Context, query *alertQuery) []listedSilence {
	var found []listedSilence
	mutesFoundAlert := make(map[string]bool)
	if query.Text != "" {
		vb.eachAlert(func(a *dispatcher.GroupedAlert) {
			if len(a.Status.SilencedBy) > 0 && ctx.Err() == nil && query.matchesLabels(a.Alert.Labels) && query.containsWords(a) {
				for _, id := range a.Status.SilencedBy {
					mutesFoundAlert[id] = true
				}
			}
		})
	}
	for s := range vb.ui.svc.Silences.Silences() {
		if ctx.Err() == nil && query.Problem == "" && (mutesFoundAlert[s.ID] || query.findsSilence(s)) {
			found = append(found, listedSilence{s, silenceSectionOf(s, model.MillisOf(vb.now))})
		}
	}
	order := func(s listedSilence) model.Millis {
		return [...]model.Millis{
			sectionExpiring: s.EndsAt,
			sectionActive:   s.EndsAt,
			sectionPending:  s.StartsAt,
			sectionExpired:  -s.EndsAt,
		}[s.section]
	}
	slices.SortFunc(found, func(a, b listedSilence) int {
		return cmp.Or(cmp.Compare(a.section, b.section), cmp.Compare(order(a), order(b)), cmp.Compare(a.ID, b.ID))
	})
	return found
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

func (vb *viewBuilder) silenceRow(s listedSilence, h muteCount) silenceRow {
	r := silenceRow{
		ID: s.ID, Comment: cmp.Or(clip(s.Comment), "No reason given"), Matchers: clip(s.MatcherText()),
		By: cmp.Or(clip(s.CreatedBy), "somebody"), At: s.EndsAt.Time(), Suffix: "left", Rule: clip(silence.RuleText(s.Silence)),
	}
	switch s.section {
	case sectionPending:
		r.At = s.StartsAt.Time()
		r.Suffix = "to go"
		r.Length = walltime.FormatLength(s.EndsAt.Time().Sub(s.StartsAt.Time()))
		if !r.At.After(vb.now) {
			r.At = s.EndsAt.Time()
			r.Suffix = "ago"
			r.Length = ""
			r.Alerts = "next window not set yet"
		}
	case sectionExpired:
		r.Suffix, r.Expired = "ago", true
		if vb.mayCopy(s.Silence) {
			r.Form = &action{Text: "Recreate", URL: buildURL("silence-new", "copy", s.ID)}
		}
		return r
	default:
		r.Alerts, r.Unused = count(h.alerts, "alert")+" now", h.alerts == 0
	}
	if vb.canWrite && vb.writer.AuthorizeSilence(s.Silence) == nil {
		r.Actions = vb.silenceActions(s.Silence)
		r.Form = &action{Text: "Edit", URL: buildURL("silence-new", "edit", s.ID)}
		if vb.ui.svc.IsShadow { // getSilenceForm redirects
			r.Actions, r.Form.Text = nil, "Edit in Alertmanager"
		}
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
