package ui

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"fmt"
	"hash/fnv"
	"html/template"
	"io/fs"
	"iter"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/labstack/echo/v4/middleware"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/oncall"
	"tocsin/dispatcher/why"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// Silences provides the silences in this node's state.
type Silences interface {
	Silences() iter.Seq[*model.Silence]
}

// Versions provides the versions of the configuration.
type Versions interface {
	// Active returns the active version, or nil if there is none yet.
	Active() *model.ConfigVersion
	// Version returns a retained version.
	Version(rev uint64) (*model.ConfigVersion, bool, error)
	// History returns at most limit versions, newest first.
	History(limit int) ([]*model.ConfigVersion, error)
	// Check validates a version of which only the texts are set.
	Check(context.Context, *model.ConfigVersion) config.Problems
	// Apply makes v the active version if baseRev is the active one. A baseRev of 0 matches any.
	Apply(ctx context.Context, actor model.Actor, v *model.ConfigVersion, baseRev uint64) (uint64, error)
}

// Options configures the web UI. All fields are required.
type Options struct {
	Dispatcher why.Dispatcher
	// Why explains why a notification was or was not sent.
	Why        *why.Explainer
	Silences   Silences
	Silencer   *oncall.Silences
	Acks       *oncall.Acks
	Notes      *oncall.Notes
	Versions   Versions
	Planner    Planner
	Receivers  Receivers
	History    History
	Entries    Entries
	Heartbeats func() model.Heartbeats
	// Audit returns audit entries, newest first.
	Audit    func(model.AuditQuery) ([]model.AuditRow, error)
	Status   func() model.Status
	Sessions Sessions
	// Prefix is the route prefix, without a trailing slash.
	Prefix string
	// Revision increases whenever alerts, silences, the configuration or the ledger change. It does
	// not change merely because time passes.
	Revision func() uint64
	Logger   *slog.Logger
	Now      func() time.Time
}

//go:embed web
var embedded embed.FS

// web holds the templates, the style sheet and the script.
var web fs.FS = embedded

// UI serves the web UI. Its links are relative, because a proxy may serve it under a path that the
// node does not know. It is safe for concurrent use.
type Pages struct {
	opts Options
	// templates is keyed by file name, without the extension.
	templates map[string]func() *template.Template
	// assetHash changes with the style sheet and the script, so that browsers can cache them.
	assets string
	shared shared
}

// tab is an entry of the navigation bar.
type tab struct{ Name, Address string }

var tabs = []tab{
	{"Alerts", "./"},
	{"Silences", "silences"},
	{"Notifications", "notifications"},
	{"Routing", "routing"},
	{"Configuration", "config"},
	{"Cluster", "cluster"},
}

// New returns a UI.
func New(opts Options) (*Pages, error) {
	p := &Pages{opts: opts, templates: make(map[string]func() *template.Template)}
	for _, name := range []string{"alerts", "group", "comment", "silences", "silence", "notifications", "report", "routing", "config", "cluster", "sign-in", "wall"} {
		files := []string{"web/frame.html", "web/" + name + ".html"}
		if name == "wall" {
			files = slices.Insert(files, 1, "web/alerts.html") // the wall board uses its row templates
		}
		// Parse on first use, to keep startup fast. Must is safe: the files are embedded, and the
		// tests render every view.
		p.templates[name] = sync.OnceValue(func() *template.Template {
			return template.Must(template.New(name).Funcs(p.funcs()).ParseFS(web, files...))
		})
	}
	sum := fnv.New64a()
	for _, name := range []string{"app.css", "app.js"} {
		b, err := fs.ReadFile(web, "web/"+name)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		sum.Write(b)
	}
	p.assets = fmt.Sprintf("%x", sum.Sum64())
	return p, nil
}

func (p *Pages) funcs() template.FuncMap {
	return template.FuncMap{
		"age": p.age, "clock": p.clock, "clip": clip, "count": count, "thousands": thousands, "span": timeline.Span, "marked": marked, "linked": linked,
	}
}

// Register adds the routes to g, the group of the route prefix.
func (p *Pages) Register(g *echo.Group) {
	zip := middleware.GzipWithConfig(middleware.GzipConfig{Level: 4, MinLength: 1000})
	g.GET("/", p.getAlerts, zip)
	g.GET("/group", p.getGroup, zip)
	g.GET("/ack", p.getAck, zip)
	g.POST("/ack", p.acknowledge)
	g.POST("/ack-end", p.endAck)
	g.GET("/note", p.getNote, zip)
	g.POST("/note", p.postNote)
	g.POST("/note-remove", p.removeNote)
	g.GET("/silences", p.getSilences, zip)
	g.POST("/silences", p.postSilence)
	g.GET("/silence-new", p.getSilence, zip)
	g.POST("/silence-expire", p.expireSilence)
	g.POST("/silence-extend", p.extendSilence)
	g.POST("/silence-skip", p.skipWindow)
	g.POST("/silence-renew", p.renewSilence)
	g.GET("/notifications", p.getNotifications, zip)
	g.GET("/report", p.getReport, zip)
	g.POST("/receiver-test", p.testReceiver)
	g.GET("/routing", p.getRouting, zip)
	g.GET("/config", p.getConfig, zip)
	g.POST("/config-rollback", p.rollBack)
	g.GET("/cluster", p.getCluster, zip)
	g.GET("/wall", p.getWall, zip)
	g.GET("/sign-in", p.getSignIn, zip)
	g.POST("/sign-in", p.postSignIn)
	g.POST("/sign-out", p.signOut)
	g.GET("/app.css", asset("app.css", "text/css; charset=utf-8"), zip)
	g.GET("/app.js", asset("app.js", "text/javascript; charset=utf-8"), zip)
	g.GET("/favicon.ico", asset("favicon.svg", "image/svg+xml"))
	g.GET("/favicon.svg", asset("favicon.svg", "image/svg+xml"))
	g.GET("/favicon-critical.svg", asset("favicon-critical.svg", "image/svg+xml"))
}

