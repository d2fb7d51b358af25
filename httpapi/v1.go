package httpapi

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"
	"gopkg.in/yaml.v3"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/ingest"
	"tocsin/httpapi/respond"
)

// apiV1 serves the two endpoints of Alertmanager's API v1 that are still widely used, although
// Alertmanager removed them in 0.27: POST /alerts for old scripts, and GET /status for old
// runbooks. The other paths respond with 410 and Alertmanager's text.
//
// Requests and responses have the format of Alertmanager 0.16 to 0.26. As in those versions, the
// Content-Type of a request is ignored. The cluster status appears under two keys: "clusterStatus",
// which those versions used, and "cluster", which many guides refer to.
type apiV1 struct {
	svc    *backend.Services
	logger *slog.Logger
}

// register adds the routes to r, the router for the API's base path.
func (a *apiV1) register(r *access.Router) {
	viewer := access.Policy{Role: access.Viewer}
	r.Handle("POST /alerts", a.postAlerts, access.Policy{Role: access.Ingest, OpenToTeams: true, WithoutQuorum: true})
	r.Handle("GET /status", a.getStatus, viewer)

	removedWrite := access.Policy{Role: access.Operator, OpenToAnonymous: true, WithoutQuorum: true}
	r.Handle("GET /receivers", a.removed, viewer)
	r.Handle("GET /alerts", a.removed, viewer)
	r.Handle("GET /silences", a.removed, viewer)
	r.Handle("POST /silences", a.removed, removedWrite)
	r.Handle("GET /silence/:sid", a.removed, viewer)
	r.Handle("DELETE /silence/:sid", a.removed, removedWrite)
}

// The response envelopes.
type (
	v1Success struct {
		Status string `json:"status"`
		Data   any    `json:"data,omitempty"`
	}
	v1Failure struct {
		Status    string `json:"status"`
		ErrorType string `json:"errorType,omitempty"`
		Error     string `json:"error"`
	}
)

func writeV1Error(w http.ResponseWriter, status int, errorType, text string) error {
	respond.JSON(w, status, v1Failure{"error", errorType, text})
	return nil
}

func (a *apiV1) postAlerts(c echo.Context) error {
	disableCaching(c)
	batch, err := a.svc.Ingester.Ingest(c.Request(), "v1")
	if err != nil {
		if status, text, ok := respond.BodyError(err); ok {
			return writeV1Error(c.Response(), status, "bad_data", text)
		}
		return writeV1Error(c.Response(), http.StatusBadRequest, "bad_data", err.Error())
	}
	if message := ingest.FormatErrors(&batch); message != "" {
		return writeV1Error(c.Response(), http.StatusBadRequest, "bad_data", message)
	}
	respond.JSON(c.Response(), http.StatusOK, v1Success{Status: "success"})
	return nil
}

// removed handles the endpoints that no longer exist, with the same response as Alertmanager 0.27
// and later.
func (a *apiV1) removed(c echo.Context) error {
	a.logger.Warn("Request to a removed API v1 endpoint", "path", c.Path(), "method", c.Request().Method, "from", c.RealIP())
	respond.JSON(c.Response(), http.StatusGone, v1Failure{
		Status: "deprecated",
		Error: "The Alertmanager v1 API was deprecated in version 0.16.0 and is removed as of version 0.27.0 - " +
			"please use the equivalent route in the v2 API",
	})
	return nil
}

func disableCaching(c echo.Context) {
	c.Response().Header().Set("Cache-Control", "no-cache, no-store, must-revalidate")
}

// The response of GET /status.
type (
	v1Status struct {
		ConfigYAML    string         `json:"configYAML"`
		ConfigJSON    map[string]any `json:"configJSON"`
		VersionInfo   model.Build    `json:"versionInfo"`
		Uptime        time.Time      `json:"uptime"`
		ClusterStatus *v1Cluster     `json:"clusterStatus"`
		Cluster       *v1Cluster     `json:"cluster"`
	}
	v1Cluster struct {
		Name   string   `json:"name"`
		Status string   `json:"status"`
		Peers  []v1Peer `json:"peers"`
	}
	v1Peer struct {
		Name    string `json:"name"`
		Address string `json:"address"`
	}
)

func (a *apiV1) getStatus(c echo.Context) error {
	disableCaching(c)
	status := a.svc.Status()
	st := v1Status{VersionInfo: status.Build, Uptime: status.Node.Started.UTC(), ClusterStatus: newV1Cluster(&status)}
	st.VersionInfo.Version = backend.AlertmanagerVersion
	st.Cluster = st.ClusterStatus
	if cfg := a.svc.Config(); cfg != nil {
		st.ConfigYAML = cfg.Original()
		if err := yaml.Unmarshal([]byte(st.ConfigYAML), &st.ConfigJSON); err != nil {
			a.logger.Error("Failed to parse the active configuration", "err", err)
		}
	}
	respond.JSON(c.Response(), http.StatusOK, v1Success{Status: "success", Data: st})
	return nil
}

// newV1Cluster returns nil if clustering is disabled, as Alertmanager did.
func newV1Cluster(st *model.Status) *v1Cluster {
	if !st.Cluster.Enabled {
		return nil
	}
	out := &v1Cluster{Name: st.Node.Name, Status: st.Cluster.Status, Peers: []v1Peer{}}
	for _, p := range st.Peers {
		if p.Alive {
			out.Peers = append(out.Peers, v1Peer{Name: p.Name, Address: p.Gossip})
		}
	}
	return out
}
