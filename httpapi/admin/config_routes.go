package admin

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/labstack/echo/v4"
	amlabels "github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/plan"
	"tocsin/dispatcher/service/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// NewRoute converts r and its children to their API form.
func NewRoute(r *route.Route) apitypes.Route {
	out := apitypes.Route{
		ID: r.ID, Receiver: r.Receiver, Continue: r.Continue, GroupBy: r.GroupBy,
		GroupWait: r.GroupWait.String(), GroupInterval: r.GroupInterval.String(), RepeatInterval: r.RepeatInterval.String(),
	}
	if r.GroupByAll {
		out.GroupBy = []string{"..."}
	}
	for _, m := range r.Matchers {
		out.Matchers = append(out.Matchers, m.String())
	}
	for _, child := range r.Routes {
		out.Routes = append(out.Routes, NewRoute(child))
	}
	return out
}

func (a *API) getRoutes(c echo.Context) error {
	v, tree, err := a.routingTree(c)
	if err != nil {
		return err
	}
	return reply(c, http.StatusOK, struct {
		Rev   uint64         `json:"rev"`
		Route apitypes.Route `json:"route"`
	}{v.Rev, NewRoute(tree.Root())})
}

// MatchRoutes returns the routes that an alert with the given labels matches. The tree and the
// policies must be those of v. Unless at is zero, the routes that time intervals mute at that time
// are marked, and left out of the receivers.
func MatchRoutes(
	v *model.ConfigVersion, tree *route.Tree, policies map[string]config.Policy, labels alert.Labels, at time.Time,
) (out apitypes.RouteTestResult, err error) {
	var loaded *config.Config
	if !at.IsZero() {
		if loaded, err = config.Load(v, config.Options{Elsewhere: true}); err != nil {
			return out, err
		}
	}
	out.Receivers = []string{}
	for _, r := range tree.Match(labels) {
		var muted string
		if loaded != nil {
			muted = plan.IntervalMuteReason(loaded, r, at)
		}
		out.Routes = append(out.Routes, apitypes.MatchedRoute{
			ID: r.ID, Receiver: r.Receiver, GroupKey: r.GroupKey(r.GroupLabels(labels)),
			GroupWait: r.GroupWait.String(), RepeatInterval: r.RepeatInterval.String(), RepeatPeriod: due.RepeatPeriod(r).String(),
			MutedIn: r.MuteTimeIntervals, ActiveIn: r.ActiveTimeIntervals, Policy: why.DescribePolicy(policies, r.Receiver), Muted: muted,
		})
		if muted == "" {
			out.Receivers = append(out.Receivers, r.Receiver)
		}
	}
	return out, nil
}

// maxLabels limits the labels in a route test.
const maxLabels = 128

// testRoutes responds with the routes and receivers that the given labels match.
func (a *API) testRoutes(c echo.Context) error {
	labels, err := labelParams(c.QueryParams()["label"])
	if err != nil {
		return err
	}
	at, err := timeParam(c, "at")
	if err != nil {
		return err
	}
	v, tree, err := a.routingTree(c)
	if err != nil {
		return err
	}
	var running dispatcher.RunningConfig
	if active := a.svc.Versions.Active(); active != nil && active.Rev == v.Rev {
		running = a.svc.Receivers.RunningConfig()
	} else if running.Policies, err = config.Policies(v); err != nil {
		return err
	}
	out, err := MatchRoutes(v, tree, running.Policies, labels, model.AtMillis(at).Time)
	if err != nil {
		return err
	}
	out.Rev = v.Rev
	for i := range out.Routes {
		out.Routes[i].Integrations = running.PublicNames(out.Routes[i].Receiver)
		out.Routes[i].OnCall = running.OnCall[out.Routes[i].Receiver]
	}
	return reply(c, http.StatusOK, out)
}

func labelParams(texts []string) (alert.Labels, error) {
	if len(texts) > maxLabels {
		return alert.Labels{}, badRequest(fmt.Sprintf("at most %d labels are allowed", maxLabels), "")
	}
	var ms []*amlabels.Matcher
	for _, text := range texts {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return alert.Labels{}, badRequest(fmt.Sprintf("label %q is not name=value", text), "pass label=NAME=VALUE once for each label")
		}
		ms = append(ms, &amlabels.Matcher{Name: name, Value: value})
	}
	set, err := match.LabelSet(ms)
	if err != nil {
		return alert.Labels{}, badRequest(err.Error(), "")
	}
	return alert.NewLabels(set), nil
}

// routingTree returns a configuration version and its routing tree. The query
// parameter "rev" selects the version.
func (a *API) routingTree(c echo.Context) (*model.ConfigVersion, *route.Tree, error) {
	v, err := a.versionParam(c, "rev")
	if err != nil {
		return nil, nil, err
	}
	tree, err := config.Routes(v)
	return v, tree, err
}
