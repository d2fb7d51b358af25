package admin

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// maxSnapshotBytes limits the size of an uploaded backup.
const maxSnapshotBytes = 4 << 30

// RestorePath is the path, below Path, to which backups are uploaded. It is exempt from the usual
// body limit, because the upload is written to a file.
const RestorePath = "/snapshot/restore"

func (a *API) getSnapshot(c echo.Context) error {
	stale, err := boolParam(c, "stale")
	if err != nil {
		return err
	}
	w := c.Response()
	w.Header().Set(echo.HeaderContentType, echo.MIMEOctetStream)
	w.Header().Set(echo.HeaderContentDisposition, `attachment; filename="tocsin.snapshot"`)
	extendDeadlines(w)
	a.logger.Info("Streaming backup", "from", c.RealIP())
	err = a.svc.Backups.Write(c.Request().Context(), access.Actor(c.Request().Context()), newPacedWriter(w, backupPace()), stale)
	if err != nil && w.Committed {
		// It is too late to send an error status, but the client detects that the file is
		// truncated.
		a.logger.Error("Failed to stream backup", "from", c.RealIP(), "err", err)
		return nil
	}
	if err != nil {
		w.Header().Del(echo.HeaderContentType)
		w.Header().Del(echo.HeaderContentDisposition)
	}
	return err
}

func (a *API) restoreSnapshot(c echo.Context) (err error) {
	o := model.RestoreOptions{Author: c.QueryParam("author")}
	if len(o.Author) > maxCommentBytes {
		return badRequest("author is limited to 4 KiB", "")
	}
	switches := map[string]*bool{"force": &o.Force, "dry_run": &o.DryRun, "api_tokens": &o.Tokens, "change_access": &o.ChangeAccess}
	for name, field := range switches {
		if *field, err = boolParam(c, name); err != nil {
			return err
		}
	}
	extendDeadlines(c.Response())
	body := http.MaxBytesReader(c.Response(), c.Request().Body, maxSnapshotBytes)
	result, err := a.svc.Backups.Restore(c.Request().Context(), access.Actor(c.Request().Context()), body, o)
	if status, text, ok := respond.BodyError(err); ok {
		return &apiError{status, errorBody{Error: text}}
	}
	if err != nil {
		return err
	}
	if !o.DryRun {
		a.logger.Warn("Restored backup", "cluster", result.Cluster, "index", result.Index, "changes", result.Changes, "from", c.RealIP())
	}
	out := apitypes.Restored{RestoreResult: result}
	if o.DryRun && result.Config != nil {
		a.planRestore(c.Request().Context(), &out)
	}
	return reply(c, http.StatusOK, out)
}

// planRestore adds the plan for the backup's configuration. A failure is only a warning, because a
// restore must be able to replace an active version that this node cannot read.
func (a *API) planRestore(ctx context.Context, out *apitypes.Restored) {
	active := a.svc.Versions.Active()
	p := newPlan(active)
	if err := a.predictChange(ctx, &p, active, out.Config); err != nil {
		out.ConfigWarnings = append(out.ConfigWarnings, "cannot compare the backup's configuration with the active one: "+err.Error())
		return
	}
	p.FileWarnings = config.Warnings(config.MainFile, out.Config)
	out.ConfigPlan = &p
}

// transferTimeout limits the upload or download of a backup.
const transferTimeout = time.Hour

// extendDeadlines gives a request transferTimeout to complete, if the server supports deadlines.
func extendDeadlines(w http.ResponseWriter) {
	until := time.Now().Add(transferTimeout)
	rc := http.NewResponseController(w)
	_ = errors.Join(rc.SetReadDeadline(until), rc.SetWriteDeadline(until))
}

func (a *API) getSchedule(c echo.Context) error {
	s, last := a.svc.Backups.Schedule()
	return reply(c, http.StatusOK, apitypes.ScheduleStatus{BackupSchedule: s, Last: last})
}

func (a *API) setSchedule(c echo.Context) error {
	var s model.BackupSchedule
	if err := readBody(c, &s); err != nil {
		return err
	}
	if err := a.svc.Backups.SetSchedule(c.Request().Context(), access.Actor(c.Request().Context()), s); err != nil {
		return err
	}
	return a.getSchedule(c)
}