// asset returns a handler that serves an embedded file.
func asset(name, kind string) echo.HandlerFunc {
	return func(c echo.Context) error {
		b, err := fs.ReadFile(web, "web/"+name)
		if err != nil {
			return fmt.Errorf("read %s: %w", name, err)
		}
		c.Response().Header().Set("Cache-Control", "public, max-age=86400")
		c.Response().Header().Set("X-Content-Type-Options", "nosniff")
		return c.Blob(http.StatusOK, kind, b)
	}
}

// frame holds the data for frame.html, the layout around every view.
type frame struct {
	Title, Tab string
	Tabs       []tab
	Now        time.Time
	Health     health
	// Critical turns the favicon red. Live makes the view refresh itself. Pane adds a side pane for
	// one group.
	Critical, Live, Pane bool
	// Wall selects the wall board layout, which has no navigation.
	Wall bool
	// Nodes are the base URLs of the web UI on the other nodes, without a scheme.
	Nodes []string
	// Status is the HTTP status; 0 means 200. Toast reports the result of the previous action.
	Status int
	Toast  *toast
	// User describes the caller. HasToken is set if the caller can sign out, and CanWrite if the
	// caller may change silences.
	User        string
	Signed, May bool
	// NeedsName makes the script ask for a name, because no token or user provides one.
	Nameless        bool
	Version, Assets string
	Body            any
}

// show renders a view and writes it as the response.
func (p *Pages) show(c echo.Context, name string, f frame) error {
	body, err := p.render(c.Request().Context(), name, f)
	if err != nil {
		return err
	}
	return p.answer(c, f.Status, &made{body, tagOf(body)})
}

func (p *Pages) render(ctx context.Context, name string, f frame) ([]byte, error) {
	status, who := p.opts.Status(), access.Actor(ctx)
	f.Now, f.Assets, f.User, f.Signed = p.opts.Now().UTC(), p.assets, cmp.Or(f.User, userOf(who)), hasToken(who)
	f.Nameless = access.SignedIn(who) == ""
	if f.May = access.May(ctx, access.Operator); access.May(ctx, access.Viewer) { // callers without the viewer role see nothing about the cluster
		f.Tabs, f.Health, f.Version = tabs, healthOf(&status), status.Build.Version
		for _, n := range otherNodes(&status) {
			f.Nodes = append(f.Nodes, n+p.opts.Prefix+"/")
		}
	}
	var out bytes.Buffer
	if err := p.templates[name]().ExecuteTemplate(&out, "frame", f); err != nil {
		return nil, fmt.Errorf("render view %s: %w", name, err)
	}
	return out.Bytes(), nil
}

// writePage writes a rendered page. A status of 0 means 200, or 304 if the browser's copy is
// current.
func (p *Pages) answer(c echo.Context, status int, page *made) error {
	h, now := c.Response().Header(), p.opts.Status()
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", policyFor(otherNodes(&now)))
	h.Set("X-Content-Type-Options", "nosniff")
	// With no-referrer, browsers send "Origin: null" with a form. Over plain HTTP that header is
	// the only sign that the form is from this page.
	h.Set("Referrer-Policy", "same-origin")
	if status != 0 {
		return c.HTMLBlob(status, page.body)
	}
	h.Set("ETag", page.tag)
	if c.Request().Header.Get("If-None-Match") == page.tag {
		return c.NoContent(http.StatusNotModified)
	}
	return c.HTMLBlob(http.StatusOK, page.body)
}

// renderedPage is an HTML document with its ETag.
type made struct {
	body []byte
	tag  string
}

// computeETag hashes a page, leaving out the current time and the text of <time> elements. The
// script updates those, so they must not force a reload.
func tagOf(page []byte) string {
	h := fnv.New64a()
	if i := bytes.Index(page, []byte("<head>")); i > 0 {
		page = page[i:]
	}
	for {
		i := bytes.Index(page, []byte("<time"))
		if i < 0 {
			break
		}
		text := bytes.IndexByte(page[i:], '>')
		end := bytes.Index(page[i:], []byte("</time>"))
		if text < 0 || end < text {
			break
		}
		h.Write(page[:i+text])
		page = page[i+end:]
	}
	h.Write(page)
	return fmt.Sprintf(`W/"%x"`, h.Sum64())
}

func hasToken(a model.Actor) bool { return strings.HasPrefix(a.Name, "token:") }

// describeUser returns the footer's description of the caller.
func userOf(a model.Actor) string {
	switch {
	case access.SignedIn(a) != "":
		return "signed in as " + clip(access.SignedIn(a))
	case a.Name == "" || a.Name == access.Anonymous:
		return "not signed in"
	default:
		return "local administrator"
	}
}
