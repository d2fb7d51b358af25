package admin

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/heartbeat"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// receiversAPI serves the receivers and their tests.
type receiversAPI struct {
	receivers Receivers
}

func registerReceivers(g *echo.Group, o *Options) {
	a := &receiversAPI{receivers: o.Receivers}
	g.GET("/receivers", a.getReceivers, noStore)
	g.POST("/receivers/:name/test", a.testReceiver, noStore)
}

// Receivers are those of the active configuration.
type Receivers interface {
	RunningConfig() dispatcher.RunningConfig
	// SendTest sends a test message, and has the audit say so. Errors: those of
	// dispatcher.Dispatcher.Try.
	SendTest(context.Context, model.Actor, dispatcher.TestRequest) ([]dispatcher.TestResult, error)
}

// listReceivers returns the receivers in the order in which routes use them, followed by those that
// only tocsin.yml uses.
func ReceiversOf(running dispatcher.RunningConfig) []apitypes.Receiver {
	out := []apitypes.Receiver{}
	if running.Routes == nil {
		return out
	}
	at := make(map[string]int)
	for r := range running.Routes.All() {
		i, known := at[r.Receiver]
		if !known {
			i = len(out)
			at[r.Receiver] = i
			out = append(out, apitypes.Receiver{Name: r.Receiver, Integrations: append([]string{}, running.Integrations[r.Receiver]...)})
		}
		out[i].Routes = append(out[i].Routes, r.Key)
	}
	for _, name := range slices.Sorted(maps.Keys(running.Integrations)) {
		if _, routed := at[name]; !routed {
			out = append(out, apitypes.Receiver{Name: name, Integrations: running.Integrations[name], Routes: []string{}})
		}
	}
	return out
}

func (a *receiversAPI) getReceivers(c echo.Context) error {
	respond.JSON(c.Response(), http.StatusOK, struct {
		Receivers []apitypes.Receiver `json:"receivers"`
	}{ReceiversOf(a.receivers.RunningConfig())})
	return nil
}

// testReceiver sends a test notification. Like silences, it requires only the operator role: it
// changes nothing, and on-call engineers need it.
func (a *receiversAPI) testReceiver(c echo.Context) error {
	var body apitypes.TestReceiverRequest
	if c.Request().ContentLength != 0 {
		if err := readBody(c, &body); err != nil {
			return err
		}
	}
	ctx, name := c.Request().Context(), c.Param("name")
	if c.Request().URL.RawPath != "" { // the router did not unescape the name
		if plain, err := url.PathUnescape(name); err == nil {
			name = plain
		}
	}
	if err := access.CheckReceiverTest(ctx, name); err != nil {
		return err
	}
	tried, err := a.receivers.SendTest(ctx, access.Actor(ctx), dispatcher.TestRequest{Receiver: name, By: access.Actor(ctx).Name, Resolved: body.Resolved})
	switch {
	case errors.Is(err, dispatcher.ErrNoReceiver):
		return &fault{http.StatusNotFound, faultBody{Error: dispatcher.ErrNoReceiver.Error(), Hint: "`tocsin receiver list` shows them"}}
	case errors.Is(err, dispatcher.ErrTestInProgress):
		return &fault{http.StatusConflict, faultBody{Error: dispatcher.ErrTestInProgress.Error()}}
	case err != nil:
		return err
	}
	out := struct {
		Results []apitypes.TestResult `json:"results"`
	}{[]apitypes.TestResult{}}
	for i := range tried {
		out.Results = append(out.Results, triedOf(&tried[i]))
	}
	respond.JSON(c.Response(), http.StatusOK, out)
	return nil
}

func triedOf(t *dispatcher.TestResult) apitypes.TestResult {
	out := apitypes.TestResult{
		Integration: t.Integration, OK: t.Result.Err == nil, Skipped: t.Result.Skipped, Status: t.Result.Status,
		TookMillis: t.Result.Took.Milliseconds(), Warning: t.Result.Warning,
	}
	if t.Result.Err != nil {
		out.Error = t.Result.Err.Error()
	}
	return out
}

// Heartbeats are those of the active configuration. Errors: those of heartbeat.Watcher.
type Heartbeats interface {
	List() model.Heartbeats
	// Beat records that a heartbeat was called from an address.
	Beat(name, from string) error
	// Forget stops watching the sources that have the labels, and has the audit say so.
	Forget(ctx context.Context, actor model.Actor, name string, labels map[string]string) ([]model.Heartbeat, error)
}

// heartbeatsAPI serves the routes below /heartbeats.
type heartbeatsAPI struct{ of Heartbeats }

func registerHeartbeats(g *echo.Group, o *Options) {
	h := heartbeatsAPI{o.Heartbeats}
	g.GET("/heartbeats", h.list, noStore)
	g.POST("/heartbeats/:name", h.beat, noStore)
	g.POST("/heartbeats/:name/forget", h.forget, noStore)
}

func (h heartbeatsAPI) list(c echo.Context) error {
	all := h.of.List()
	respond.JSON(c.Response(), http.StatusOK, model.Heartbeats{
		Heartbeats: append([]model.Heartbeat{}, all.Heartbeats...), Pings: append([]model.Ping{}, all.Pings...),
	})
	return nil
}

func (h heartbeatsAPI) beat(c echo.Context) error {
	if err := h.of.Beat(c.Param("name"), c.RealIP()); err != nil {
		return heartbeatFault(err)
	}
	return c.NoContent(http.StatusNoContent)
}

func (h heartbeatsAPI) forget(c echo.Context) error {
	var body apitypes.ForgetHeartbeatRequest
	if err := readBody(c, &body); err != nil {
		return err
	}
	gone, err := h.of.Forget(c.Request().Context(), access.Actor(c.Request().Context()), c.Param("name"), body.Labels)
	if err != nil {
		return heartbeatFault(err)
	}
	respond.JSON(c.Response(), http.StatusOK, gone)
	return nil
}

func heartbeatFault(err error) error {
	if errors.Is(err, heartbeat.ErrUnknown) {
		return &fault{http.StatusNotFound, faultBody{Error: err.Error()}}
	}
	return badRequest(err.Error(), "")
}
