package v2

import (
	"iter"
	"log/slog"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/oncall"
	"tocsin/fsm/model"
	"tocsin/httpapi/intake"
)

// Options configures an API. All fields are required.
type Options struct {
	Alerts     Alerts
	Dispatcher Dispatcher
	Silences   Silences
	Silencer   *oncall.Silences
	Ingester   Ingester
	Status     func() model.Status
	// Config returns the active configuration, or nil if there is none yet.
	Config func() *intake.Config
	Logger *slog.Logger
	Now    func() time.Time
}

// API serves Alertmanager's API v2. It is safe for concurrent use.
type API struct{ opts Options }

// New returns an API.
func New(opts Options) *API { return &API{opts: opts} }

// Register adds the routes to g, the group of the API's base path.
func (a *API) Register(g *echo.Group) {
	g.GET("/status", a.checkAccept(a.getStatus))
	g.GET("/receivers", a.checkAccept(a.getReceivers))
	g.GET("/alerts", a.checkAccept(a.getAlerts))
	g.POST("/alerts", a.postAlerts)
	g.GET("/alerts/groups", a.checkAccept(a.getGroups))
	g.GET("/silences", a.checkAccept(a.getSilences))
	g.POST("/silences", a.checkContentType(a.postSilence))
	g.GET("/silence/:silenceID", a.checkAccept(a.getSilence))
	g.DELETE("/silence/:silenceID", a.checkAccept(a.deleteSilence))
}

// checkAccept wraps the handler of a request without a body.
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
func (a *API) config() *intake.Config {
	if c := a.opts.Config(); c != nil {
		return c
	}
	return &intake.Config{ResolveTimeout: intake.DefaultResolveTimeout}
}

// Alerts provides the alerts in this node's memory. *alert.Store implements it.
type Alerts interface {
	// Candidates yields the alerts that may match the filter, ordered by fingerprint.
	Candidates(alert.Filter) iter.Seq[*alert.Record]
}

// Dispatcher provides the status and the groups of alerts. *dispatcher.Dispatcher implements it.
type Dispatcher interface {
	Describer(now time.Time) func(*alert.Record) dispatcher.GroupedAlert
	Groups(dispatcher.GroupFilter) []dispatcher.GroupView
}

// Silences provides the silences in this node's state.
type Silences interface {
	Silence(id string) (*model.Silence, bool)
	Silences() iter.Seq[*model.Silence]
}

// Ingester accepts posted alerts. *ingest.Ingester implements it.
type Ingester interface {
	Take(r *http.Request, version string) (alert.Batch, error)
	// RecordRejected records a request that was rejected before Ingest.
	Refused(r *http.Request, err error)
}
