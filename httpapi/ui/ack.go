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
func (vb *viewBuilder) hasUnattended(views []dispatcher.GroupView) bool {
	return slices.ContainsFunc(views, func(g dispatcher.GroupView) bool {
		return slices.ContainsFunc(g.Alerts, func(a dispatcher.GroupedAlert) bool {
			return why.SeverityOf(&a) == alert.Critical && why.StateOf(&a) == why.Firing && len(vb.acksOf(&a)) == 0
		})
	})
}

func (vb *viewBuilder) acksOf(a *dispatcher.GroupedAlert) []*model.Ack {
	return vb.ui.svc.Acks.Of(a.Alert, vb.now)
}

// offerAck shows who has acknowledged a row's groups, and adds the button to acknowledge or
// unacknowledge them. params are the query parameters that select the groups, as alternating names
// and values.
func (vb *viewBuilder) offerAck(r *row, groups []*why.Group, params ...string) {
	var first *model.Ack
	singleAck := true
	for _, g := range groups {
		a := vb.ui.svc.Why.Ack(g)
		if a == nil {
			if vb.canWrite && !r.Held {
				r.Ack = buildURL("ack", params...)
			}
			return
		}
		if first == nil {
			first = a
		}
		singleAck = singleAck && a.ID == first.ID
	}
	r.Acked, r.Verdict = true, why.AckVerdict(first)
	if vb.canWrite && singleAck {
		r.Unack = buildURL("ack-end", append([]string{"ack", first.ID}, params...)...)
	}
}

// getAck shows the alerts to acknowledge, and asks for a reason. Links in notifications lead here.
// It changes nothing, because mail scanners follow links.
func (u *UI) getAck(c echo.Context) error {
	ctx, q := c.Request().Context(), c.Request().URL.Query()
	vb, a := u.newBuilder(ctx), parseAlertQuery(q)
	b := commentBody{Back: a.With("page", ""), Label: "Reason (optional)", Lead: a.Problem}
	if a.Problem != "" {
		return u.show(c, "comment", frame{Status: http.StatusBadRequest, Title: "Acknowledge", Body: b})
	}
	// Pass on only the selection, so that a link cannot prefill a comment or a name.
	q = url.Values{"group": q["group"], "alertname": q["alertname"], "q": {a.Text}, "receiver": {a.Receiver}, "severity": {a.Severity}}
	chosen, _ := vb.selectAlerts(ctx, q)
	b.Preview = newPreview(chosen, false, vb)
	switch existing := vb.ackOfAll(chosen); {
	case len(chosen) == 0:
		b.Lead, b.Hint = "Nothing to acknowledge", "These alerts are resolved, silenced, inhibited or muted."
	case existing != nil:
		b.Lead, b.Hint = existing.By+" is on it already", existing.Comment
	default:
		b.Lead, b.Hint = b.Preview.Summary()+" firing", "Others see that you are on it, and repeats stop. New alerts still notify."
		b.Action, b.Button = "ack?"+q.Encode(), "Acknowledge "+b.Preview.Summary()
	}
	return u.show(c, "comment", frame{Title: "Acknowledge", Body: b})
}

// ackOfAll returns one of the alerts' acknowledgements if every alert is acknowledged, and nil
// otherwise.
func (vb *viewBuilder) ackOfAll(alerts []*dispatcher.GroupedAlert) (found *model.Ack) {
	for _, a := range alerts {
		acks := vb.acksOf(a)
		if len(acks) == 0 {
			return nil
		}
		found = acks[0]
	}
	return found
}

// postAck acknowledges the alerts of the selected groups or of a search. It redirects to the group
// if there is only one, and otherwise to the list.
func (u *UI) postAck(c echo.Context) error {
	ctx := c.Request().Context()
	q, err := c.FormParams()
	if err != nil || parseAlertQuery(q).Problem != "" {
		return u.showAlertsError(c, fmt.Errorf("%w: select at least one alert", errForm))
	}
	chosen, _ := u.newBuilder(ctx).selectAlerts(ctx, q)
	alerts := make([]*alert.Alert, len(chosen))
	for i, a := range chosen {
		alerts[i] = a.Alert
	}
	by := cmp.Or(access.SignedIn(access.Actor(ctx)), clip(q.Get("name")), "somebody")
	created, err := u.svc.Acks.Add(ctx, access.Caller(ctx), by, q.Get("comment"), alerts, 0)
	if err != nil {
		return u.showAlertsError(c, err)
	}
	u.cache.invalidate()
	return c.Redirect(http.StatusSeeOther, afterAckURL(q, "done", "acked", "ack", created.ID))
}

// endAck ends an acknowledgement.
func (u *UI) endAck(c echo.Context) error {
	if err := u.svc.Acks.End(c.Request().Context(), access.Caller(c.Request().Context()), c.QueryParam("ack")); err != nil && !errors.Is(err, model.ErrNotFound) {
		return u.showAlertsError(c, err)
	}
	u.cache.invalidate()
	return c.Redirect(http.StatusSeeOther, afterAckURL(c.QueryParams(), "done", "stopped"))
}

// afterAckURL returns the URL to redirect to after a change. That is the group's view if exactly
// one group was selected, and otherwise the list of alerts.
func afterAckURL(q url.Values, toastParams ...string) string {
	if len(q["group"]) != 1 || q.Get("group") == "" {
		return buildURL("./", toastParams...)
	}
	return buildURL("group", append(toastParams, "id", q.Get("group"))...)
}

// ackToast returns the toast for the previous acknowledgement action, from the query parameters.
func (u *UI) ackToast(c echo.Context) *toast {
	if !access.May(c.Request().Context(), access.Operator) {
		return nil
	}
	switch a := u.svc.Acks.Get(c.QueryParam("ack")); {
	case c.QueryParam("done") == "stopped":
		return &toast{"Acknowledgement ended. Notifications resume.", ""}
	case c.QueryParam("done") == "acked" && a != nil:
		return &toast{
			"You are on " + count(len(a.Alerts), "alert") + ". Repeats stop for up to " + timeline.Span(a.Until.Time().Sub(u.now())) + ".",
			buildURL("ack-end", "ack", a.ID, "group", c.QueryParam("id")),
		}
	default:
		return nil
	}
}

func (u *UI) showAlertsError(c echo.Context, err error) error {
	status, text := u.describeError(err)
	if errors.Is(err, ack.ErrInvalid) {
		status, text = http.StatusBadRequest, sentence(err.Error())
	}
	f := u.newBuilder(c.Request().Context()).alertsFrame(c.Request().Context(), &alertQuery{})
	f.Status, f.Toast = status, &toast{Text: text}
	return u.show(c, "alerts", f)
}

// commentBody holds the data for comment.html, the form for a note or an acknowledgement.
type commentBody struct {
	// Action is the form's target, or empty if there is nothing to submit. Back is the URL that
	// closes the form.
	Action, Back string
	// Lead is the headline, Preview lists the affected alerts, and Hint explains the effect of
	// submitting the form.
	Lead, Hint string
	Preview    preview
	// Label is the caption of the comment field.
	Label    string
	Required bool
	Button   string
	// Comment and Name hold the previous input.
	Comment, Name string
}
