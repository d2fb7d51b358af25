package admin

import (
	"net/http"
	"strconv"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

// errNoConfig is returned if the cluster has no configuration yet.
var errNoConfig = model.Errorf(model.ErrNotFound, "there is no configuration yet")

func (a *API) getConfig(c echo.Context) error {
	v := a.svc.Versions.Active()
	if v == nil {
		return errNoConfig
	}
	out := a.versionSummary(v)
	out.DifferingFile, out.ReloadFailed = a.svc.Versions.DifferingFile(), a.svc.Versions.ReloadFailed()
	return a.writeVersion(c, v, out)
}

func (a *API) getVersion(c echo.Context) error {
	rev, err := strconv.ParseUint(c.Param("rev"), 10, 64)
	if err != nil {
		return badRequest("rev must be a version number", "GET config/history lists them")
	}
	v, err := a.version(rev)
	if err != nil {
		return err
	}
	return a.writeVersion(c, v, a.versionSummary(v))
}

func (a *API) version(rev uint64) (*model.ConfigVersion, error) {
	v, ok, err := a.svc.Versions.Version(rev)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, &model.Error{Kind: model.ErrNotFound, Message: "there is no version " + strconv.FormatUint(rev, 10)}
	}
	return v, nil
}

// writeVersion adds the files of v to its summary, and responds with the result.
func (a *API) writeVersion(c echo.Context, v *model.ConfigVersion, out apitypes.ConfigVersion) error {
	masked, err := a.svc.Versions.Masked(v)
	if err != nil {
		return err
	}
	out.YAML = masked
	maskedFiles, err := config.MaskedFiles(access.VisibleVersion(c.Request().Context(), v))
	if err != nil {
		return err
	}
	for _, t := range v.Templates {
		out.Templates = append(out.Templates, apitypes.File{Name: t.Name, Text: maskedFiles[t.Name]})
	}
	out.Tocsin = maskedFiles[config.ExtensionsFile]
	for _, f := range v.Teams {
		out.Teams = append(out.Teams, apitypes.File{Name: f.Name, Text: maskedFiles[config.TeamFile(f.Name)]})
	}
	c.Response().Header().Set("ETag", strconv.Quote(strconv.FormatUint(v.Rev, 10)))
	return reply(c, http.StatusOK, out)
}

func (a *API) versionSummary(v *model.ConfigVersion) apitypes.ConfigVersion {
	active := a.svc.Versions.Active()
	return apitypes.ConfigVersion{
		Rev: v.Rev, Hash: v.Hash(), Active: active != nil && active.Rev == v.Rev,
		Author: v.Author, Comment: v.Comment, At: model.AtMillis(v.Stamp),
	}
}

func (a *API) getHistory(c echo.Context) error {
	limit, err := limitParam(c)
	if err != nil {
		return err
	}
	versions, err := a.svc.Versions.History(limit)
	if err != nil {
		return err
	}
	out := struct {
		Versions []apitypes.ConfigVersion `json:"versions"`
	}{[]apitypes.ConfigVersion{}}
	for _, v := range versions {
		out.Versions = append(out.Versions, a.versionSummary(v))
	}
	return reply(c, http.StatusOK, out)
}

// getDiff compares two versions. The parameter "to" defaults to the active version, and the
// parameter "from" to its predecessor.
func (a *API) getDiff(c echo.Context) error {
	to, err := a.versionParam(c, "to")
	if err != nil {
		return err
	}
	var from *model.ConfigVersion
	if c.QueryParam("from") != "" {
		from, err = a.versionParam(c, "from")
	} else {
		from, err = a.previousVersion(to)
	}
	if err != nil {
		return err
	}
	ctx := c.Request().Context()
	diff, err := config.Compare(access.VisibleVersion(ctx, from), access.VisibleVersion(ctx, to))
	if err != nil {
		return err
	}
	out := apitypes.ConfigDiff{From: model.RevOf(from), To: model.RevOf(to), ConfigDiff: diff}
	if to.Rev == model.RevOf(a.svc.Versions.Active()) {
		out.ConfigEffects = a.changeEffects(ctx, from, to)
		if access.May(ctx, access.Admin) { // the warnings may quote templates
			out.FileWarnings = config.Warnings(config.MainFile, to)
		}
	}
	return reply(c, http.StatusOK, out)
}

// versionParam returns the version selected by the named query parameter. Without the parameter, it
// returns the active version.
func (a *API) versionParam(c echo.Context, name string) (*model.ConfigVersion, error) {
	text := c.QueryParam(name)
	if text == "" {
		if v := a.svc.Versions.Active(); v != nil {
			return v, nil
		}
		return nil, errNoConfig
	}
	rev, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil, badRequest(name+" must be a version number", "GET config/history lists them")
	}
	return a.version(rev)
}

// previousVersion returns the version before v, or nil if v is the oldest retained version.
func (a *API) previousVersion(v *model.ConfigVersion) (*model.ConfigVersion, error) {
	all, err := a.svc.Versions.History(apitypes.MaxLimit)
	if err != nil {
		return nil, err
	}
	for _, candidate := range all {
		if candidate.Rev < v.Rev {
			return candidate, nil
		}
	}
	return nil, nil
}
