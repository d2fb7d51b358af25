package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/dispatcher/text/wording"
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

// showAcks marks the row as acknowledged if all its groups are, and names the authors.
func (vb *viewBuilder) showAcks(r *row, groups []*why.Group) {
	var first *model.Ack
	var authors []string
	for _, g := range groups {
		a := vb.ui.svc.Why.Ack(g)
		if a == nil {
			return
		}
		first = cmp.Or(first, a)
		authors = wording.AppendNew(authors, a.By)
	}
	r.Acked = true
	r.Verdict = why.AckVerdict(first)
	if len(authors) > 1 {
		r.Verdict = timeline.Verdict{Summary: strings.Join(authors, ", ") + " are on it"}
	}
}

// getAck shows the alerts to acknowledge, and asks for a reason. Links in notifications lead here.
// It changes nothing, because mail scanners follow links.
func (u *UI) getAck(c echo.Context) error {
	return u.show(c, "comment", u.ackForm(c.Request().Context(), c.Request().URL.Query(), false))
}

// ackForm returns the form for the selection q. If isResubmitted is set, q holds a form that was already
// saved with another reason. It keeps its input, and can be sent although its alerts are acknowledged.
func (u *UI) ackForm(ctx context.Context, q url.Values, isResubmitted bool) frame {
	vb, a := u.newBuilder(ctx), parseAlertQuery(q)
	b := commentBody{Back: a.With("group", q.Get("group")), Label: "Reason (optional)", Lead: a.Problem}
	if a.Problem != "" {
		return frame{Status: http.StatusBadRequest, Title: "Acknowledge", Body: b}
	}
	var chosen []*dispatcher.GroupedAlert
	if isResubmitted {
		chosen = vb.decodeAlerts(q.Get("alerts"))
		b.Comment = q.Get("comment")
		b.Name = q.Get("name")
	} else {
		chosen = vb.selectAlerts(ctx, q).alerts
	}
	b.Preview = newPreview(chosen, vb)
	existing, countErr := vb.ackOfAll(chosen), ack.CheckCount(len(chosen))
	switch {
	case len(chosen) == 0:
		b.Lead = "Nothing to acknowledge"
		b.Hint = "These alerts are resolved, silenced, inhibited or muted."
	case existing != nil && !isResubmitted:
		b.Lead, b.Hint = existing.By+" is on it already", existing.Comment
	case vb.writer.Scope.IsRestricted() && !slices.ContainsFunc(chosen, vb.mayHandle):
		b.Lead, b.Hint = b.Preview.Summary()+" firing", sentence(vb.writer.ForeignAlertsError().Error())
	case countErr != nil:
		b.Lead, b.Hint = b.Preview.Summary()+" firing", sentence(countErr.Error())
	default:
		b.Lead = b.Preview.Summary() + " firing"
		b.Hint = "Others see that you are on it, and repeats stop. New alerts still notify."
		b.Action = buildURL("ack", "group", q.Get("group"))
		b.Alerts = encodeAlerts(chosen)
		b.Button = "Acknowledge " + b.Preview.Summary()
	}
	return frame{Title: "Acknowledge", Body: b}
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
	id := submissionOf(c).recordID()
	isSame := func(a *model.Ack) bool { return a.Comment == q.Get("comment") }
	var equal *model.Ack // what another press of the same button has saved, which has another token
	r, err := saveFormOnce(c, func() *model.Ack { return cmp.Or(u.svc.Acks.Find(id), equal) }, isSame, func() (*model.Ack, error) {
		s := u.newBuilder(ctx).alertsToAck(ctx, q)
		if s.changed {
			return nil, errAlertsChanged
		}
		by := cmp.Or(access.SignedIn(access.Actor(ctx)), clip(q.Get("name")), "somebody")
		caller := access.Caller(ctx)
		comment := q.Get("comment")
		alerts := plainAlerts(s.alerts)
		equal = u.svc.Acks.FindEqual(ctx, caller, by, comment, alerts)
		if equal != nil {
			return nil, model.ErrConflict
		}
		return u.svc.Acks.AddWithID(ctx, caller, id, by, comment, alerts, 0)
	}, func(a *model.Ack) result { return u.ackResult(a.ID, soleGroup(q), formZone(c.Request())) })
	switch {
	case errors.Is(err, errAlertsChanged):
		f := u.ackForm(ctx, q, false)
		f.Status, f.Toast = http.StatusConflict, &toast{Text: changedText}
		return u.show(c, "comment", f)
	case errors.Is(err, errOtherValues):
		f := u.ackForm(ctx, q, true)
		status, text := u.describeError(err)
		f.Status, f.Toast = status, &toast{Text: text}
		return u.show(c, "comment", f)
	case err != nil:
		return u.showAlertsError(c, err)
	default:
		return u.finish(c, r)
	}
}

