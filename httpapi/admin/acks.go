package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/oncall"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

// maxAckedAlerts limits the alerts listed for one acknowledgement.
const maxAckedAlerts = 20

func (a *API) getAcks(c echo.Context) error { return a.listAcks(c, nil) }

// listAcks responds with the acknowledgements, and lists again those that cover one of the alerts in ended.
func (a *API) listAcks(c echo.Context, ended model.AlertSet) error {
	limit, err := limitParam(c)
	if err != nil {
		return err
	}
	matchers, err := match.Parse(c.QueryParams()["filter"])
	if err != nil {
		return badRequest("invalid filter: "+err.Error(), `a matcher looks like alertname="DiskFull"`)
	}
	filter := match.NewFilter(matchers)
	active := slices.DeleteFunc(a.svc.Acks.List(a.svc.Dispatcher.Groups(dispatcher.GroupFilter{}), a.now()), func(x oncall.ActiveAck) bool {
		return !slices.ContainsFunc(x.Alerts, func(acked *alert.Alert) bool { return filter.Match(acked.Labels) })
	})
	out := apitypes.AckList{Acks: []apitypes.Ack{}}
	for _, x := range active {
		if len(out.Acks) < limit {
			out.Acks = append(out.Acks, newAck(x.Ack, x.Alerts))
		}
		if len(out.Remaining) < limit && slices.ContainsFunc(x.Alerts, func(acked *alert.Alert) bool { return ended.Has(acked.Hash) }) {
			out.Remaining = append(out.Remaining, newAck(x.Ack, x.Alerts))
		}
	}
	return reply(c, http.StatusOK, out)
}

func (a *API) addAck(c echo.Context) error {
	var req apitypes.CreateAckRequest
	if err := readBody(c, &req); err != nil {
		return err
	}
	matchers, err := match.Parse(req.Matchers)
	if err != nil {
		return badRequest("invalid matcher: "+err.Error(), `a matcher looks like alertname="DiskFull"`)
	}
	selector := oncall.AlertSelector{Matchers: matchers, Group: req.Group, Fingerprints: req.Fingerprints}
	alerts, err := selector.Select(a.svc.Dispatcher.Groups(dispatcher.GroupFilter{}))
	switch {
	case errors.Is(err, oncall.ErrEmptySelector):
		return badRequest(err.Error(), "set matchers, group or fingerprints")
	case errors.Is(err, oncall.ErrAmbiguousFingerprint):
		return badRequest(err.Error(), "select the alert with matchers")
	case err != nil:
		return err
	}
	ctx := c.Request().Context()
	author := cmp.Or(req.By, access.SignedIn(access.Actor(ctx)))
	created, err := a.svc.Acks.Add(ctx, access.Caller(ctx), author, req.Comment, alerts, time.Duration(req.TTL)*time.Second)
	switch {
	case errors.Is(err, ack.ErrInvalid) && len(alerts) == 0:
		return &apiError{http.StatusNotFound, errorBody{Error: err.Error(), Hint: a.noAlertHint(matchers)}}
	case errors.Is(err, ack.ErrInvalid):
		return badRequest(err.Error(), "")
	case err != nil:
		return err
	}
	// Add skips the alerts that do not belong to the caller's team.
	acked := slices.DeleteFunc(alerts, func(x *alert.Alert) bool { return !created.Alerts.Has(x.Hash) })
	return reply(c, http.StatusCreated, newAck(created, acked))
}

// noAlertHint returns the likely reason why there is no alert to acknowledge. If the matchers select
// no known alert, it is the explanation of `tocsin why`, which suggests similar names.
func (a *API) noAlertHint(matchers []*labels.Matcher) string {
	if len(matchers) > 0 {
		if hints := a.why.Ask(matchers).NoMatchHints; len(hints) > 0 {
			return strings.Join(hints, " ")
		}
	}
	return "resolved, silenced, inhibited and muted alerts cannot be acknowledged; `tocsin alert query -asi` lists all alerts"
}

func (a *API) endAck(c echo.Context) error {
	err := a.svc.Acks.End(c.Request().Context(), access.Caller(c.Request().Context()), c.Param("id"))
	if errors.Is(err, model.ErrNotFound) {
		return &apiError{
			http.StatusNotFound,
			errorBody{
				Error: "no such acknowledgement: " + c.Param("id"),
				Hint:  "it may have ended with its alerts; `tocsin ack list` lists the acknowledgements",
			},
		}
	}
	if err != nil {
		return err
	}
	return a.listAcks(c, a.svc.Acks.AlertsOf(c.Param("id")))
}

// newAck converts an acknowledgement and its firing alerts to their API form.
func newAck(k *model.Ack, firing []*alert.Alert) apitypes.Ack {
	out := apitypes.Ack{
		ID: k.ID, By: k.By, Comment: k.Comment, At: model.AtMillis(k.At), Until: model.AtMillis(k.Until),
		Firing: len(firing), Title: describe.Title(firing), Where: describe.Where(firing).String(), Alerts: []apitypes.AckedAlert{},
	}
	for _, x := range firing[:min(len(firing), maxAckedAlerts)] {
		out.Alerts = append(out.Alerts, apitypes.AckedAlert{Fingerprint: fmt.Sprintf("%016x", x.Fingerprint), Labels: x.Labels.Map()})
	}
	return out
}
