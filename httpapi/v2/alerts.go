package v2

import (
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/httpapi/intake"
	"tocsin/httpapi/respond"
)

// listFilter holds the query parameters of a listing of alerts or groups.
type selection struct {
	filter    alert.Filter
	receivers *receiverFilter
	// If one of these is false, alerts in that state are left out.
	active, silenced, inhibited bool
}

func (a *API) selectionOf(q url.Values) (selection, error) {
	filter, err := filterOf(q)
	if err != nil {
		return selection{}, err
	}
	receivers, err := receiverFilterOf(q, a.config())
	return selection{filter, receivers, flag(q, "active"), flag(q, "silenced"), flag(q, "inhibited")}, err
}

func (s *selection) shows(st *dispatcher.AlertStatus) bool {
	return (s.active || st.State != dispatcher.StateActive) &&
		(s.silenced || len(st.SilencedBy) == 0) &&
		(s.inhibited || len(st.InhibitedBy) == 0)
}

func (a *API) getAlerts(c echo.Context) error {
	s, err := a.selectionOf(c.QueryParams())
	if err != nil {
		return err
	}
	b := newBuffer(c.Response())
	defer b.release()
	b.b = append(b.b, '[')
	first := true
	ctx, now := c.Request().Context(), a.opts.Now()
	describe, justBefore := a.opts.Dispatcher.Describer(now), now.Add(-1) // an alert is still listed at the instant it ends
	for r := range a.opts.Alerts.Candidates(s.filter) {
		if ctx.Err() != nil {
			break
		}
		if al := r.Load(); al.Resolved(justBefore) || !s.filter.Match(al.Labels) {
			continue
		}
		al := describe(r)
		if !s.receivers.any(al.Receivers) || !s.shows(al.Status) {
			continue
		}
		if !first {
			b.b = append(b.b, ',')
		}
		first = false
		b.alert(&al)
		if !b.spill() {
			break
		}
	}
	b.b = append(b.b, ']')
	a.gone(c, b.finish())
	return nil
}

// logDisconnect logs the error, if any, of writing to a client that has disconnected.
func (a *API) gone(c echo.Context, err error) {
	if err != nil {
		a.opts.Logger.Debug("Client disconnected during response", "path", c.Request().URL.Path, "err", err)
	}
}

func (a *API) postAlerts(c echo.Context) error {
	c.Response().Header().Set("Cache-Control", "no-store")
	if err := jsonBody(c.Request()); err != nil {
		a.opts.Intake.Refused(c.Request(), err)
		return err
	}
	batch, err := a.opts.Intake.Take(c.Request(), "v2")
	if err != nil {
		return a.bodyRefused(c, err)
	}
	if len(batch.Invalid) == 0 {
		return c.NoContent(http.StatusOK)
	}
	// Respond with Alertmanager's error, although the valid alerts were accepted.
	if schema, ok := errors.AsType[*alert.BodyError](batch.Err()); ok {
		return &fault{Code: int(schema.Code), Message: intake.Complaint(&batch)}
	}
	return refusef(http.StatusBadRequest, "%s", intake.Complaint(&batch))
}

// alertsBodyError returns the response for a body from which no alert was accepted.
func (a *API) bodyRefused(c echo.Context, err error) error {
	if status, text, ok := respond.BodyError(err); ok {
		return faultf(status, "%s", text)
	}
	var be *alert.BodyError
	if errors.As(err, &be) {
		return &fault{Code: int(be.Code), Message: be.Error()}
	}
	// The client disconnected.
	a.opts.Logger.Debug("Failed to read request body", "path", c.Request().URL.Path, "err", err)
	return faultf(http.StatusBadRequest, "the request's body could not be read to its end")
}

func (a *API) getGroups(c echo.Context) error {
	s, err := a.selectionOf(c.QueryParams())
	if err != nil {
		return err
	}
	ctx := c.Request().Context() // once the client has disconnected, nothing matches
	groups := a.opts.Dispatcher.Groups(dispatcher.GroupFilter{
		Receiver: func(name string) bool { return ctx.Err() == nil && s.receivers.passes(name) },
		Alert: func(al *alert.Alert, st dispatcher.AlertStatus) bool {
			return ctx.Err() == nil && s.filter.Match(al.Labels) && s.shows(&st)
		},
	})
	if !flag(c.QueryParams(), "muted") {
		groups = slices.DeleteFunc(groups, func(g dispatcher.GroupView) bool { return len(g.MutedBy) > 0 })
	}
	a.writeGroups(c, groups)
	return nil
}

func (a *API) writeGroups(c echo.Context, groups []dispatcher.GroupView) {
	b := newBuffer(c.Response())
	defer b.release()
	b.b = append(b.b, '[')
	for i := range groups {
		if i > 0 {
			b.b = append(b.b, ',')
		}
		if !b.group(&groups[i]) {
			break
		}
	}
	b.b = append(b.b, ']')
	a.gone(c, b.finish())
}

// appendGroup appends one group, and reports whether the client is still reading.
func (b *buffer) group(g *dispatcher.GroupView) bool {
	b.raw(`{"alerts":[`)
	for i := range alert.Prefetched(g.Alerts, func(a dispatcher.GroupedAlert) *alert.Alert { return a.Alert }) {
		if i > 0 {
			b.b = append(b.b, ',')
		}
		b.alert(&g.Alerts[i])
		if !b.spill() {
			return false
		}
	}
	b.raw(`],"labels":`)
	b.b = g.Labels.AppendJSON(b.b)
	b.raw(`,"receiver":`)
	b.b = appendReceiver(b.b, g.Receiver)
	b.raw(`,"routeLabels":`)
	b.b = alert.NewLabels(g.RouteLabels).AppendJSON(b.b)
	b.b = append(b.b, '}')
	return b.spill()
}

func (a *API) getReceivers(c echo.Context) error {
	ms, err := receiverMatchersOf(c.QueryParams())
	if err != nil {
		return err
	}
	wanted := match.NewFilter(ms)
	out := []receiver{}
	for _, r := range a.config().Receivers {
		if wanted.MatchMap(r.Labels) {
			out = append(out, receiver{Labels: r.Labels, Name: r.Name})
		}
	}
	respond.JSON(c.Response(), http.StatusOK, out)
	return nil
}

// receiver has the fields of a receiver in Alertmanager's order.
type receiver struct {
	Labels map[string]string `json:"labels,omitempty"`
	Name   string            `json:"name"`
}
