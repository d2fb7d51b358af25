package admin

import (
	"net/http"
	"path/filepath"
	"strconv"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

func (a *API) exportConfig(c echo.Context) error {
	stale, err := boolParam(c, "stale")
	if err != nil {
		return err
	}
	var rev uint64
	if text := c.QueryParam("rev"); text != "" {
		if rev, err = strconv.ParseUint(text, 10, 64); err != nil {
			return badRequest("rev must be a version number", "GET config/history lists them")
		}
	}
	ctx := c.Request().Context()
	v, err := a.svc.Versions.Export(ctx, access.Actor(ctx), rev, stale)
	if err != nil {
		return err
	}
	mainFile, err := filepath.Abs(a.svc.Versions.MainFile())
	if err != nil {
		return err
	}
	return reply(c, http.StatusOK, apitypes.ConfigFiles{
		Rev: v.Rev, MainFile: filepath.Base(mainFile), Dir: filepath.Dir(mainFile), API: a.svc.API,
		Main: v.YAML, Templates: originalFiles(v.Templates), Tocsin: v.Tocsin, Teams: originalFiles(v.Teams),
	})
}

func originalFiles(files []model.ConfigFile) []apitypes.OriginalFile {
	var out []apitypes.OriginalFile
	for _, f := range files {
		out = append(out, apitypes.OriginalFile{Name: f.Name, Content: f.Text})
	}
	return out
}
