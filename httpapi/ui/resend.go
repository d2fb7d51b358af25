package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/oncall"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

var (
	errGroupEnded = &model.Error{
		Kind: model.ErrNotFound, Message: "this group is no longer firing: its alerts have resolved, or moved to another group",
	}
	errResendNeedsQuorum = &model.Error{
		Kind: model.ErrUnavailable, Message: "sending again needs a quorum, and this node has none",
	}
	errOtherReceivers = &model.Error{
		Kind: model.ErrConflict, Message: "nothing was sent: the receivers have changed since they were shown. Check them and try again",
	}
)

// resend is a resend that the caller can request now.
type resend struct {
	// groups holds the group and its parallel groups.
	groups []dispatcher.GroupView
	plan   *oncall.ResendPlan
}

// planResend decides whether the caller can send a group again. The button, the form and its handler all go by it.
// views is the result of groupsWithID.
func (vb *viewBuilder) planResend(views []dispatcher.GroupView) (*resend, error) {
	if len(views) == 0 {
		return nil, errGroupEnded
	}
	if vb.ui.lacksQuorumFor(quorumPolicy) {
		return nil, errResendNeedsQuorum
	}
	var groups []dispatcher.GroupView
	for _, v := range vb.parallel().Of(&views[0]) {
		groups = append(groups, *v)
	}
	plan, err := vb.ui.svc.Resends.Plan(vb.writer, groups, "")
	if err != nil {
		return nil, err
	}
	return &resend{groups, plan}, nil
}

// currentResend calls planResend for the group with the given ID. It bypasses the cached groups, which may be from
// before a reload.
func (u *UI) currentResend(ctx context.Context, id string) (*resend, error) {
	vb := u.newBuilder(ctx)
	vb.setGroups(u.svc.Dispatcher.Groups(dispatcher.GroupFilter{}))
	return vb.planResend(vb.groupsWithID(id))
}

// getResend asks first, because a resend can wake somebody.
func (u *UI) getResend(c echo.Context) error {
	r, err := u.currentResend(c.Request().Context(), c.QueryParam("group"))
	if err != nil {
		return u.showResendError(c, err)
	}
	return u.show(c, "comment", u.resendForm(c, r))
}

func (u *UI) postResend(c echo.Context) error {
	ctx, id := c.Request().Context(), c.QueryParam("group")
	r, err := u.currentResend(ctx, id)
	if err != nil {
		return u.showResendError(c, err)
	}
	if r.reachesOthersThan(c.Request().PostForm["to"]) {
		return u.showResendFormWith(c, r, errOtherReceivers)
	}
	by := cmp.Or(access.SignedIn(access.Actor(ctx)), c.FormValue("name"))
	req := model.ResendRequest{ID: submissionOf(c).recordID(), By: by, Confirmed: true}
	results, err := u.svc.Resends.Send(ctx, access.Caller(ctx), req, r.groups)
	if err != nil {
		return u.showResendFormWith(c, r, err)
	}
	return u.finish(c, fixedResult(buildURL("group", "id", id), describeResendResults(results)))
}

// reachesOthersThan reports whether r would wake a receiver that the form did not name, as after an escalation.
func (r *resend) reachesOthersThan(shown []string) bool {
	return slices.ContainsFunc(r.plan.Accepted(), func(t oncall.ResendTarget) bool { return !slices.Contains(shown, t.Receiver) })
}

func (u *UI) resendForm(c echo.Context, r *resend) frame {
	id := c.QueryParam("group")
	b := commentBody{
		Action: buildURL("resend", "group", id), Back: buildURL("group", "id", id),
		Lead:   groupTitle(r.groups[0].LedgerKey),
		Hint:   u.describeResentAlerts(c.Request().Context(), &r.groups[0]) + " " + model.ResendCaveat,
		Button: "Send it again", AsksName: true, Name: c.FormValue("name"),
	}
	for _, t := range r.plan.Targets {
		name := t.Integration + " of " + t.Receiver
		if t.Role != "" {
			name += " (" + t.Role + ")"
		}
		if t.Refusal != nil {
			b.Spared = wording.AppendNew(b.Spared, name+": "+t.Refusal.Cause)
			continue
		}
		b.Woken = wording.AppendNew(b.Woken, name)
		b.Receivers = wording.AppendNew(b.Receivers, t.Receiver)
	}
	return frame{Title: "Send again", Body: b}
}

