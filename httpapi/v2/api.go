package v2

import (
	"log/slog"
	"net/http"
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
	r.Handle("GET /status", checked(requireAcceptsJSON, a.getStatus), viewer)
	r.Handle("GET /receivers", checked(requireAcceptsJSON, a.getReceivers), viewer)

	r.Handle("GET /alerts", checked(requireAcceptsJSON, a.getAlerts), viewer)
	r.Handle("GET /alerts/groups", checked(requireAcceptsJSON, a.getGroups), viewer)
	r.Handle("POST /alerts", a.postAlerts, access.Policy{Role: access.Ingest, OpenToTeams: true, WithoutQuorum: true})

	// Silences are accepted without a quorum. The service tries to catch up before it reads one.
	silenceWrite := access.Policy{Role: access.Operator, OpenToAnonymous: true, OpenToTeams: true, WithoutQuorum: true}
	r.Handle("GET /silences", checked(requireAcceptsJSON, a.getSilences), viewer)
	r.Handle("GET /silence/:silenceID", checked(requireAcceptsJSON, a.getSilence), viewer)
	r.Handle("POST /silences", checked(requireJSONBody, a.postSilence), silenceWrite)
	r.Handle("DELETE /silence/:silenceID", checked(requireAcceptsJSON, a.deleteSilence), silenceWrite)
}

// checked wraps a handler in one check of the request's headers. As in Alertmanager, a request without a body must
// accept JSON, while one with a body gets JSON regardless of its Accept header.
func checked(check func(*http.Request) error, h echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		c.Response().Header().Set("Cache-Control", "no-store")
		if err := check(c.Request()); err != nil {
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
