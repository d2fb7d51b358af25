package admin

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// snapshotAPI serves backups and their schedule.
type snapshotAPI struct {
	backups Backups
	logger  *slog.Logger
}

func registerSnapshot(g *echo.Group, o *Options) {
	a := &snapshotAPI{backups: o.Backups, logger: o.Logger}
	g.GET("/snapshot", a.getSnapshot, noStore)
	g.POST(RestorePath, a.restoreSnapshot, noStore)
	g.GET("/snapshot/schedule", a.getSchedule, noStore)
	g.PUT("/snapshot/schedule", a.setSchedule, noStore)
}

// Backups makes backups of the state and brings them back. Errors are as with
// Versions.Apply.
type Backups interface {
	// Write streams a backup to w. It is as new as the leader's state at the time
	// of the call; stale: as new as this node's. An error before the first byte
	// can still be reported.
	Write(ctx context.Context, actor model.Actor, w io.Writer, stale bool) error
	// Restore reads a whole backup from r before it changes anything.
	Restore(ctx context.Context, actor model.Actor, r io.Reader, o model.RestoreOptions) (model.RestoreResult, error)
	// Schedule is how nodes back up by themselves, Last how this node did.
	Schedule() (model.BackupSchedule, model.LastBackup)
	SetSchedule(context.Context, model.Actor, model.BackupSchedule) error
}

// maxSnapshotBytes bounds a backup that is sent here.
const maxSnapshotBytes = 4 << 30

// RestorePath is where backups are sent to, below Path: its bodies have a bound of
// their own, because they are kept in a file and not in memory.
const RestorePath = "/snapshot/restore"

func (a *snapshotAPI) getSnapshot(c echo.Context) error {
	stale, err := flag(c, "stale")
	if err != nil {
		return err
	}
	w := c.Response()
	w.Header().Set(echo.HeaderContentType, echo.MIMEOctetStream)
	w.Header().Set(echo.HeaderContentDisposition, `attachment; filename="tocsin.snapshot"`)
	giveTime(w)
	a.logger.Info("A backup is made", "from", c.RealIP())
	err = a.backups.Write(c.Request().Context(), access.Actor(c.Request().Context()), newPaced(w, backupPace()), stale)
	if err != nil && w.Committed {
		// The file ends too early, which who reads it notices.
		a.logger.Error("A backup was broken off", "from", c.RealIP(), "err", err)
		return nil
	}
	if err != nil {
		w.Header().Del(echo.HeaderContentType)
		w.Header().Del(echo.HeaderContentDisposition)
	}
	return err
}

func (a *snapshotAPI) restoreSnapshot(c echo.Context) (err error) {
	var o model.RestoreOptions
	for name, to := range map[string]*bool{"force": &o.Force, "dry_run": &o.DryRun, "api_tokens": &o.Tokens} {
		if *to, err = flag(c, name); err != nil {
			return err
		}
	}
	giveTime(c.Response())
	body := http.MaxBytesReader(c.Response(), c.Request().Body, maxSnapshotBytes)
	done, err := a.backups.Restore(c.Request().Context(), access.Actor(c.Request().Context()), body, o)
	if status, text, ok := respond.BodyError(err); ok {
		return &fault{status, faultBody{Error: text}}
	}
	if err != nil {
		return err
	}
	if !o.DryRun {
		a.logger.Warn("A backup was restored", "cluster", done.Cluster, "index", done.Index, "changes", done.Changes, "from", c.RealIP())
	}
	respond.JSON(c.Response(), http.StatusOK, done)
	return nil
}

// snapshotTime is what a backup may take on its way.
const snapshotTime = time.Hour

// giveTime gives a request more time than requests get, where the server can.
func giveTime(w http.ResponseWriter) {
	until := time.Now().Add(snapshotTime)
	rc := http.NewResponseController(w)
	_ = errors.Join(rc.SetReadDeadline(until), rc.SetWriteDeadline(until))
}

func (a *snapshotAPI) getSchedule(c echo.Context) error {
	s, last := a.backups.Schedule()
	respond.JSON(c.Response(), http.StatusOK, apitypes.ScheduleStatus{BackupSchedule: s, Last: last})
	return nil
}

func (a *snapshotAPI) setSchedule(c echo.Context) error {
	var s model.BackupSchedule
	if err := readBody(c, &s); err != nil {
		return err
	}
	if err := a.backups.SetSchedule(c.Request().Context(), access.Actor(c.Request().Context()), s); err != nil {
		return err
	}
	return a.getSchedule(c)
}

// flag reads a parameter that is true or false; without one it is false.
func flag(c echo.Context, name string) (bool, error) {
	text := c.QueryParam(name)
	if text == "" {
		return false, nil
	}
	on, err := strconv.ParseBool(text)
	if err != nil {
		return false, badRequest(name+" must be true or false", "leave it out for false")
	}
	return on, nil
}

// pace is what is asked of a client that takes a backup. While one is sent, the state is held
// as it is, and what changes meanwhile takes room on the disk: a client that does not read
// must not have that for as long as a request may take.
//
// The other way would be to keep the backup in a file first. Then a node whose disk
// is full could not be saved from, and the secrets would lie on the disk twice.
type pace struct {
	// stall is how long a piece may take; after start the client has to have
	// taken rate bytes a second on the average.
	stall, start time.Duration
	rate         int64
	// limit bounds the whole.
	limit time.Duration
}

// backupPace is for a line of half a megabit.
func backupPace() pace {
	return pace{stall: 20 * time.Second, start: time.Minute, rate: 64 << 10, limit: snapshotTime}
}

// pieceBytes is what is written at a time, so that the deadline of one is not for
// more than that.
const pieceBytes = 64 << 10

// paced is a writer that gives a client time for as long as it keeps the pace.
// Where the server has no deadlines, such as in memory, it is none.
type paced struct {
	http.ResponseWriter
	pace
	rc      *http.ResponseController
	began   time.Time
	written int64
}

func newPaced(w http.ResponseWriter, p pace) *paced {
	return &paced{ResponseWriter: w, pace: p, rc: http.NewResponseController(w), began: time.Now()}
}

// Write sends b, or breaks off when the client is too slow.
func (p *paced) Write(b []byte) (n int, err error) {
	for len(b) > 0 {
		piece := b[:min(len(b), pieceBytes)]
		_ = p.rc.SetWriteDeadline(p.until(time.Now()))
		done, err := p.ResponseWriter.Write(piece)
		n, p.written = n+done, p.written+int64(done)
		if err != nil {
			return n, err
		}
		b = b[done:]
	}
	return n, nil
}

// until is by when the next piece has to be taken.
func (p *paced) until(now time.Time) time.Time {
	end := now.Add(p.stall)
	for _, other := range []time.Time{
		p.began.Add(p.start + time.Duration(float64(p.written)/float64(p.rate)*float64(time.Second))),
		p.began.Add(p.limit),
	} {
		if other.Before(end) {
			end = other
		}
	}
	return end
}
