package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/ack"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/why"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// hasUnattended reports whether a critical alert is firing and not acknowledged.
func (l *list) unattended(views []dispatcher.GroupView) bool {
	return slices.ContainsFunc(views, func(g dispatcher.GroupView) bool {
		return slices.ContainsFunc(g.Alerts, func(a dispatcher.GroupedAlert) bool {
			return why.SeverityOf(&a) == alert.Critical && why.StateOf(&a) == why.Firing && len(l.acksOf(&a)) == 0
		})
	})
}

func (l *list) acksOf(a *dispatcher.GroupedAlert) []*model.Ack {
	return l.page.opts.Acks.Of(a.Alert, l.now)
}

// offerAck shows who has acknowledged a row's groups, and adds the button to acknowledge or
// unacknowledge them. params are the query parameters that select those groups.
func (l *list) offerAck(r *row, groups []*why.Group, choice ...string) {
	var first *model.Ack
	one := true
	for _, g := range groups {
		a := l.page.opts.Why.Ack(g)
		if a == nil {
			if l.may && !r.Held {
				r.Ack = address("ack", choice...)
			}
			return
		}
		if first == nil {
			first = a
		}
		one = one && a.ID == first.ID
	}
	r.Acked, r.Who = true, why.Acked(first)
	if l.may && one {
		r.Stop = address("ack-end", append([]string{"ack", first.ID}, choice...)...)
	}
}

// getAck shows the alerts to acknowledge, and asks for a reason. Links in notifications lead here.
// It changes nothing, because mail scanners follow links.
func (p *Pages) getAck(c echo.Context) error {
	ctx, q := c.Request().Context(), c.Request().URL.Query()
	l, a := p.newList(ctx), askedOf(q)
	b := commentBody{Back: a.With("page", ""), Label: "Reason (optional)", Lead: a.Problem}
	if a.Problem != "" {
		return p.show(c, "comment", frame{Status: http.StatusBadRequest, Title: "Acknowledge", Body: b})
	}
	// Pass on only the selection, so that a link cannot prefill a comment or a name.
	q = url.Values{"group": q["group"], "alertname": q["alertname"], "q": {a.Query}, "receiver": {a.Receiver}, "severity": {a.Severity}}
	chosen, _ := l.picked(ctx, q)
	b.Preview = previewOf(chosen, false, l)
	switch on := l.ackOfAll(chosen); {
	case len(chosen) == 0:
		b.Lead, b.Hint = "Nothing to acknowledge", "These alerts are resolved, silenced, inhibited or muted."
	case on != nil:
		b.Lead, b.Hint = on.By+" is on it already", on.Comment
	default:
		b.Lead, b.Hint = b.Preview.What()+" firing", "Others see that you are on it, and repeats stop. New alerts still notify."
		b.Action, b.Button = "ack?"+q.Encode(), "Acknowledge "+b.Preview.What()
	}
	return p.show(c, "comment", frame{Title: "Acknowledge", Body: b})
}

// ackOfAll returns an acknowledgement of one of the alerts, or nil unless all are acknowledged.
func (l *list) ackOfAll(alerts []*dispatcher.GroupedAlert) (one *model.Ack) {
	for _, a := range alerts {
		acks := l.acksOf(a)
		if len(acks) == 0 {
			return nil
		}
		one = acks[0]
	}
	return one
}

// postAck acknowledges the alerts of the selected groups or of a search. It redirects to the group
// if there is only one, and otherwise to the list.
func (p *Pages) acknowledge(c echo.Context) error {
	ctx := c.Request().Context()
	q, err := c.FormParams()
	if err != nil || askedOf(q).Problem != "" {
		return p.refuseAck(c, fmt.Errorf("%w: select at least one alert", errForm))
	}
	chosen, _ := p.newList(ctx).picked(ctx, q)
	alerts := make([]*alert.Alert, len(chosen))
	for i, a := range chosen {
		alerts[i] = a.Alert
	}
	by := cmp.Or(access.SignedIn(access.Actor(ctx)), clip(q.Get("name")), "somebody")
	made, err := p.opts.Acks.Add(ctx, access.Caller(ctx), by, q.Get("comment"), alerts, 0)
	if err != nil {
		return p.refuseAck(c, err)
	}
	p.shared.forget()
	return c.Redirect(http.StatusSeeOther, afterAck(q, "done", "acked", "ack", made.ID))
}

