package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/rollout"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

// maxCommentBytes limits the author and the comment of a version.
const maxCommentBytes = 4 << 10

var errNoTeam = badRequest("tocsin.yml has no such team", "add it under teams and apply that file first: `tocsin help teams`")

// readProposal decodes the request body. A team's token may propose only that team's file.
func (a *API) readProposal(c echo.Context, p *apitypes.ConfigProposal) error {
	if err := readBody(c, p); err != nil {
		return err
	}
	if scope := access.ScopeOf(c.Request().Context()); !scope.Includes(p.Team) {
		return access.TeamError(scope, "it changes only the team's file, with --team "+scope.Names())
	}
	if p.Team != "" && a.svc.Teams()[p.Team] == nil {
		return errNoTeam
	}
	return nil
}

func (a *API) checkConfig(c echo.Context) error {
	var p apitypes.ConfigProposal
	if err := a.readProposal(c, &p); err != nil {
		return err
	}
	v, err := a.buildProposal(&p, a.svc.Versions.Active())
	if err != nil {
		return err
	}
	out := struct {
		Problems config.Problems `json:"problems"`
	}{a.svc.Versions.Check(c.Request().Context(), v, sourceOf(&p))}
	if out.Problems == nil {
		out.Problems = config.Problems{}
	}
	return reply(c, http.StatusOK, out)
}

func (a *API) applyConfig(c echo.Context) error {
	var p apitypes.ConfigProposal
	if err := a.readProposal(c, &p); err != nil {
		return err
	}
	base, err := baseRev(&p, c.Request().Header.Get("If-Match"))
	if err != nil {
		return err
	}
	change, err := parseChange(&p)
	if err != nil {
		return err
	}
	change.BaseRev = base
	ctx := c.Request().Context()
	v, changed, err := rollout.Submit(ctx, a.svc.Versions, access.Actor(ctx), change)
	if base != 0 && errors.Is(err, model.ErrConflict) {
		return a.conflictError(base, p.Team)
	}
	if err != nil {
		return err
	}
	out := a.versionSummary(v)
	out.Active = true
	out.Unchanged = !changed
	out.FileWarnings = proposalWarnings(&p, v)
	if changed {
		a.logger.Info("Applied configuration", "rev", v.Rev, "author", v.Author, "from", c.RealIP())
		previous, _, err := a.svc.Versions.Version(v.Rev - 1)
		if err != nil {
			a.logger.Warn("Failed to read the previous configuration version", "err", err)
		}
		out.ConfigEffects, out.Changed = a.changeEffects(ctx, previous, v), a.changedFiles(previous, v)
	}
	return reply(c, http.StatusOK, out)
}

// changeEffects describes the change from one version, which may be nil, to another. It only logs
// errors, because the change has been made.
func (a *API) changeEffects(ctx context.Context, from, to *model.ConfigVersion) apitypes.ConfigEffects {
	if from == nil {
		return apitypes.ConfigEffects{}
	}
	removed, removedErr := config.Removed(from, to)
	warnings, accessErr := a.svc.Access.DescribeFileChange(ctx, from.Tocsin, to.Tocsin)
	if err := errors.Join(removedErr, accessErr); err != nil {
		a.logger.Warn("Failed to describe a configuration change", "rev", to.Rev, "err", err)
	}
	return apitypes.ConfigEffects{Removed: removed, AccessWarnings: warnings}
}

// proposalWarnings returns the warnings for the main files of v, and for the teams' files in p. For a
// team's proposal it returns only those for the proposed file, because a team cannot change the others.
func proposalWarnings(p *apitypes.ConfigProposal, v *model.ConfigVersion) config.Problems {
	return slices.DeleteFunc(config.Warnings(config.MainFile, v), func(w config.Problem) bool {
		if p.Team != "" {
			return w.File != config.TeamFile(p.Team)
		}
		return p.Teams == nil && slices.ContainsFunc(v.Teams, func(f model.ConfigFile) bool { return w.File == config.TeamFile(f.Name) })
	})
}

// maxConflictVersions limits the versions listed in a conflict response.
const maxConflictVersions = 20

// conflictError returns the error for a change based on an outdated version. The error lists the
// versions that were applied after the base version. team is set if the change is to that team's file.
func (a *API) conflictError(base uint64, team string) error {
	versions, err := a.svc.Versions.History(maxConflictVersions)
	if err != nil {
		return err
	}
	active := model.RevOf(a.svc.Versions.Active())
	apiErr := &apiError{http.StatusConflict, errorBody{
		Error: fmt.Sprintf("version %d is active, not %d", active, base),
		Hint:  fmt.Sprintf("review the changes with `tocsin config diff %d %d`, then base the change on version %d", base, active, active),
	}}
	if team != "" {
		apiErr.body.Error += fmt.Sprintf(", and the file of team %s has changed since, or version %d is not in the history", team, base)
	}
	for _, v := range versions {
		if v.Rev <= base {
			break
		}
		meta := a.versionSummary(v)
		apiErr.body.Since = append(apiErr.body.Since, meta)
		apiErr.body.Error += fmt.Sprintf("; version %d is by %s at %s", v.Rev, cmp.Or(v.Author, "somebody"), meta.At)
		if v.Comment != "" {
			apiErr.body.Error += fmt.Sprintf(" (%s)", strings.Join(strings.Fields(v.Comment), " "))
		}
	}
	return apiErr
}

