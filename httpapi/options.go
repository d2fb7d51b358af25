package httpapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/oncall"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/intake"
	"tocsin/httpapi/ui"
	v2 "tocsin/httpapi/v2"
)

// DefaultMaxBodyBytes is the default of Web.MaxBodyBytes.
const DefaultMaxBodyBytes = 32 << 20

// DefaultMaxConnections is the default of Web.MaxConnections.
const DefaultMaxConnections = 4096

// Dispatcher says where alerts stand and takes posted ones in.
type Dispatcher interface {
	v2.Dispatcher
	why.Dispatcher
	// Post must not wait for anything but memory.
	Post([]alert.Alert) alert.PutResult
}

// Options are what a Server is made of.
type Options struct {
	Web Web

	// Alerts are the alerts in memory: *alert.Store is one. Needed.
	Alerts v2.Alerts
	// Dispatcher says where alerts stand and takes posted ones in:
	// *dispatcher.Dispatcher is one. Needed.
	Dispatcher Dispatcher
	// Decoder reads posted alerts: *alert.Decoder is one. Needed.
	Decoder intake.Decoder
	// Silences, Acks and Notes are required.
	Silences *oncall.Silences
	Acks     *oncall.Acks
	Notes    *oncall.Notes
	// Config is the active configuration, nil before the first; Status is the
	// node and its cluster as it sees them now. Both are asked at each request, so
	// they must be cheap. Both are needed.
	Config func() *intake.Config
	Status func() model.Status
	// Versions, Planner, Members, Ledger, Backups, Audit and Receivers serve the admin API.
	// All are needed.
	Versions  admin.Versions
	Planner   admin.Planner
	Members   admin.Members
	Joining   admin.Joining
	Admit     admin.AdmitFunc
	Join      admin.JoinFunc
	Ledger    admin.Ledger
	Backups   admin.Backups
	Audit     admin.Audit
	Receivers admin.Receivers
	// Heartbeats serves the admin API and the Cluster page. Needed.
	Heartbeats admin.Heartbeats
	// CatchUp waits until this node's state includes every acknowledged write. Its error
	// is a *model.Error, or that of access.Reauthorize, which it calls afterwards. Needed.
	CatchUp func(context.Context) error
	// LacksState reports whether this node has joined a cluster but does not have its access policy
	// yet. It must not block. Nil means never.
	LacksState func() bool
	// Keys are the API tokens, and what those without one may do. Needed.
	Keys *access.Store
	// Losses counts the posted alerts that are dropped or repaired; it may be nil.
	Losses *intake.Losses
	// Posts remembers who posts alerts without a token; nil: nobody does.
	Posts *access.PosterLog
	// Changes remembers what changed about alerts; nil: nobody does.
	Changes *event.History

	// Revision is for ui.Options. Needed.
	Revision func() uint64
	// Partner is that of admin.Options.
	Partner func(sums []byte) (any, error)
	// Doctor gathers the facts that admin's GET /doctor returns; nil: none.
	Doctor func(context.Context) any
	// Reload is POST /-/reload; its error is shown to the caller. Needed.
	Reload func(context.Context) error
	// Ready says why this node cannot take alerts; nil: it can. Needed.
	Ready func() error

	// Gatherer serves /metrics; nil: there is no such path.
	Gatherer prometheus.Gatherer
	// Registerer takes the HTTP metrics; nil: none.
	Registerer prometheus.Registerer
	Logger     *slog.Logger
	// Now is the wall clock; nil means time.Now.
	Now func() time.Time
}

// Web holds the settings of the HTTP server. The zero value is valid.
type Web struct {
	// ExternalURL is the URL under which users reach this node. It may be nil.
	ExternalURL *url.URL
	// RoutePrefix is prepended to all routes. It defaults to the path of ExternalURL.
	RoutePrefix string
	// GetConcurrency limits concurrent GET requests. If it is not positive, the limit is GOMAXPROCS
	// or 8, whichever is larger.
	GetConcurrency int
	// MaxConnections limits the connections from the network. At the limit, a new connection evicts
	// the one that has been idle longest. If it is not positive, DefaultMaxConnections applies.
	MaxConnections int
	// Timeout limits the duration of every request, if it is positive.
	Timeout time.Duration
	// MaxBodyBytes limits the size of a request body. If it is not positive, DefaultMaxBodyBytes
	// applies.
	MaxBodyBytes int64
	// CORSOrigin is a regular expression, anchored at both ends, for the origins from which
	// browsers may call API v2. If it is empty, none may.
	CORSOrigin string
	// CookieDomain is the domain whose hosts share the session cookie. It may be empty.
	CookieDomain string
	// ConfigFile is the path of exporter-toolkit's file for TLS, users and headers. It may be
	// empty.
	ConfigFile string
	// Pprof enables Go's profiling endpoints under /debug/pprof.
	Pprof bool
}

