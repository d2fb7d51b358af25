package admin

import (
	"log/slog"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/why/timeline"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/backend"
)

// Path is the base path of the API, below the route prefix.
const Path = "/api/tocsin/v1"

// API serves Tocsin's own API. It is safe for concurrent use.
type API struct {
	svc    *backend.Services
	why    explainer
	logger *slog.Logger
	now    func() time.Time
}

// explainer is the part of *why.Explainer that the API uses.
type explainer interface {
	Ask([]*labels.Matcher) timeline.Answer
}

// New returns an API that calls svc. now is the clock by which tokens and acknowledgements expire.
func New(svc *backend.Services, logger *slog.Logger, now func() time.Time) *API {
	return &API{svc: svc, why: svc.Why, logger: logger, now: now}
}

// Register adds the routes to g, the group of the API's base path. Package access defines the role
// that each route requires.
func (a *API) Register(g *echo.Group) {
	a.registerNode(g)
	a.registerAlerts(g)
	a.registerConfig(g)
	a.registerMembers(g)
	a.registerJoining(g)
	a.registerAccess(g)
	a.registerLedger(g)
	a.registerReceivers(g)
	a.registerReport(g)
	a.registerSnapshot(g)
	a.registerHeartbeats(g)
}

func noStore(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		c.Response().Header().Set("Cache-Control", "no-store")
		return next(c)
	}
}

// limitParam parses the query parameter "limit".
func limitParam(c echo.Context) (int, error) {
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
