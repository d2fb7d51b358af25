package admin

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

// listReceivers returns the receivers in the order of their first use in the routing tree. The
// receivers that only tocsin.yml uses come last.
func listReceivers(running dispatcher.RunningConfig) []apitypes.Receiver {
	out := []apitypes.Receiver{}
	if running.Routes == nil {
		return out
	}
	index := make(map[string]int)
	for r := range running.Routes.All() {
		i, known := index[r.Receiver]
		if !known {
			i = len(out)
			index[r.Receiver] = i
			out = append(out, apitypes.Receiver{Name: r.Receiver, Integrations: running.PublicNames(r.Receiver)})
		}
		out[i].Routes = append(out[i].Routes, r.Key)
	}
	named := slices.AppendSeq(slices.Collect(maps.Keys(running.Integrations)), maps.Keys(running.OnCall))
	slices.Sort(named)
	for _, name := range slices.Compact(named) {
		if _, routed := index[name]; !routed {
			out = append(out, apitypes.Receiver{Name: name, Integrations: running.PublicNames(name), Routes: []string{}})
		}
	}
	for i := range out {
		out[i].OnCall = running.OnCall[out[i].Name]
	}
	return out
}

func (a *API) getReceivers(c echo.Context) error {
	return reply(c, http.StatusOK, struct {
		Receivers []apitypes.Receiver `json:"receivers"`
	}{listReceivers(a.svc.Receivers.RunningConfig())})
}

// testReceiver sends a test notification. The operator role is enough, because a test changes
// nothing and on-call engineers need to run it.
func (a *API) testReceiver(c echo.Context) error {
	var body apitypes.TestReceiverRequest
	if c.Request().ContentLength != 0 {
		if err := readBody(c, &body); err != nil {
			return err
		}
	}
	ctx, name := c.Request().Context(), c.Param("name")
	if c.Request().URL.RawPath != "" { // the router did not unescape the name
		if unescaped, err := url.PathUnescape(name); err == nil {
			name = unescaped
		}
	}
	if err := access.CheckReceiverTest(ctx, name); err != nil {
		return err
	}
	test := dispatcher.TestRequest{
		Receiver: name, By: access.DisplayName(access.Actor(ctx)), Labels: body.Labels, Resolved: body.Resolved, DryRun: body.DryRun,
	}
	if err := checkTestLabels(test); err != nil {
		return err
	}
	results, err := a.svc.Receivers.SendTest(ctx, access.Actor(ctx), test)
	switch {
	case errors.Is(err, dispatcher.ErrNoReceiver):
		return &apiError{http.StatusNotFound, errorBody{Error: dispatcher.ErrNoReceiver.Error(), Hint: "`tocsin receiver list` shows them"}}
	case errors.Is(err, dispatcher.ErrTestInProgress):
		return &apiError{http.StatusConflict, errorBody{Error: dispatcher.ErrTestInProgress.Error()}}
	case err != nil:
		return err
	}
	out := struct {
		Results []apitypes.TestResult `json:"results"`
	}{[]apitypes.TestResult{}}
	tested := make(map[string][]string) // by member; the running configuration lacks an unused receiver
	for i := range results {
		t := &results[i]
		tested[t.Member] = append(tested[t.Member], t.Integration)
		out.Results = append(out.Results, newTestResult(t, notify.PublicName(tested[t.Member], t.Integration)))
	}
	return reply(c, http.StatusOK, out)
}

// checkTestLabels rejects the labels that the test alert would not get as they are given.
func checkTestLabels(t dispatcher.TestRequest) error {
	if len(t.Labels) > maxLabels {
		return badRequest(fmt.Sprintf("at most %d labels are allowed", maxLabels), "")
	}
	actual := t.AlertLabels().Map()
	for _, name := range slices.Sorted(maps.Keys(t.Labels)) {
		switch value := t.Labels[name]; {
		case name == "" || value == "":
			return badRequest(fmt.Sprintf("label %q needs a name and a value", name+"="+value), "")
		case actual[name] != value:
			return badRequest(fmt.Sprintf("the label %s of a test alert is always %s", name, actual[name]), "remove that label")
		}
	}
	return nil
}

func newTestResult(t *dispatcher.TestResult, name string) apitypes.TestResult {
	out := apitypes.TestResult{
		Integration: name, OK: t.Result.Err == nil, Skipped: t.Result.Skipped, Status: t.Result.Status,
		TookMillis: t.Result.Took.Milliseconds(),
		Warning:    strings.Trim(t.Result.Warning+"; "+t.Result.Note, "; "),
		Member:     t.Member,
		Requests:   t.Result.Requests,
	}
	if t.Result.Err != nil {
		out.Error = t.Result.Err.Error()
	}
	return out
}
