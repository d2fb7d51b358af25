// Package ui is the pages that people on call look at first: what is wrong, how bad it
// is, who was notified, and why or why not. They are made on the server and read well
// without a script, on a telephone at night. The one script asks again every second or two
// and changes what differs.
//
// It owns its templates, its style and its script, which are in the program (folder web).
// It knows the rest of the node through the interfaces in page.go. What was sent, what will
// be and why is explained by package why, never worked out here. Each list is
// bounded, and says how to see the rest. No secret of the configuration is on a page.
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

// Silences are the silences as this node's state has them.
type Silences interface {
	Silences() iter.Seq[*model.Silence]
}

// Versions knows the version of the configuration in force; nil before the
// first.
type Versions interface {
	Active() *model.ConfigVersion
	// Version finds any version that is kept, History is at most limit of them, newest
	// first.
	Version(rev uint64) (*model.ConfigVersion, bool, error)
	History(limit int) ([]*model.ConfigVersion, error)
	// Check finds what is wrong with a version of which only texts are set, Apply has all
	// nodes run it if version baseRev is active (0: any).
	Check(context.Context, *model.ConfigVersion) config.Problems
	Apply(ctx context.Context, actor model.Actor, v *model.ConfigVersion, baseRev uint64) (uint64, error)
}

// Options are what Pages are made of; all are needed.
type Options struct {
	Dispatcher why.Dispatcher
	// Why explains why somebody was notified, or no one.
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
	// Audit returns what people did, newest first.
	Audit    func(model.AuditQuery) ([]model.AuditRow, error)
	Status   func() model.Status
	Sessions Sessions
	// Prefix is the route prefix, without a slash at its end.
	Prefix string
	// Revision grows whenever alerts, silences, the configuration or what receivers know
	// change. What time alone changes is not counted.
	Revision func() uint64
	Logger   *slog.Logger
	Now      func() time.Time
}

//go:embed web
var embedded embed.FS

// web is the folder of templates, style and script. It is only read.
var web fs.FS = embedded

// Pages are the pages of a node. Their links are relative, because a proxy may serve them
// under a path that the node does not know. It is safe for concurrent use.
type Pages struct {
	opts Options
	// templates are by the name of their file.
	templates map[string]func() *template.Template
	// assets changes with the style and the script, so that browsers may keep them.
	assets string
	shared shared
}

// tab is a page that the navigation leads to.
type tab struct{ Name, Address string }

var tabs = []tab{ // only read
	{"Alerts", "./"},
	{"Silences", "silences"},
	{"Notifications", "notifications"},
	{"Routing", "routing"},
	{"Configuration", "config"},
	{"Cluster", "cluster"},
}

// New makes the pages.
func New(opts Options) (*Pages, error) {
	p := &Pages{opts: opts, templates: make(map[string]func() *template.Template)}
	for _, name := range []string{"alerts", "group", "comment", "silences", "silence", "notifications", "report", "routing", "config", "cluster", "sign-in", "wall"} {
		files := []string{"web/frame.html", "web/" + name + ".html"}
		if name == "wall" {
			files = slices.Insert(files, 1, "web/alerts.html") // it has the same rows
		}
		// Parsed at first use, to keep the start short. The files are embedded, and tests show every page.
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

// Register adds the pages' routes to g, the group of the route prefix.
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

// asset answers with a file of the program.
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

// frame is what is around each page.
type frame struct {
	Title, Tab string
	Tabs       []tab
	Now        time.Time
	Health     health
	// Critical: the tab's icon is red. Live: the page asks again by itself. Pane: there is
	// room for one alert beside the list.
	Critical, Live, Pane bool
	// Wall: it hangs on a wall, and has nothing around its content.
	Wall bool
	// Nodes are where other nodes have these pages.
	Nodes []string
	// Status is that of the answer; 0 means 200. Toast says what was done before.
	Status int
	Toast  *toast
	// User says who asks. Signed: he can sign out. May: he may change silences.
	User        string
	Signed, May bool
	// Nameless: the script has to ask for a name, because no token or user gives one.
	Nameless        bool
	Version, Assets string
	Body            any
}

// show makes a page and answers with it.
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
	if f.May = access.May(ctx, access.Operator); access.May(ctx, access.Viewer) { // others see nothing of the cluster
		f.Tabs, f.Health, f.Version = tabs, healthOf(&status), status.Build.Version
		for _, n := range otherNodes(&status) {
			f.Nodes = append(f.Nodes, n+p.opts.Prefix+"/")
		}
	}
	var out bytes.Buffer
	if err := p.templates[name]().ExecuteTemplate(&out, "frame", f); err != nil {
		return nil, fmt.Errorf("make the page %s: %w", name, err)
	}
	return out.Bytes(), nil
}

// answer answers with a page; status 0 means 200. A browser that has it already gets 304:
// times that only went on do not count.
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

// made is a page with its tag.
type made struct {
	body []byte
	tag  string
}

// tagOf is a hash of a page without the time at its top and the texts of times.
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

// userOf says who is signed in.
func userOf(a model.Actor) string {
	switch {
	case access.SignedIn(a) != "":
		return "signed in as " + clip(access.SignedIn(a))
	case a.Name == "" || a.Name == access.Anonymous:
		return "not signed in"
	default:
		return "this machine's administrator"
	}
}
