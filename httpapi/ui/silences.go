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

// silencesBody is what the template of the silences shows.
type silencesBody struct {
	Sections []silenceSection
	Filters  []countChip
	// May: the caller may change silences.
	May   bool
	Total int
}

// silenceSection is the silences of one kind. Closed: it is shown only when opened.
type silenceSection struct {
	Title, Note string
	Closed      bool
	Rows        []silenceRow
	More        int
}

type silenceRow struct {
	ID, Comment, Matchers, By string
	// Rule says when it repeats, or that it lasts until resolved.
	Rule string
	// Alerts says how many it matches now; Unused: none.
	Alerts string
	Unused bool
	// At is when it expires, expired or starts; Then stands behind the time that is left.
	At      time.Time
	Then    string
	Actions []action
	// Again leads to a new silence like it; empty if there cannot be one.
	Again string
}

// action is a button of a row.
type action struct{ Text, Address, Class string }

// Bounds of the lists of silences.
const (
	maxSilences = 100
	// soon is how long before its end a silence is worth a look.
	soon = 30 * time.Minute
	// expiredFor is how long an expired silence is shown.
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
	parts := []silenceSection{{Title: "Expire soon"}, {Title: "Active"}, {Title: "Start later"}, {Title: "Expired in the last 24 hours", Closed: true}}
	critical, mine, idle := 0, 0, 0
	user := access.SignedIn(access.Actor(ctx))
	for _, s := range l.sorted() {
		part := partOf(s, now)
		h := hidden[s.ID]
		row := l.silenceRow(s, part, h)
		if part < 3 {
			b.Total++
			mine += btoi(user != "" && s.CreatedBy == user)
			idle += btoi(row.Unused)
		}
		if by != "" && s.CreatedBy != by || unused && (!row.Unused || part == 3) {
			continue
		}
		if part == 0 {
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

// partOf is the section that a silence belongs to.
func partOf(s *model.Silence, now model.Millis) int {
	switch s.State(now) {
	case model.SilencePending:
		return 2
	case model.SilenceExpired:
		return 2 + btoi(s.Over(now))
	default:
		return btoi(s.EndsAt-now > model.Millis(soon.Milliseconds()))
	}
}

// sorted are the silences that are shown: the next to expire first, then what expired
// last.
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

// hides is what a silence mutes now. critical counts the critical alerts that nothing else
// holds back.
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

// each calls do for each alert once.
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
	case 2:
		r.At, r.Then = s.StartsAt.Time(), "to go"
		if !r.At.After(l.now) {
			r.Alerts, r.At, r.Then = "next window not set yet", s.EndsAt.Time(), "ago"
		}
	case 3:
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

// matching are the alerts that a silence matches, whatever its times are.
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

// expireSilence ends a silence at once; its page then offers to take that back.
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

// renewSilence sets the times of a silence, and makes it again if it has expired.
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

// put writes a silence and leads to the list, which says what was done.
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