// endAck ends an acknowledgement.
func (p *Pages) endAck(c echo.Context) error {
	if err := p.opts.Acks.End(c.Request().Context(), access.Caller(c.Request().Context()), c.QueryParam("ack")); err != nil && !errors.Is(err, model.ErrNotFound) {
		return p.refuseAck(c, err)
	}
	p.shared.forget()
	return c.Redirect(http.StatusSeeOther, afterAck(c.QueryParams(), "done", "stopped"))
}

// afterAckURL returns the view to show after a change: the group or the list.
func afterAck(q url.Values, done ...string) string {
	if len(q["group"]) != 1 || q.Get("group") == "" {
		return address("./", done...)
	}
	return address("group", append(done, "id", q.Get("group"))...)
}

// ackToast returns the toast for the previous acknowledgement action, from the query parameters.
func (p *Pages) doneAck(c echo.Context) *toast {
	if !access.May(c.Request().Context(), access.Operator) {
		return nil
	}
	switch a := p.opts.Acks.Get(c.QueryParam("ack")); {
	case c.QueryParam("done") == "stopped":
		return &toast{"Acknowledgement ended. Notifications resume.", ""}
	case c.QueryParam("done") == "acked" && a != nil:
		return &toast{
			"You are on " + count(len(a.Alerts), "alert") + ". Repeats stop for up to " + timeline.Span(a.Until.Time().Sub(p.opts.Now())) + ".",
			address("ack-end", "ack", a.ID, "group", c.QueryParam("id")),
		}
	default:
		return nil
	}
}

func (p *Pages) refuseAck(c echo.Context, err error) error {
	status, text := p.reason(err)
	if errors.Is(err, ack.ErrInvalid) {
		status, text = http.StatusBadRequest, "Sorry, "+err.Error()+"."
	}
	f := p.newList(c.Request().Context()).frame(c.Request().Context(), &asked{})
	f.Status, f.Toast = status, &toast{Text: text}
	return p.show(c, "alerts", f)
}

// commentBody holds the data for comment.html, the form for a note or an acknowledgement.
type commentBody struct {
	// Action is the form's target, or empty if there is nothing to submit. Back is the URL for
	// closing it.
	Action, Back string
	// Lead is the subject, Preview lists the affected alerts, and Hint explains the effect.
	Lead, Hint string
	Preview    preview
	// Label is the caption of the comment field.
	Label    string
	Required bool
	Button   string
	// Comment and Name hold the previous input.
	Comment, Name string
}

func (p *Pages) getNote(c echo.Context) error {
	return p.show(c, "comment", p.noteForm(c))
}

func (p *Pages) noteForm(c echo.Context) frame {
	id := c.QueryParam("group")
	g, ok := p.newList(c.Request().Context()).group(id)
	if !ok {
		return frame{Status: http.StatusNotFound, Title: "New note", Body: commentBody{Lead: "This group no longer exists.", Back: "./"}}
	}
	return frame{Title: "New note", Body: commentBody{
		Action: address("note", "group", id), Back: address("group", "id", id),
		Lead: g.Title, Hint: "The note stays with this group for 30 days, even if it resolves and fires again.",
		Label: "Note", Required: true, Button: "Add note", Comment: c.FormValue("comment"), Name: c.FormValue("name"),
	}}
}

// postNote adds a note. On failure, the form keeps its input.
func (p *Pages) postNote(c echo.Context) error {
	ctx, id := c.Request().Context(), c.QueryParam("group")
	g, ok := p.newList(ctx).group(id)
	if !ok {
		return p.refuseNote(c, errNoGroup)
	}
	by := cmp.Or(access.SignedIn(access.Actor(ctx)), c.FormValue("name"))
	if _, err := p.opts.Notes.Add(ctx, access.Caller(ctx), by, c.FormValue("comment"), &g.story); err != nil {
		return p.refuseNote(c, err)
	}
	p.shared.forget()
	return c.Redirect(http.StatusSeeOther, address("group", "id", id))
}

var errNoGroup = fmt.Errorf("%w: the group no longer exists", errForm)

func (p *Pages) removeNote(c echo.Context) error {
	if err := p.opts.Notes.Remove(c.Request().Context(), access.Caller(c.Request().Context()), c.QueryParam("note")); err != nil && !errors.Is(err, model.ErrNotFound) {
		return p.refuseNote(c, err)
	}
	p.shared.forget()
	return c.Redirect(http.StatusSeeOther, address("group", "id", c.QueryParam("group")))
}

func (p *Pages) refuseNote(c echo.Context, err error) error {
	f := p.noteForm(c)
	f.Toast = &toast{}
	f.Status, f.Toast.Text = p.reason(err)
	return p.show(c, "comment", f)
}
