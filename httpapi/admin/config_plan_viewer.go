package admin

import (
	"context"
	"errors"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/rollout"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

// mayPlanFully reports whether the caller is an operator of the cluster, or of the team, which may be "".
func mayPlanFully(ctx context.Context, team string) bool {
	operators := access.Policy{Role: access.Operator, OpenToTeams: true}
	caller, err := access.CallerAt(ctx, operators)
	return err == nil && access.MayCall(ctx, operators) && caller.Scope.Includes(team)
}

// planForViewer responds with a plan that tells nothing about the nodes' files, and whose diff doesn't say
// which secrets differ. Anyone who can open a pull request may choose the proposal. Its effects still
// depend on the secrets that select a recipient, because they would be wrong otherwise.
func (a *API) planForViewer(c echo.Context, p *apitypes.ConfigProposal, active, v *model.ConfigVersion) error {
	// The two main files are masked together, so a guess in one would be tested against the secrets of
	// the other. And the warnings can quote the templates that come with the cluster's main file.
	if usesClusterFile := p.YAML == "" || p.Tocsin == nil && len(v.Tocsin) > 0; p.FromRev != 0 || p.Team == "" && usesClusterFile {
		return &apiError{http.StatusForbidden, errorBody{
			Error: "permission denied: this plan requires the operator role",
			Hint:  "with the viewer role, plan a directory, the main file together with tocsin.yml, or a team's file",
		}}
	}
	ctx, out := c.Request().Context(), newPlan(active)
	effects, err := a.svc.Planner.PlanWithKnownFiles(ctx, v)
	if errors.As(err, &out.Problems) {
		return reply(c, http.StatusOK, out)
	} else if err != nil {
		return err
	}
	diff, err := config.Compare(config.WithoutTemplateText(active), config.WithoutTemplateText(v))
	if err != nil {
		return err
	}
	fillPlan(&out, &effects)
	out.Text, out.FileWarnings = diff.Text, proposalWarnings(p, v)
	out.Changes = active == nil || active.Sum() != v.Sum() // viewers see the hash of every version anyway
	out.Warnings = append(out.Warnings, "With the viewer role, the diff omits changed secrets, and the nodes' files are not checked")
	if invalid, ok := errors.AsType[*config.InvalidError](rollout.CheckAccess(ctx, active, v, model.SourceEdit)); ok {
		out.Problems = invalid.Problems
	}
	return reply(c, http.StatusOK, out)
}
