// Package v2 serves Alertmanager's API v2 so that its clients (Prometheus,
// amtool, Grafana, Karma, generated ones) see no difference: the same paths,
// parameters, status codes, texts and orders, and both of its shapes of errors:
// an object of code and message where the request itself is wrong, a JSON
// string where the handler says no.
//
// It owns the reading of parameters and bodies and the writing of answers. The
// two lists that grow, of alerts and of groups, are written by hand into a
// reused buffer and sent while they are made. It knows no Raft and no store:
// what it reads and writes is behind the interfaces in api.go.
//
// Where it differs from Alertmanager 0.34, on purpose:
//
//   - A body of [null], and null among a silence's matchers, is answered with
//     400 or 422; Alertmanager drops the connection.
//   - A silence with several matcher sets is listed: "matchers" is its first
//     set, and "matcherSets" has all of them. Alertmanager answers the whole
//     listing with 500. POST /silences takes "matcherSets" too. A client that
//     knows of "matchers" only and sends such a silence back keeps its sets.
//   - Writes without a quorum are answered with 503, Retry-After and a sentence
//     in a JSON string.
//   - Bodies are bounded: 413.
//   - Silences with equal times are listed by ID, so that lists do not flicker.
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

// Options are what an API is made of; all are needed.
type Options struct {
	Alerts     Alerts
	Dispatcher Dispatcher
	Silences   Silences
	Silencer   *intake.Silences
	Intake     Intake
	Status     func() model.Status
	// Config is the active configuration; nil before the first.
	Config func() *intake.Config
	Logger *slog.Logger
	Now    func() time.Time
}

// API is Alertmanager's API v2. It is safe for concurrent use.
type API struct{ opts Options }

// New makes an API.
func New(opts Options) *API { return &API{opts: opts} }

// Register adds the API's routes to g, which is the group of its base path.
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

// read is what every call meets first.
func (a *API) read(h echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		c.Response().Header().Set("Cache-Control", "no-store")
		if err := acceptable(c.Request()); err != nil {
			return err
		}
		return h(c)
	}
}

// write is what a post of a silence meets first. As in Alertmanager, calls with a body
// are answered in JSON whatever the client accepts.
func (a *API) write(h echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		c.Response().Header().Set("Cache-Control", "no-store")
		if err := jsonBody(c.Request()); err != nil {
			return err
		}
		return h(c)
	}
}

// config is the active configuration, or an empty one before the first.
func (a *API) config() *intake.Config {
	if c := a.opts.Config(); c != nil {
		return c
	}
	return &intake.Config{ResolveTimeout: intake.DefaultResolveTimeout}
}

// Alerts are the alerts in this node's memory. *alert.Store is one.
type Alerts interface {
	// Candidates goes through the alerts that may pass the filter, by fingerprint.
	Candidates(alert.Filter) iter.Seq[*alert.Record]
}

// Dispatcher knows where alerts stand. *dispatcher.Dispatcher is one.
type Dispatcher interface {
	Describer(now time.Time) func(*alert.Record) dispatcher.GroupedAlert
	Groups(dispatcher.GroupFilter) []dispatcher.GroupView
}

// Silences are the silences as this node's state has them.
type Silences interface {
	Silence(id string) (*model.Silence, bool)
	Silences() iter.Seq[*model.Silence]
}

// Intake takes posted alerts in. *intake.Door is one.
type Intake interface {
	Take(r *http.Request, version string) (alert.Batch, error)
	// Refused records a post that is refused before Take.
	Refused(r *http.Request, err error)
}

// The answers of GET /status, with their fields in Alertmanager's order.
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

// Codes of faults that are not HTTP statuses. They are answered with 422.
const (
	codeFormat   = 601
	codeRequired = 602
	codeMinItems = 612
)

// fault is an error of the request itself, as the framework under
// Alertmanager's API answers it: an object of code and message.
type fault struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

// Error is the message.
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

// refused is a handler's no: a JSON string.
type refused struct {
	status int
	text   string
}

// Error is the text.
func (r *refused) Error() string { return r.text }

func refusef(status int, format string, args ...any) *refused {
	return &refused{status: status, text: fmt.Sprintf(format, args...)}
}

// Fault answers an error that a handler returned or that routing met. It is the
// API's part of echo's HTTPErrorHandler.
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
		a.opts.Logger.Error("A request failed", "path", c.Request().URL.Path, "err", err)
		return &fault{http.StatusInternalServerError, "internal error; it is in the log"}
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

// ownPath is the request's path without the route prefix.
func ownPath(c echo.Context) string {
	path := c.Request().URL.Path
	if i := strings.Index(path, "/api/v2"); i > 0 {
		return path[i:]
	}
	return path
}

// allowedMethods are the methods of the route, as Alertmanager writes them.
func allowedMethods(c echo.Context) string {
	header, _ := c.Get(echo.ContextKeyHeaderAllow).(string)
	methods := strings.Split(header, ", ")
	methods = slices.DeleteFunc(methods, func(m string) bool { return m == http.MethodOptions })
	slices.Sort(methods)
	return strings.Join(methods, ",")
}

// encode is JSON without a newline and without escapes for HTML.
func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, fmt.Errorf("encode an answer: %w", err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte{'\n'}), nil
}
