package admin

import (
	"context"
	"errors"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/plan"
	"tocsin/dispatcher/service/rollout"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

// planConfig responds with the effects of a proposal, without applying it.
func (a *API) planConfig(c echo.Context) error {
	var p apitypes.ConfigProposal
	if err := a.readProposal(c, &p); err != nil {
		return err
	}
	preview, err := planPreviewRequest(c, p.Team)
	if err != nil {
		return err
	}
	ctx, active := c.Request().Context(), a.svc.Versions.Active()
	v, err := a.buildProposal(&p, active)
	if err != nil {
		return err
	}
	if !mayPlanFully(ctx, p.Team) {
		return a.planForViewer(c, &p, active, v)
	}
	out := newPlan(active)
	out.Problems = a.svc.Versions.Check(ctx, v, sourceOf(&p))
	if len(out.Problems) > 0 {
		return reply(c, http.StatusOK, out)
	}
	for _, o := range a.svc.Planner.Objections(ctx, v) {
		out.Objections = append(out.Objections, apitypes.NodeProblems{Node: o.Node, Problems: o.Problems})
	}
	if err := a.predictChange(ctx, &out, active, v); err != nil {
		return err
	}
	if preview != nil {
		if preview.Proposed, err = a.svc.Planner.Load(v); err != nil {
			return err
		}
		out.Messages = a.svc.Preview(ctx, *preview)
	}
	out.Hash, out.FileWarnings = v.Hash(), proposalWarnings(&p, v)
	// A rollback has a flag for changing the access block, so only an edit can have this problem.
	if p.FromRev == 0 {
		if invalid, ok := errors.AsType[*config.InvalidError](rollout.CheckAccess(c.Request().Context(), active, v, model.SourceEdit)); ok {
			out.Problems = invalid.Problems
		}
	}
	return reply(c, http.StatusOK, out)
}

func newPlan(active *model.ConfigVersion) apitypes.ConfigPlan {
	return apitypes.ConfigPlan{
		BaseRev:        model.RevOf(active),
		Moves:          []apitypes.RoutingChange{},
		Notifications:  []apitypes.PlannedNotification{},
		MissedResolved: []apitypes.MissedResolved{},
	}
}

// predictChange adds to out the diff and the effects of replacing the active version with v, which must be valid.
func (a *API) predictChange(ctx context.Context, out *apitypes.ConfigPlan, active, v *model.ConfigVersion) error {
	// This goes first, because it frees the compiled version before the files are parsed again.
	effects, err := a.svc.Planner.Plan(ctx, v)
	if err != nil {
		return err
	}
	fillPlan(out, &effects)
	out.ConfigDiff, err = config.Compare(access.VisibleVersion(ctx, active), access.VisibleVersion(ctx, v))
	out.Changes = !out.Empty()
	return err
}

func fillPlan(out *apitypes.ConfigPlan, p *plan.Plan) {
	out.Alerts, out.Warnings = p.Alerts, p.Warnings
	out.Receivers = apitypes.ReceiverChanges{Added: p.Added, Removed: p.Removed, Changed: p.Changed}
	out.Moves = routingChanges(truncate(p.Moves, &out.Truncated))
	if past := p.Past; past != nil {
		out.Past = &apitypes.PastRouting{
			Alerts: past.Alerts,
			Since:  past.Since.UTC(),
			Moves:  routingChanges(truncate(past.Moves, &out.Truncated)),
		}
	}
	for i := range truncate(p.Notifications, &out.Truncated) {
		t := &p.Notifications[i]
		out.Notifications = append(out.Notifications, apitypes.PlannedNotification{
			DeliveryKey: newDeliveryKey(t.Key, t.PublicName),
			Reason:      t.Reason.String(),
			Firing:      t.Firing,
			Example:     t.Example.Map(),
		})
	}
	for i := range truncate(p.MissedResolved, &out.Truncated) {
		o := &p.MissedResolved[i]
		out.MissedResolved = append(out.MissedResolved, apitypes.MissedResolved{
			DeliveryKey: newDeliveryKey(o.Key, o.PublicName),
			Alerts:      o.Alerts,
			Example:     o.Example.Map(),
		})
	}
}

func routingChanges(moves []plan.Move) []apitypes.RoutingChange {
	out := make([]apitypes.RoutingChange, len(moves))
	for i, m := range moves {
		out[i] = apitypes.RoutingChange{Alerts: m.Alerts, Example: m.Example.Map(), From: destinations(m.From), To: destinations(m.To)}
	}
	return out
}

func destinations(places []plan.Place) []apitypes.Destination {
	out := make([]apitypes.Destination, len(places))
	for i, p := range places {
		out[i] = apitypes.Destination(p)
	}
	return out
}

// truncate returns the first MaxLimit elements of the slice, and sets *truncated if it had more.
func truncate[T any](all []T, truncated *bool) []T {
	if len(all) <= apitypes.MaxLimit {
		return all
	}
	*truncated = true
	return all[:apitypes.MaxLimit]
}
