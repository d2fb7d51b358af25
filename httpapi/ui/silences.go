package ui

import (
	"cmp"
	"context"
	"net/http"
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
	May   bool
	Total int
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
	// Rule describes when the silence repeats, or that it lasts until resolved.
	Rule string
	// Alerts describes how many alerts the silence matches now. Unused is set if there are none.
	Alerts string
	Unused bool
	// At is when the silence starts, expires or expired. Suffix follows the time until or since
	// then.
	At      time.Time
	Then    string
	Actions []action
	// Again is the URL of the form for a similar silence, or empty.
	Again string
}

// action is a button in a row.
type action struct{ Text, Address, Class string }

// Limits of the silences view.
const (
	maxSilences = 100
	// expiryWarning is how long before its end a silence is listed as expiring soon.
	soon = 30 * time.Minute
	// expiredTTL is how long an expired silence is listed.
	expiredFor = 24 * time.Hour
)

func (p *Pages) getSilences(c echo.Context) error {
	body := p.silences(c.Request().Context(), c.QueryParam("by"), c.QueryParams().Has("unused"))
	return p.show(c, "silences", frame{Title: "Silences", Tab: "Silences", Live: true, Toast: p.done(c), Body: body})
}

func (p *Pages) silences(ctx context.Context, by string, unused bool) silencesBody {
	l := p.newList(ctx)
	hidden := l.hidden()
	b := silencesBody{May: l.may}
	now := model.MillisOf(l.now)
	parts := []silenceSection{{Title: "Expiring soon"}, {Title: "Active"}, {Title: "Start later"}, {Title: "Expired in the last 24 hours", Closed: true}}
	critical, mine, idle := 0, 0, 0
	user := access.SignedIn(access.Actor(ctx))
	for _, s := range l.sorted() {
		part := partOf(s, now)
		h := hidden[s.ID]
		row := l.silenceRow(s, part, h)
		if part != sectionExpired {
			b.Total++
			mine += btoi(user != "" && s.CreatedBy == user)
			idle += btoi(row.Unused)
		}
		if by != "" && s.CreatedBy != by || unused && (!row.Unused || part == sectionExpired) {
			continue
		}
		if part == sectionExpiring {
			critical += h.critical
		}
		sec := &parts[part]
		if len(sec.Rows) == maxSilences {
			sec.More++
			continue
		}
		sec.Rows = append(sec.Rows, row)
	}
	if critical > 0 {
		parts[0].Note = "Then " + count(critical, "critical alert") + " will notify again"
	}
	b.Sections = slices.DeleteFunc(parts, func(s silenceSection) bool { return len(s.Rows) == 0 })
	b.Filters = []countChip{{Word: "All", N: b.Total, Address: "silences", On: by == "" && !unused}}
	if mine > 0 {
		b.Filters = append(b.Filters, countChip{Word: "Mine", N: mine, Address: address("silences", "by", user), On: by == user})
	}
	if idle > 0 {
		b.Filters = append(b.Filters, countChip{Word: "Matching nothing", N: idle, Address: "silences?unused", On: unused})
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
func partOf(s *model.Silence, now model.Millis) int {
	switch state := s.State(now); {
	case state == model.SilenceExpired && s.Over(now):
		return sectionExpired
	case state != model.SilenceActive:
		return sectionPending
	case s.EndsAt-now > model.Millis(soon.Milliseconds()):
		return sectionActive
	default:
		return sectionExpiring
	}
}

// sortedSilences returns the silences to list: unexpired ones by earliest end, then expired ones by
// latest end.
func (l *list) sorted() []*model.Silence {
	now := model.MillisOf(l.now)
	var all []*model.Silence
	for s := range l.page.opts.Silences.Silences() {
		if s.Repeats() || now-s.EndsAt < model.Millis(expiredFor.Milliseconds()) {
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

// muteCount counts the alerts that a silence mutes now. critical counts the critical alerts that
// nothing else suppresses.
type hides struct{ alerts, critical int }

func (l *list) hidden() map[string]hides {
	out := make(map[string]hides)
	l.each(func(a *dispatcher.GroupedAlert) {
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

// eachAlert calls do once for each alert.
func (l *list) each(do func(*dispatcher.GroupedAlert)) {
	seen := make(map[model.AlertHash]struct{})
	for i := range l.all {
		for j := range l.all[i].Alerts {
			a := &l.all[i].Alerts[j]
			if _, twice := seen[a.Hash]; !twice {
				seen[a.Hash] = struct{}{}
				do(a)
			}
		}
	}
}

func (l *list) silenceRow(s *model.Silence, part int, h hides) silenceRow {
	r := silenceRow{
		ID: s.ID, Comment: cmp.Or(clip(s.Comment), "No reason given"), Matchers: clip(s.MatcherText()),
		By: cmp.Or(clip(s.CreatedBy), "somebody"), At: s.EndsAt.Time(), Then: "left", Rule: clip(silence.RuleText(s)),
	}
	switch part {
	case sectionPending:
		r.At, r.Then = s.StartsAt.Time(), "to go"
		if !r.At.After(l.now) {
			r.Alerts, r.At, r.Then = "next window not set yet", s.EndsAt.Time(), "ago"
		}
	case sectionExpired:
		r.Then = "ago"
		if len(s.MatcherSets) == 1 && l.may {
			r.Again = address("silence-new", "filter", s.MatcherText())
		}
		return r
	default:
		r.Alerts, r.Unused = count(h.alerts, "alert")+" now", h.alerts == 0
	}
	if l.may {
		r.Actions = actionsOf(s)
	}
	return r
}

// matchingAlerts returns the alerts that s matches, regardless of its times.
func (l *list) matching(s *model.Silence) ([]*dispatcher.GroupedAlert, error) {
	matches, err := silence.Matcher(s)
	if err != nil {
		return nil, err
	}
	var out []*dispatcher.GroupedAlert
	l.each(func(a *dispatcher.GroupedAlert) {
		if matches(a.Labels) {
			out = append(out, a)
		}
	})
	return out, nil
}

// expireSilence expires a silence. The next view offers to undo that.
func (p *Pages) expireSilence(c echo.Context) error {
	id := c.QueryParam("id")
	s, err := p.opts.Silencer.Current(c.Request().Context(), id)
	if err != nil {
		return p.refuse(c, err)
	}
	if err := p.opts.Silencer.Expire(c.Request().Context(), access.Caller(c.Request().Context()), id); err != nil {
		return p.refuse(c, err)
	}
	p.shared.forget()
	return c.Redirect(http.StatusSeeOther, address("silences", "done", "expired", "id", id, "start", millisText(s.StartsAt), "end", millisText(s.EndsAt)))
}

// extendSilence moves the end of a silence.
func (p *Pages) extendSilence(c echo.Context) error {
	s, err := p.opts.Silencer.Current(c.Request().Context(), c.QueryParam("id"))
	if err != nil {
		return p.refuse(c, err)
	}
	by, err := parseDuration(c.QueryParam("by"))
	if err != nil {
		return p.refuse(c, err)
	}
	want := *s
	want.EndsAt += model.Millis(by.Milliseconds())
	return p.put(c, want, "done", "extended", "end", millisText(s.EndsAt))
}

// renewSilence sets the times of a silence, and recreates it if it has expired.
func (p *Pages) renewSilence(c echo.Context) error {
	s, err := p.opts.Silencer.Current(c.Request().Context(), c.QueryParam("id"))
	if err != nil {
		return p.refuse(c, err)
	}
	want := *s
	want.EndsAt = millisOf(c.QueryParam("end"))
	if now := model.MillisOf(p.opts.Now()); s.Over(now) {
		want.ID, want.StartsAt = "", now
	}
	want.StartsAt = cmp.Or(millisOf(c.QueryParam("start")), want.StartsAt)
	return p.put(c, want, "done", "renewed")
}

// putSilence writes a silence and redirects to the list. done holds the parameters for its toast.
func (p *Pages) put(c echo.Context, want model.Silence, done ...string) error {
	if err := silence.ValidateTimes(&want, p.opts.Now()); err != nil {
		return p.refuse(c, err)
	}
	id, err := p.opts.Silencer.Put(c.Request().Context(), access.Caller(c.Request().Context()), want, false)
	if err != nil {
		return p.refuse(c, err)
	}
	p.shared.forget()
	return c.Redirect(http.StatusSeeOther, address("silences", append(done, "id", id)...))
}

func (p *Pages) silence(id string) *model.Silence {
	for s := range p.opts.Silences.Silences() {
		if s.ID == id {
			return s
		}
	}
	return nil
}