// ErrOptions is returned by New for incomplete or invalid Options.
var ErrOptions = errors.New("invalid HTTP server options")

func (o *Options) validate() error {
	for name, missing := range map[string]bool{
		"Alerts": o.Alerts == nil, "Dispatcher": o.Dispatcher == nil, "Decoder": o.Decoder == nil, "Notes": o.Notes == nil,
		"Silences": o.Silences == nil, "Acks": o.Acks == nil, "Config": o.Config == nil,
		"Status": o.Status == nil, "Versions": o.Versions == nil, "Planner": o.Planner == nil, "Members": o.Members == nil, "Joining": o.Joining == nil,
		"Ledger": o.Ledger == nil, "Backups": o.Backups == nil, "Audit": o.Audit == nil, "Receivers": o.Receivers == nil, "Heartbeats": o.Heartbeats == nil, "Keys": o.Keys == nil, "Reload": o.Reload == nil, "Revision": o.Revision == nil, "Ready": o.Ready == nil,
		"CatchUp": o.CatchUp == nil,
	} {
		if missing {
			return fmt.Errorf("%w: %s is not set", ErrOptions, name)
		}
	}
	if _, err := o.Web.origin(); err != nil {
		return err
	}
	return nil
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Web.MaxBodyBytes <= 0 {
		o.Web.MaxBodyBytes = DefaultMaxBodyBytes
	}
	if o.Web.MaxConnections <= 0 {
		o.Web.MaxConnections = DefaultMaxConnections
	}
	if o.Web.GetConcurrency <= 0 {
		o.Web.GetConcurrency = max(runtime.GOMAXPROCS(0), 8)
	}
	return o
}

// prefix returns the route prefix without a trailing slash, such as "" or "/am".
func (w *Web) prefix() string {
	p := w.RoutePrefix
	if p == "" && w.ExternalURL != nil {
		p = w.ExternalURL.Path
	}
	if p = strings.Trim(p, "/"); p == "" {
		return ""
	}
	return "/" + p
}

// origin compiles CORSOrigin. It returns nil if CORSOrigin is empty.
func (w *Web) origin() (*regexp.Regexp, error) {
	if w.CORSOrigin == "" {
		return nil, nil
	}
	re, err := regexp.Compile("^(?:" + w.CORSOrigin + ")$")
	if err != nil {
		return nil, fmt.Errorf("%w: CORS origin: %w", ErrOptions, err)
	}
	return re, nil
}

func (o *Options) v2(door *intake.Door) v2.Options {
	return v2.Options{
		Alerts: o.Alerts, Dispatcher: o.Dispatcher, Silences: o.Silences, Silencer: o.Silences,
		Ingester: door, Status: o.Status, Config: o.Config,
		Logger: o.Logger, Now: o.Now,
	}
}

func (o *Options) teams() config.Teams {
	if c := o.Config(); c != nil {
		return c.Teams
	}
	return nil
}

func (o *Options) admin() admin.Options {
	return admin.Options{
		Status: o.Status, Doctor: o.Doctor, Members: o.Members, Joining: o.Joining, Admit: o.Admit, Join: o.Join, Backups: o.Backups,
		Versions: o.Versions, Planner: o.Planner, Teams: o.teams, Receivers: o.Receivers, Heartbeats: o.Heartbeats,
		Groups: o.Dispatcher.Groups, Acks: o.Acks, Notes: o.Notes, Why: o.why(), Silences: o.Silences.Silences,
		Ledger: o.Ledger, Partner: o.Partner, Audit: o.Audit, Keys: o.Keys, Posts: o.Posts,
		Now: o.Now, Logger: o.Logger,
	}
}

// why gives the same story to the pages and to the API.
func (o *Options) why() *why.Explainer {
	return why.New(why.Options{
		Dispatcher: o.Dispatcher, Silence: o.Silences.Silence, Acks: o.Acks.Of, History: o.Ledger.Deliveries, Entries: o.Ledger.Entries, Changes: o.Changes,
		Notes: o.Notes.Of, Teams: o.teams, Losses: o.Losses.Recent, Status: o.Status, Logger: o.Logger, Now: o.Now,
	})
}

func (o *Options) ui(gate ui.Sessions) ui.Options {
	return ui.Options{
		Notes:      o.Notes,
		Why:        o.why(),
		Dispatcher: o.Dispatcher, Silences: o.Silences, Silencer: o.Silences, Acks: o.Acks, Status: o.Status, Versions: o.Versions, Planner: o.Planner, Receivers: o.Receivers, Sessions: gate,
		History: o.Ledger.Deliveries, Audit: o.Audit.Audit, Heartbeats: o.Heartbeats.List,
		Entries: o.Ledger.Entries, Prefix: o.Web.prefix(), Revision: o.Revision, Logger: o.Logger, Now: o.Now,
	}
}
