package v2

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/httpapi/answer"
	"tocsin/httpapi/intake"
)

// states are the parameters that hide alerts by their state.
type states struct{ active, silenced, inhibited bool }

func statesOf(q url.Values) states {
	return states{flag(q, "active"), flag(q, "silenced"), flag(q, "inhibited")}
}

func (s states) show(st *dispatcher.AlertStatus) bool {
	return (s.active || st.State != dispatcher.StateActive) &&
		(s.silenced || len(st.SilencedBy) == 0) &&
		(s.inhibited || len(st.InhibitedBy) == 0)
}

func (a *API) getAlerts(c echo.Context) error {
	q := c.QueryParams()
	filter, err := filterOf(q)
	if err != nil {
		return err
	}
	receivers, err := receiverFilterOf(q, a.config())
	if err != nil {
		return err
	}
	show := statesOf(q)
	b := newBuffer(c.Response())
	b.b = append(b.b, '[')
	first := true
	ctx, now := c.Request().Context(), a.opts.Now()
	for _, found := range alert.Prefetched(a.matching(ctx, filter), func(f found) *alert.Alert { return f.alert }) {
		if ctx.Err() != nil {
			break
		}
		names := a.opts.Dispatcher.Receivers(found.alert)
		if !receivers.any(names) {
			continue
		}
		st := a.opts.Dispatcher.Status(found.alert, now)
		if !show.show(&st) {
			continue
		}
		if !first {
			b.b = append(b.b, ',')
		}
		first = false
		b.alert(found.alert, &st, names)
		if !b.spill() {
			break
		}
	}
	b.b = append(b.b, ']')
	a.gone(c, b.finish())
	return nil
}

// found is an alert that the cheap questions let through, beside what it is
// sorted by.
type found struct {
	fingerprint uint64
	alert       *alert.Alert
}

// matching is the alerts that are not over and have the labels, by fingerprint. It
// ends early if the reader leaves.
func (a *API) matching(ctx context.Context, filter alert.Filter) []found {
	now := a.opts.Now().Add(-1) // at its very end an alert is shown
	records := slices.Collect(a.opts.Alerts.Candidates(filter))
	if !filter.Empty() {
		passed := records[:0]
		for _, r := range alert.Prefetched(records, (*alert.Record).Load) {
			if ctx.Err() != nil {
				return nil
			}
			if filter.Match(r.Load().Labels) {
				passed = append(passed, r)
			}
		}
		records = passed
	}
	out := make([]found, 0, len(records))
	for _, r := range records {
		if al := r.Load(); !al.Resolved(now) {
			out = append(out, found{al.Fingerprint, al})
		}
	}
	slices.SortFunc(out, func(x, y found) int {
		if c := cmp.Compare(x.fingerprint, y.fingerprint); c != 0 {
			return c
		}
		return alert.Compare(x.alert, y.alert)
	})
	return out
}

// gone says in the log that a reader left before the end of an answer.
func (a *API) gone(c echo.Context, err error) {
	if err != nil {
		a.opts.Logger.Debug("A reader left before the end of the answer", "path", c.Request().URL.Path, "err", err)
	}
}

func (a *API) postAlerts(c echo.Context) error {
	batch, err := a.opts.Intake.Take(c.Request(), "v2")
	if err != nil {
		return a.bodyRefused(c, err)
	}
	if complaint := intake.Complaint(&batch); complaint != "" {
		return refusef(http.StatusBadRequest, "%s", complaint)
	}
	return c.NoContent(http.StatusOK)
}

// bodyRefused says why a body of alerts was not taken at all.
func (a *API) bodyRefused(c echo.Context, err error) error {
	if status, text, ok := answer.BodyFault(err); ok {
		return faultf(status, "%s", text)
	}
	var be *alert.BodyError
	if errors.As(err, &be) {
		return &fault{Code: int(be.Code), Message: be.Error()}
	}
	// The sender broke off.
	a.opts.Logger.Debug("A body did not arrive", "path", c.Request().URL.Path, "err", err)
	return faultf(http.StatusBadRequest, "the request's body could not be read to its end")
}

func (a *API) getGroups(c echo.Context) error {
	q := c.QueryParams()
	filter, err := filterOf(q)
	if err != nil {
		return err
	}
	receivers, err := receiverFilterOf(q, a.config())
	if err != nil {
		return err
	}
	show := statesOf(q)
	ctx := c.Request().Context() // once the reader has left, nothing passes
	groups := a.opts.Dispatcher.Groups(dispatcher.GroupFilter{
		Receiver: func(name string) bool { return ctx.Err() == nil && receivers.passes(name) },
		Alert: func(al *alert.Alert, st dispatcher.AlertStatus) bool {
			return ctx.Err() == nil && filter.Match(al.Labels) && show.show(&st)
		},
	})
	if !flag(q, "muted") {
		groups = slices.DeleteFunc(groups, func(g dispatcher.GroupView) bool { return len(g.MutedBy) > 0 })
	}
	a.writeGroups(c, groups)
	return nil
}

func (a *API) writeGroups(c echo.Context, groups []dispatcher.GroupView) {
	b := newBuffer(c.Response())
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

// group appends one group, and reports whether it makes sense to go on.
func (b *buffer) group(g *dispatcher.GroupView) bool {
	b.raw(`{"alerts":[`)
	for i := range alert.Prefetched(g.Alerts, func(a dispatcher.GroupedAlert) *alert.Alert { return a.Alert }) {
		if i > 0 {
			b.b = append(b.b, ',')
		}
		al := &g.Alerts[i]
		b.alert(al.Alert, &al.Status, al.Receivers)
		if !b.spill() {
			return false
		}
	}
	b.raw(`],"labels":`)
	b.b = g.Labels.AppendJSON(b.b)
	b.raw(`,"receiver":`)
	b.receiver(g.Receiver)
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
	wanted := alert.NewFilter(ms)
	out := []receiver{}
	for _, r := range a.config().Receivers {
		if wanted.MatchMap(r.Labels) {
			out = append(out, receiver{Labels: r.Labels, Name: r.Name})
		}
	}
	answer.JSON(c.Response(), http.StatusOK, out)
	return nil
}

// receiver is an intake.Receiver with its fields in the API's order.
type receiver struct {
	Labels map[string]string `json:"labels,omitempty"`
	Name   string            `json:"name"`
}