// alertsToAck returns the alerts that a form has listed, or else those that a button selects.
func (vb *viewBuilder) alertsToAck(ctx context.Context, q url.Values) selection {
	if q.Has("alerts") {
		return selection{alerts: vb.decodeAlerts(q.Get("alerts"))}
	}
	return vb.selectAlerts(ctx, q)
}

var errAlertsChanged = errors.New("the alerts have changed")

// changedText is the toast for a button whose row no longer shows the same alerts.
const changedText = "Not saved: the alerts have changed since they were shown. Check them and try again."

// endAck ends the acknowledgement with the ID in "ack", or else those of the selected alerts. "acked"
// is the time of the latest one that was shown, so that a repetition does not end a newer one.
func (u *UI) endAck(c echo.Context) error {
	ctx, q := c.Request().Context(), c.QueryParams()
	if q.Has("ack") {
		err := u.svc.Acks.End(ctx, access.Caller(ctx), q.Get("ack"))
		return u.finishAckEnd(c, u.svc.Acks.AlertsOf(q.Get("ack")), err)
	}
	vb := u.newBuilder(ctx)
	s := vb.selectAlerts(ctx, q)
	if s.changed || q.Has("acked") && vb.newestAck(s.alerts) > parseMillis(q.Get("acked")) {
		f := vb.alertsFrame(ctx, s.query)
		f.Status, f.Toast = http.StatusConflict, &toast{Text: changedText}
		return u.show(c, "alerts", f)
	}
	err := u.svc.Acks.EndFor(ctx, access.Caller(ctx), plainAlerts(s.alerts), vb.groups)
	return u.finishAckEnd(c, hashesOf(s.alerts), err)
}

// finishAckEnd responds to an attempt to end an acknowledgement of the alerts. One that had ended already is no failure.
func (u *UI) finishAckEnd(c echo.Context, alerts model.AlertSet, err error) error {
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return u.showAlertsError(c, err)
	}
	return u.finish(c, u.ackEndResult(alerts, soleGroup(c.QueryParams())))
}

func hashesOf(alerts []*dispatcher.GroupedAlert) model.AlertSet {
	hashes := make([]model.AlertHash, len(alerts))
	for i, a := range alerts {
		hashes[i] = a.Alert.Hash
	}
	return model.NewAlertSet(hashes...)
}

// newestAck returns the time of the latest acknowledgement of the alerts, or 0.
func (vb *viewBuilder) newestAck(alerts []*dispatcher.GroupedAlert) (at model.Millis) {
	for _, a := range alerts {
		if acks := vb.acksOf(a); len(acks) > 0 {
			at = max(at, acks[0].At)
		}
	}
	return at
}

// soleGroup returns the ID of the selected group, or "" unless there is exactly one.
func soleGroup(q url.Values) string {
	if len(q["group"]) != 1 {
		return ""
	}
	return q.Get("group")
}

func (u *UI) showAlertsError(c echo.Context, err error) error {
	status, text := u.describeError(err)
	if errors.Is(err, ack.ErrInvalid) {
		status, text = http.StatusBadRequest, sentence(err.Error())
	}
	ctx := c.Request().Context()
	f := u.newBuilder(ctx).alertsFrame(ctx, u.startAtOwnTeams(ctx, &alertQuery{}))
	f.Status, f.Toast = status, &toast{Text: text}
	return u.show(c, "alerts", f)
}

// commentBody holds the data for comment.html, the form for a note, an acknowledgement or a test.
type commentBody struct {
	// Action is the form's target, or empty if there is nothing to submit. Back is the URL that
	// closes the form.
	Action, Back string
	// Lead is the headline, Preview lists the affected alerts, and Hint explains the effect of
	// submitting the form.
	Lead, Hint string
	Preview    preview
	// Woken names the integrations that a resend notifies, and Spared the others, each with its reason. The form posts
	// the Receivers of the former.
	Woken, Spared, Receivers []string
	// Command is a command line that ends the Hint.
	Command string
	// Alerts is the list of alerts to acknowledge; see encodeAlerts.
	Alerts string
	// Label is the caption of the comment field. If it is empty, the form only asks to confirm.
	Label    string
	Required bool
	AsksName bool // even without a Label
	Button   string
	// Comment and Name hold the previous input.
	Comment, Name string
}
