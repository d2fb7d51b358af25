package admin

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

func (a *API) registerSnapshot(g *echo.Group) {
	g.GET("/snapshot", a.getSnapshot, noStore)
	g.POST(RestorePath, a.restoreSnapshot, noStore)
	g.GET("/snapshot/schedule", a.getSchedule, noStore)
	g.PUT("/snapshot/schedule", a.setSchedule, noStore)
}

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
		// The client detects the truncated file.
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
	var o model.RestoreOptions
	for name, to := range map[string]*bool{"force": &o.Force, "dry_run": &o.DryRun, "api_tokens": &o.Tokens} {
		if *to, err = boolParam(c, name); err != nil {
			return err
		}
	}
	extendDeadlines(c.Response())
	body := http.MaxBytesReader(c.Response(), c.Request().Body, maxSnapshotBytes)
	done, err := a.svc.Backups.Restore(c.Request().Context(), access.Actor(c.Request().Context()), body, o)
	if status, text, ok := respond.BodyError(err); ok {
		return &apiError{status, errorBody{Error: text}}
	}
	if err != nil {
		return err
	}
	if !o.DryRun {
		a.logger.Warn("Restored backup", "cluster", done.Cluster, "index", done.Index, "changes", done.Changes, "from", c.RealIP())
	}
	respond.JSON(c.Response(), http.StatusOK, done)
	return nil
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
	respond.JSON(c.Response(), http.StatusOK, apitypes.ScheduleStatus{BackupSchedule: s, Last: last})
	return nil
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

// boolParam parses a boolean query parameter, which defaults to false.
func boolParam(c echo.Context, name string) (bool, error) {
	text := c.QueryParam(name)
	if text == "" {
		return false, nil
	}
	on, err := strconv.ParseBool(text)
	if err != nil {
		return false, badRequest(name+" must be true or false", "the default is false")
	}
	return on, nil
}

// pace is the minimum speed at which a client must download a backup. During a download the state
// is pinned, so concurrent changes take extra disk space. A client that stops reading must not be
// able to pin it for long.
//
// Writing the backup to a file first would avoid this. But then a node with a full disk could not
// be backed up, and the secrets would be on disk twice.
type pace struct {
	// stall limits the time for one chunk. After start, the client must average rate bytes per
	// second.
	stall, start time.Duration
	rate         int64
	// limit is the maximum total duration.
	limit time.Duration
}

// backupPace returns a pace that a link of 0.5 Mbit/s can sustain.
func backupPace() pace {
	return pace{stall: 20 * time.Second, start: time.Minute, rate: 64 << 10, limit: transferTimeout}
}

// chunkBytes is the size of each write, and thus the amount of data that one deadline covers.
const chunkBytes = 64 << 10

// pacedWriter extends the write deadline as long as the client keeps the pace. It enforces nothing
// if the underlying writer has no deadlines.
type pacedWriter struct {
	http.ResponseWriter
	pace    pace
	rc      *http.ResponseController
	began   time.Time
	written int64
}

func newPacedWriter(w http.ResponseWriter, p pace) *pacedWriter {
	return &pacedWriter{ResponseWriter: w, pace: p, rc: http.NewResponseController(w), began: time.Now()}
}

// Write sends b, and fails if the client is too slow.
func (p *pacedWriter) Write(b []byte) (n int, err error) {
	for len(b) > 0 {
		chunk := b[:min(len(b), chunkBytes)]
		_ = p.rc.SetWriteDeadline(p.deadline(time.Now()))
		done, err := p.ResponseWriter.Write(chunk)
		n, p.written = n+done, p.written+int64(done)
		if err != nil {
			return n, err
		}
		b = b[done:]
	}
	return n, nil
}

// deadline returns the time by which the next chunk must be written.
func (p *pacedWriter) deadline(now time.Time) time.Time {
	end := now.Add(p.pace.stall)
	for _, other := range []time.Time{
		p.began.Add(p.pace.start + time.Duration(float64(p.written)/float64(p.pace.rate)*float64(time.Second))),
		p.began.Add(p.pace.limit),
	} {
		if other.Before(end) {
			end = other
		}
	}
	return end
}