// buildProposal returns the version that results from applying p to the active version, which may
// be nil.
func (a *API) buildProposal(p *apitypes.ConfigProposal, active *model.ConfigVersion) (*model.ConfigVersion, error) {
	change, err := parseChange(p)
	if err != nil {
		return nil, err
	}
	return change.Build(a.svc.Versions, active)
}

// parseChange validates p and converts it to a change.
func parseChange(p *apitypes.ConfigProposal) (rollout.Change, error) {
	if err := validateProposal(p); err != nil {
		return rollout.Change{}, err
	}
	return rollout.Change{
		Files:        proposalFiles(p),
		Whole:        p.Teams != nil,
		FromRev:      p.FromRev,
		ChangeAccess: p.ChangeAccess,
		Team:         p.Team,
		Author:       p.Author,
		Comment:      p.Comment,
	}, nil
}

// sourceOf returns the source of the version that p proposes.
func sourceOf(p *apitypes.ConfigProposal) model.ConfigSource {
	return rollout.Change{FromRev: p.FromRev, ChangeAccess: p.ChangeAccess}.Source()
}

// proposalFiles returns a version with the files that p sets. The other files are nil.
func proposalFiles(p *apitypes.ConfigProposal) *model.ConfigVersion {
	if p.Team != "" {
		return &model.ConfigVersion{Teams: []model.ConfigFile{{Name: p.Team, Text: []byte(p.YAML)}}}
	}
	v := new(model.ConfigVersion)
	if p.YAML != "" {
		v.YAML = []byte(p.YAML)
	}
	if p.Tocsin != nil {
		v.Tocsin = []byte(*p.Tocsin)
	}
	for _, t := range p.Templates {
		v.Templates = append(v.Templates, model.ConfigFile{Name: t.Name, Text: []byte(t.Text)})
	}
	for _, t := range p.Teams {
		v.Teams = append(v.Teams, model.ConfigFile{Name: t.Name, Text: []byte(t.Text)})
	}
	slices.SortFunc(v.Templates, func(x, y model.ConfigFile) int { return strings.Compare(x.Name, y.Name) })
	return v
}

func validateProposal(p *apitypes.ConfigProposal) error {
	switch {
	case p.FromRev != 0 && (p.YAML != "" || len(p.Templates) > 0 || p.Tocsin != nil):
		return badRequest("from_rev excludes yaml, templates and tocsin", "set one or the other")
	case p.Team != "" && (len(p.Templates) > 0 || p.Tocsin != nil):
		return badRequest("team excludes templates and tocsin", "pass the team's file in yaml")
	case p.Teams != nil && (p.Team != "" || p.YAML == ""):
		return badRequest("teams needs the main file in yaml, and excludes team", "to change one team's file, set only team and yaml")
	case p.FromRev == 0 && p.Team == "" && p.YAML == "" && (p.Tocsin == nil || len(p.Templates) > 0):
		return badRequest("yaml is missing", "pass the configuration as a string, or set from_rev to restore an older version")
	case len(p.Author) > maxCommentBytes || len(p.Comment) > maxCommentBytes:
		return badRequest("author and comment are limited to 4 KiB each", "")
	}
	for _, t := range p.Templates {
		if t.Name == "" || strings.ContainsAny(t.Name, "\x00\n") {
			return badRequest("a template has no name", "each template is an object with a name and a text")
		}
	}
	listed := make(map[string]bool)
	for _, t := range p.Teams {
		if listed[t.Name] {
			return badRequest(fmt.Sprintf("teams has two files for the team %q", t.Name), "")
		}
		listed[t.Name] = true
	}
	return nil
}

// baseRev returns the revision that the change is based on, taken from the body or from If-Match.
// It returns 0 if the change is unconditional.
func baseRev(p *apitypes.ConfigProposal, ifMatch string) (uint64, error) {
	if ifMatch == "" || ifMatch == "*" {
		return p.BaseRev, nil
	}
	rev, err := strconv.ParseUint(strings.Trim(ifMatch, `"`), 10, 64)
	if err != nil || p.BaseRev != 0 && p.BaseRev != rev {
		return 0, badRequest("If-Match is not a version number, or differs from base_rev", "use the ETag of GET config")
	}
	return rev, nil
}
