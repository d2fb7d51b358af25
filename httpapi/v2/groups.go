package v2

import (
	"net/http"
	"slices"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/httpapi/answer"
)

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
