package ui

import (
	"net/http"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// This file serves GET /groups of the API. It is part of the web UI, so that a script gets the rows that a browser shows.

// ListGroups responds with all rows of the alerts view as JSON. It takes the filters of GET /api/v2/alerts, and
// bypasses the cache, so that a script sees its own change.
func (u *UI) ListGroups(c echo.Context) error {
	ctx, q := c.Request().Context(), c.QueryParams()
	ms, err := match.Parse(q["filter"])
	if err != nil {
		return model.Errorf(model.ErrInvalid, "invalid matcher: %v", err)
	}
	a := &alertQuery{
		Text: match.ListText(ms), matchers: match.NewFilter(ms), Receiver: q.Get("receiver"), IsUnfolded: q.Get("unfold") == "true",
	}
	a.pattern, err = match.CompileRegexp(a.Receiver)
	if err != nil {
		return model.Errorf(model.ErrInvalid, "the receiver is not a valid regular expression: %v", err)
	}
	active := q.Get("active") != "false"
	silenced := q.Get("silenced") != "false"
	inhibited := q.Get("inhibited") != "false"
	vb := u.builderFor(ctx, &snapshot{groups: u.svc.Dispatcher.Groups(dispatcher.GroupFilter{})})
	vb.canWrite = false // there are no buttons
	chosen := filterAlerts(vb.search(ctx, a, vb.groups), func(x *dispatcher.GroupedAlert) bool {
		isSilenced, isInhibited := len(x.Status.SilencedBy) > 0, len(x.Status.InhibitedBy) > 0
		return (active || isSilenced || isInhibited) && (silenced || !isSilenced) && (inhibited || !isInhibited)
	})
	entries := a.entries(vb.sortByUrgency(a, a.list(chosen)))
	out := make([]apitypes.GroupRow, len(entries))
	for i, r := range vb.rows(a, entries) {
		out[i] = vb.groupRow(&r, entries[i])
	}
	respond.JSON(c.Response(), http.StatusOK, map[string]any{"groups": out})
	return nil
}

// groupRow returns the row of an entry in the form of the API.
func (vb *viewBuilder) groupRow(r *row, e entry) apitypes.GroupRow {
	alerts := shownAlerts(e)
	where := append([]string{strings.TrimSpace(r.Where.Subject + " " + r.Where.Examples)}, r.Where.Rest...)
	g := apitypes.GroupRow{
		ID: r.Group, Groups: len(e), Alerts: r.Count, Severity: strings.ToLower(r.Label), State: why.StateOf(e[0].Lead),
		Since: model.At(r.Since), Title: clip(describe.Title(plainAlerts(alerts))), Name: e[0].Lead.Alert.Name(),
		Where: describe.Location(where).String(), Labels: describe.SharedLabels(plainAlerts(alerts)).Map(), Notified: vb.verdict(e[0]),
	}
	if len(e) > 1 {
		g.Notified = vb.foldVerdict(e) // in r, an acknowledgement replaces it
	}
	for _, a := range alerts {
		if acks := vb.acksOf(a); len(acks) > 0 {
			g.Acked++
			g.AckedBy = wording.AppendNew(g.AckedBy, acks[0].By)
		}
	}
	return g
}
