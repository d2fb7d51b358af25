package ui

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// resendForm asks first, because a resend can wake somebody. It also returns the request's group and its parallel groups.
func (u *UI) resendForm(c echo.Context) (_ frame, groups []dispatcher.GroupView) {
	vb, id := u.newBuilder(c.Request().Context()), c.QueryParam("group")
	vb.setGroups(u.svc.Dispatcher.Groups(dispatcher.GroupFilter{})) // the cached ones may be from before a reload
	b := commentBody{Lead: "This group is no longer firing.", Back: buildURL("group", "id", id)}
	for _, v := range vb.groupsWithID(id) {
		for _, other := range vb.parallel().Of(&v) {
			groups = append(groups, *other)
		}
		b.Lead, b.Hint = groupTitle(v.LedgerKey), "Those who were notified get the group's next repeat now. "+model.ResendCaveat
		b.Action, b.Button, b.AsksName, b.Name = buildURL("resend", "group", id), "Send it again", true, c.FormValue("name")
	}
	return frame{Title: "Send again", Body: b}, groups
}

func (u *UI) getResend(c echo.Context) error {
	f, _ := u.resendForm(c)
	return u.show(c, "comment", f)
}

func (u *UI) postResend(c echo.Context) error {
	ctx := c.Request().Context()
	f, groups := u.resendForm(c)
	if f.Status = http.StatusNotFound; len(groups) == 0 {
		return u.show(c, "comment", f)
	}
	req := model.ResendRequest{ID: submissionOf(c).recordID(), By: cmp.Or(access.SignedIn(access.Actor(ctx)), c.FormValue("name")), Confirmed: true}
	results, err := u.svc.Resend(ctx, access.Caller(ctx), req, groups)
	if err != nil {
		f.Toast = &toast{}
		f.Status, f.Toast.Text = u.describeError(err)
		if e, ok := errors.AsType[*model.Error](err); ok && e.Kind == model.ErrConflict {
			f.Status, f.Toast.Text = http.StatusConflict, e.Message+". "+sentence(e.Hint)
		}
		return u.show(c, "comment", f)
	}
	var lines []string
	for _, r := range results {
		lines = append(lines, r.Integration+" of "+r.Receiver+": "+strings.TrimSuffix(r.Status+", "+r.Detail, ", ")+".")
	}
	return u.finish(c, fixedResult(buildURL("group", "id", c.QueryParam("group")), strings.Join(lines, " ")))
}
