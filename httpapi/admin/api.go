package admin

import (
	"context"
	"iter"
	"log/slog"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/oncall"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

// Path is the base path of the API, below the route prefix.
const Path = "/api/tocsin/v1"

// Options are what an API is made of; all but Partner, Doctor and Posts are needed.
type Options struct {
	Status   func() model.Status
	Versions Versions
	Planner  Planner
	Members  Members
	Joining  Joining
	Admit    AdmitFunc
	Join     JoinFunc
	Ledger   Ledger
	Backups  Backups
	// Groups are the groups of alerts that fire, Acks takes acknowledgements of these.
	Groups func(dispatcher.GroupFilter) []dispatcher.GroupView
	Acks   *oncall.Acks
	Notes  *oncall.Notes
	Why    Why
	// Partner makes the report for a partner cluster that has the parts with these sums; nil:
	// there is none. Its error says why this node cannot.
	Partner func(sums []byte) (any, error)
	// Doctor gathers the facts of all nodes, a list that becomes JSON; nil:
	// there are none.
	Doctor     func(context.Context) any
	Audit      Audit
	Receivers  Receivers
	Heartbeats Heartbeats
	// Silences are all silences, as this node's state has them.
	Silences func() iter.Seq[*model.Silence]
	// Keys are the API tokens.
	Keys *access.Store
	// Posts knows who posts alerts without a token; may be nil.
	Posts *access.PosterLog
	// Now is the wall clock by which tokens expire.
	Now    func() time.Time
	Logger *slog.Logger
	// Teams are those of the running configuration.
	Teams func() config.Teams
}

// API is Tocsin's own API. It is safe for concurrent use.
type API struct{ opts Options }

// New makes an API.
func New(opts Options) *API { return &API{opts: opts} }

// Register adds the API's routes to g, which is the group of its base path. Who
// may ask what is in the table of package access.
func (a *API) Register(g *echo.Group) {
	registerNode(g, &a.opts)
	registerAlerts(g, &a.opts)
	registerConfig(g, &a.opts)
	registerMembers(g, &a.opts)
	registerJoining(g, &a.opts)
	registerAccess(g, &a.opts)
	registerLedger(g, &a.opts)
	registerReceivers(g, &a.opts)
	registerReport(g, &a.opts)
	registerSnapshot(g, &a.opts)
	registerHeartbeats(g, &a.opts)
}

func noStore(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		c.Response().Header().Set("Cache-Control", "no-store")
		return next(c)
	}
}

// limitParam parses the query parameter "limit".
func limitOf(c echo.Context) (int, error) {
	text := c.QueryParam("limit")
	if text == "" {
		return apitypes.DefaultLimit, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > apitypes.MaxLimit {
		return 0, badRequest("limit must be a number from 1 to 1000", "the default is 100")
	}
	return n, nil
}