// describeResentAlerts says that a resend is about the whole group, whichever alerts the caller has opened or owns.
func (u *UI) describeResentAlerts(ctx context.Context, v *dispatcher.GroupView) string {
	scope := access.Caller(ctx).Scope
	firing, foreign := 0, 0
	for i := range v.Alerts {
		if why.StateOf(&v.Alerts[i]) != why.Firing {
			continue
		}
		firing++
		if _, isOwn := scope.Owner(v.Alerts[i].Alert.Labels); !isOwn {
			foreign++
		}
	}
	text := "The message is the whole group's next repeat, with " + count(firing, "firing alert")
	config := u.svc.Config()
	switch {
	case foreign > 0:
		return fmt.Sprintf("%s, including %s of other teams.", text, wording.Thousands(foreign))
	case firing > 1 && !scope.IsRestricted() && config != nil && len(config.Teams) > 0:
		return text + ", whatever their team."
	default:
		return text + "."
	}
}

// describeResendResults returns a sentence for each result. It leaves out the hints, which are for the command line.
func describeResendResults(results []model.ResendResult) string {
	var sentences []string
	for _, r := range results {
		sentences = append(sentences, sentence(r.Integration+" of "+r.Receiver+": "+describeResendStatus(r)))
		switch {
		case r.Status == model.ResendFailed:
			sentences = append(sentences, "Tocsin keeps trying.")
		case r.Status == model.ResendWaiting && r.Detail == "":
			sentences = append(sentences, "Tocsin keeps trying, and the group's timeline will show the result.")
		}
	}
	return strings.Join(sentences, " ")
}

// describeResendStatus joins the status and the detail of a result, as in "waiting for the receiver's rate limit".
func describeResendStatus(r model.ResendResult) string {
	switch {
	case r.Detail == "":
		return r.Status
	case r.Status == model.ResendRefused: // "refused" would seem to be the service's answer
		return "not sent, because " + r.Detail
	case r.Status == model.ResendFailed:
		return r.Status + ", " + r.Detail
	default:
		return r.Status + " " + r.Detail
	}
}

// showResendError says why a resend is impossible, in place of the form.
func (u *UI) showResendError(c echo.Context, err error) error {
	status, text := u.describeResendError(err)
	b := commentBody{Lead: text, Back: buildURL("group", "id", c.QueryParam("group"))}
	return u.show(c, "comment", frame{Status: status, Title: "Send again", Body: b})
}

// showResendFormWith shows the form again, with the reason why nothing was sent.
func (u *UI) showResendFormWith(c echo.Context, r *resend, err error) error {
	status, text := u.describeResendError(err)
	f := u.resendForm(c, r)
	f.Status, f.Toast = status, &toast{Text: text}
	return u.show(c, "comment", f)
}

// describeResendError is describeError for a resend, which saves nothing that the user would know of.
func (u *UI) describeResendError(err error) (status int, text string) {
	switch {
	case errors.Is(err, errResendNeedsQuorum), model.IsNoQuorum(err):
		return http.StatusServiceUnavailable, "Nothing was sent: " + errResendNeedsQuorum.Message + "."
	case errors.Is(err, errGroupEnded):
		return http.StatusNotFound, sentence(errGroupEnded.Message)
	case errors.Is(err, model.ErrConflict):
		return http.StatusConflict, sentence(err.Error())
	case errors.Is(err, model.ErrInvalid):
		return http.StatusBadRequest, sentence(err.Error())
	default:
		return u.describeError(err)
	}
}
