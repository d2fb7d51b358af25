package v2

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-openapi/strfmt"
	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/intake"
	"tocsin/httpapi/respond"
)

// Options configures an API. All fields are required.
type Options struct {
	Alerts     Alerts
	Dispatcher Dispatcher
	Silences   Silences
	Silencer   *intake.Silences
	Intake     Intake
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
	g.GET("/status", a.read(a.getStatus))
	g.GET("/receivers", a.read(a.getReceivers))
	g.GET("/alerts", a.read(a.getAlerts))
	g.POST("/alerts", a.postAlerts)
	g.GET("/alerts/groups", a.read(a.getGroups))
	g.GET("/silences", a.read(a.getSilences))
	g.POST("/silences", a.write(a.postSilence))
	g.GET("/silence/:silenceID", a.read(a.getSilence))
	g.DELETE("/silence/:silenceID", a.read(a.deleteSilence))
}

// checkAccept wraps the handler of a request without a body.
func (a *API) read(h echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		c.Response().Header().Set("Cache-Control", "no-store")
		if err := acceptable(c.Request()); err != nil {
			return err
		}
		return h(c)
	}
}

// checkContentType wraps the handler of a request with a body. As in Alertmanager, the response is
// JSON regardless of the Accept header.
func (a *API) write(h echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		c.Response().Header().Set("Cache-Control", "no-store")
		if err := jsonBody(c.Request()); err != nil {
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
type Intake interface {
	Take(r *http.Request, version string) (alert.Batch, error)
	// RecordRejected records a request that was rejected before Ingest.
	Refused(r *http.Request, err error)
}

// The response of GET /status, with its fields in Alertmanager's order.
type (
	nodeStatus struct {
		Cluster     clusterStatus   `json:"cluster"`
		Config      configStatus    `json:"config"`
		Uptime      strfmt.DateTime `json:"uptime"`
		VersionInfo versionInfo     `json:"versionInfo"`
	}
	clusterStatus struct {
		Name   string       `json:"name,omitempty"`
		Peers  []peerStatus `json:"peers"`
		Status string       `json:"status"`
	}
	peerStatus struct {
		Address string `json:"address"`
		Name    string `json:"name"`
	}
	configStatus struct {
		Original string `json:"original"`
	}
	versionInfo struct {
		Branch    string `json:"branch"`
		BuildDate string `json:"buildDate"`
		BuildUser string `json:"buildUser"`
		GoVersion string `json:"goVersion"`
		Revision  string `json:"revision"`
		Version   string `json:"version"`
	}
)

func (a *API) getStatus(c echo.Context) error {
	st := a.opts.Status()
	b := st.Build
	respond.JSON(c.Response(), http.StatusOK, nodeStatus{
		Cluster: clusterStatusOf(&st),
		Config:  configStatus{Original: a.config().Original},
		Uptime:  strfmt.DateTime(st.Node.Started.Time),
		VersionInfo: versionInfo{
			Branch: b.Branch, BuildDate: b.BuildDate, BuildUser: b.BuildUser,
			GoVersion: b.GoVersion, Revision: b.Revision, Version: intake.AlertmanagerVersion,
		},
	})
	return nil
}

func clusterStatusOf(st *model.Status) clusterStatus {
	out := clusterStatus{Status: st.Cluster.Status, Peers: []peerStatus{}}
	if !st.Cluster.Enabled {
		return out
	}
	out.Name = st.Node.Name
	for _, p := range st.Peers {
		if p.Alive {
			out.Peers = append(out.Peers, peerStatus{Address: p.Gossip, Name: p.Name})
		}
	}
	return out
}

// The validation codes of go-openapi, the framework of Alertmanager's API. They are sent with the
// status 422.
const (
	codeFormat   = 601
	codeRequired = 602
	codeMinItems = 612
)

// requestError reports a malformed request. As in go-openapi, it is sent as an object with a code
// and a message.
type fault struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (f *fault) Error() string { return f.Message }

func (f *fault) status() int {
	if f.Code >= 600 {
		return http.StatusUnprocessableEntity
	}
	return f.Code
}

func faultf(code int, format string, args ...any) *fault {
	return &fault{Code: code, Message: fmt.Sprintf(format, args...)}
}

// handlerError reports a request that a handler rejected. As in Alertmanager, it is sent as a JSON
// string.
type refused struct {
	status int
	text   string
}

func (r *refused) Error() string { return r.text }

func refusef(status int, format string, args ...any) *refused {
	return &refused{status: status, text: fmt.Sprintf(format, args...)}
}

// HandleError writes an error from a handler or from the router, in Alertmanager's format. It is an
// echo.HTTPErrorHandler.
func (a *API) Fault(err error, c echo.Context) {
	w := c.Response()
	w.Header().Set("Cache-Control", "no-store")
	var no *refused
	if errors.As(err, &no) {
		respond.JSON(w, no.status, no.text)
		return
	}
	if r, ok := model.AsError(err); ok && r.Temporary() {
		respond.SetRetryAfter(w, r)
		respond.JSON(w, http.StatusServiceUnavailable, r.Error())
		return
	}
	f := a.faultOf(err, c)
	body, _ := encode(f) // strings and a number: cannot fail
	respond.Bytes(w, f.status(), body)
}

func (a *API) faultOf(err error, c echo.Context) *fault {
	var f *fault
	if errors.As(err, &f) {
		return f
	}
	if e, ok := model.AsError(err); ok && access.IsDenied(e) {
		return faultf(respond.Status(e.Kind), "%s", respond.WithHint(e))
	}
	var he *echo.HTTPError
	if !errors.As(err, &he) {
		a.opts.Logger.Error("Request failed", "path", c.Request().URL.Path, "err", err)
		return &fault{http.StatusInternalServerError, "internal error; see the node's log"}
	}
	switch he.Code {
	case http.StatusNotFound:
		return faultf(he.Code, "path %s was not found", ownPath(c))
	case http.StatusMethodNotAllowed:
		allowed := allowedMethods(c)
		c.Response().Header().Set("Allow", allowed)
		return faultf(he.Code, "method %s is not allowed, but [%s] are", c.Request().Method, allowed)
	default:
		return faultf(he.Code, "%v", he.Message)
	}
}

// apiPath returns the request's path without the route prefix.
func ownPath(c echo.Context) string {
	path := c.Request().URL.Path
	if i := strings.Index(path, "/api/v2"); i > 0 {
		return path[i:]
	}
	return path
}

// allowedMethods returns the methods of the route, formatted as in Alertmanager.
func allowedMethods(c echo.Context) string {
	header, _ := c.Get(echo.ContextKeyHeaderAllow).(string)
	methods := strings.Split(header, ", ")
	methods = slices.DeleteFunc(methods, func(m string) bool { return m == http.MethodOptions })
	slices.Sort(methods)
	return strings.Join(methods, ",")
}

// encode returns v as JSON, without a trailing newline and without HTML escapes.
func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, fmt.Errorf("encode response: %w", err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte{'\n'}), nil
}
