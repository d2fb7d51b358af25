package v2

import (
	"log/slog"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/httpapi/access"
	"tocsin/httpapi/backend"
)

// API serves Alertmanager's API v2. It is safe for concurrent use.
type API struct {
	svc    *backend.Services
	logger *slog.Logger
	now    func() time.Time
}

// New returns an API that calls svc.
func New(svc *backend.Services, logger *slog.Logger, now func() time.Time) *API {
	return &API{svc: svc, logger: logger, now: now}
}

// Register adds the routes to r, the router for the API's base path.
func (a *API) Register(r *access.Router) {
	viewer := access.Policy{Role: access.Viewer}
	r.Handle("GET /status", a.checkAccept(a.getStatus), viewer)
	r.Handle("GET /receivers", a.checkAccept(a.getReceivers), viewer)

	r.Handle("GET /alerts", a.checkAccept(a.getAlerts), viewer)
	r.Handle("GET /alerts/groups", a.checkAccept(a.getGroups), viewer)
	r.Handle("POST /alerts", a.postAlerts, access.Policy{Role: access.Ingest, OpenToTeams: true, WithoutQuorum: true})

	// Silences are accepted without a quorum. The service tries to catch up before it reads one.
	silenceWrite := access.Policy{Role: access.Operator, OpenToAnonymous: true, OpenToTeams: true, WithoutQuorum: true}
	r.Handle("GET /silences", a.checkAccept(a.getSilences), viewer)
	r.Handle("GET /silence/:silenceID", a.checkAccept(a.getSilence), viewer)
	r.Handle("POST /silences", a.checkContentType(a.postSilence), silenceWrite)
	r.Handle("DELETE /silence/:silenceID", a.checkAccept(a.deleteSilence), silenceWrite)
}

// checkAccept wraps the handler of a request without a body. It rejects clients that do not accept
// JSON.
func (a *API) checkAccept(h echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		c.Response().Header().Set("Cache-Control", "no-store")
		if err := requireAcceptsJSON(c.Request()); err != nil {
			return err
		}
		return h(c)
	}
}

// checkContentType wraps the handler of a request with a body. As in Alertmanager, the response is
// JSON regardless of the Accept header.
func (a *API) checkContentType(h echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		c.Response().Header().Set("Cache-Control", "no-store")
		if err := requireJSONBody(c.Request()); err != nil {
			return err
		}
		return h(c)
	}
}

// config returns the active configuration, or an empty one if there is none yet.
func (a *API) config() *backend.Config {
	if c := a.svc.Config(); c != nil {
		return c
	}
	return &backend.Config{Original: func() string { return "" }}
}
