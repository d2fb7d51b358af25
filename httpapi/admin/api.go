package admin

import (
	"log/slog"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/httpapi/backend"
	"tocsin/httpapi/respond"
)

// Path is the base path of the API, below the route prefix.
const Path = "/api/tocsin/v1"

// API serves Tocsin's own API. It is safe for concurrent use.
type API struct {
	ListGroups echo.HandlerFunc // of the web UI; it must be set before Register

	svc    *backend.Services
	why    explainer
	logger *slog.Logger
	now    func() time.Time
}

// New returns an API that calls svc. It uses the given clock to decide whether tokens and
// acknowledgements have expired.
func New(svc *backend.Services, logger *slog.Logger, now func() time.Time) *API {
	return &API{svc: svc, why: svc.Why, logger: logger, now: now}
}

// reply responds with v as JSON. It returns nil, so that a handler can end with it.
func reply(c echo.Context, status int, v any) error {
	respond.JSON(c.Response(), status, v)
	return nil
}
