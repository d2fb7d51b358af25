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
type UI struct {
	opts Options
	// templates is keyed by file name, without the extension.
	templates map[string]func() *template.Template
	// assetHash changes with the style sheet and the script, so that browsers can cache them.
	assetHash string
	cache     pageCache
}

// tab is an entry of the navigation bar.
type tab struct{ Name, URL string }

var tabs = []tab{
	{"Alerts", "./"},
	{"Silences", "silences"},
	{"Notifications", "notifications"},
	{"Routing", "routing"},
	{"Configuration", "config"},
	{"Cluster", "cluster"},
}

// New returns a UI.
func New(opts Options) (*UI, error) {
	u := &UI{opts: opts, templates: make(map[string]func() *template.Template)}
	for _, name := range []string{"alerts", "group", "comment", "silences", "silence", "notifications", "report", "routing", "config", "cluster", "sign-in", "wall"} {
		files := []string{"web/frame.html", "web/" + name + ".html"}
		if name == "wall" {
			files = slices.Insert(files, 1, "web/alerts.html") // the wall board uses its row templates
		}
		// Parse on first use, to keep startup fast. Must is safe: the files are embedded, and the
		// tests render every view.
		u.templates[name] = sync.OnceValue(func() *template.Template {
			return template.Must(template.New(name).Funcs(u.funcs()).ParseFS(web, files...))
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
	u.assetHash = fmt.Sprintf("%x", sum.Sum64())
	return u, nil
}

func (u *UI) funcs() template.FuncMap {
	return template.FuncMap{
		"age": u.age, "clock": u.clock, "clip": clip, "count": count, "thousands": thousands, "span": timeline.Span, "marked": marked, "linked": linked,
	}
}

// Register adds the routes to g, the group of the route prefix.
func (u *UI) Register(g *echo.Group) {
	gzip := middleware.GzipWithConfig(middleware.GzipConfig{Level: 4, MinLength: 1000})
	g.GET("/", u.getAlerts, gzip)
	g.GET("/group", u.getGroup, gzip)
	g.GET("/ack", u.getAck, gzip)
	g.POST("/ack", u.postAck)
	g.POST("/ack-end", u.endAck)
	g.GET("/note", u.getNote, gzip)
	g.POST("/note", u.postNote)
	g.POST("/note-remove", u.removeNote)
	g.GET("/silences", u.getSilences, gzip)
	g.POST("/silences", u.postSilence)
	g.GET("/silence-new", u.getSilence, gzip)
	g.POST("/silence-expire", u.expireSilence)
	g.POST("/silence-extend", u.extendSilence)
	g.POST("/silence-skip", u.skipWindow)
	g.POST("/silence-renew", u.renewSilence)
	g.GET("/notifications", u.getNotifications, gzip)
	g.GET("/report", u.getReport, gzip)
	g.POST("/receiver-test", u.testReceiver)
	g.GET("/routing", u.getRouting, gzip)
	g.GET("/config", u.getConfig, gzip)
	g.POST("/config-rollback", u.rollBack)
	g.GET("/cluster", u.getCluster, gzip)
	g.GET("/wall", u.getWall, gzip)
	g.GET("/sign-in", u.getSignIn, gzip)
	g.POST("/sign-in", u.postSignIn)
	g.POST("/sign-out", u.signOut)
	g.GET("/app.css", asset("app.css", "text/css; charset=utf-8"), gzip)
	g.GET("/app.js", asset("app.js", "text/javascript; charset=utf-8"), gzip)
	g.GET("/favicon.ico", asset("favicon.svg", "image/svg+xml"))
	g.GET("/favicon.svg", asset("favicon.svg", "image/svg+xml"))
	g.GET("/favicon-critical.svg", asset("favicon-critical.svg", "image/svg+xml"))
}

// asset returns a handler that serves an embedded file.
func asset(name, contentType string) echo.HandlerFunc {
	return func(c echo.Context) error {
		b, err := fs.ReadFile(web, "web/"+name)
		if err != nil {
			return fmt.Errorf("read %s: %w", name, err)
		}
		c.Response().Header().Set("Cache-Control", "public, max-age=86400")
		c.Response().Header().Set("X-Content-Type-Options", "nosniff")
		return c.Blob(http.StatusOK, contentType, b)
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
	User               string
	HasToken, CanWrite bool
	// NeedsName makes the script ask for a name, because no token or user provides one.
	NeedsName       bool
	Version, Assets string
	Body            any
}

// show renders a view and writes it as the response.
func (u *UI) show(c echo.Context, name string, f frame) error {
	body, err := u.render(c.Request().Context(), name, f)
	if err != nil {
		return err
	}
	return u.writePage(c, f.Status, &renderedPage{body, computeETag(body)})
}

func (u *UI) render(ctx context.Context, name string, f frame) ([]byte, error) {
	status, who := u.opts.Status(), access.Actor(ctx)
	f.Now, f.Assets, f.User, f.HasToken = u.opts.Now().UTC(), u.assetHash, cmp.Or(f.User, describeUser(who)), hasToken(who)
	f.NeedsName = access.SignedIn(who) == ""
	if f.CanWrite = access.May(ctx, access.Operator); access.May(ctx, access.Viewer) { // callers without the viewer role see nothing about the cluster
		f.Tabs, f.Health, f.Version = tabs, clusterHealth(&status), status.Build.Version
		for _, n := range otherNodes(&status) {
			f.Nodes = append(f.Nodes, n+u.opts.Prefix+"/")
		}
	}
	var out bytes.Buffer
	if err := u.templates[name]().ExecuteTemplate(&out, "frame", f); err != nil {
		return nil, fmt.Errorf("render view %s: %w", name, err)
	}
	return out.Bytes(), nil
}

// writePage writes a rendered page. A status of 0 means 200, or 304 if the browser's copy is
// current.
func (u *UI) writePage(c echo.Context, status int, page *renderedPage) error {
	h, now := c.Response().Header(), u.opts.Status()
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", contentSecurityPolicy(otherNodes(&now)))
	h.Set("X-Content-Type-Options", "nosniff")
	// With no-referrer, browsers send "Origin: null" with a form. Over plain HTTP that header is
	// the only sign that the form is from this page.
	h.Set("Referrer-Policy", "same-origin")
	if status != 0 {
		return c.HTMLBlob(status, page.body)
	}
	h.Set("ETag", page.etag)
	if c.Request().Header.Get("If-None-Match") == page.etag {
		return c.NoContent(http.StatusNotModified)
	}
	return c.HTMLBlob(http.StatusOK, page.body)
}

// renderedPage is an HTML document with its ETag.
type renderedPage struct {
	body []byte
	etag string
}

// computeETag hashes a page, leaving out the current time and the text of <time> elements. The
// script updates those, so they must not force a reload.
func computeETag(page []byte) string {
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
func describeUser(a model.Actor) string {
	switch {
	case access.SignedIn(a) != "":
		return "signed in as " + clip(access.SignedIn(a))
	case a.Name == "" || a.Name == access.Anonymous:
		return "not signed in"
	default:
		return "local administrator"
	}
}
