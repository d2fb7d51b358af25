package ui

import (
	"embed"
	"fmt"
	"hash/fnv"
	"html/template"
	"io/fs"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/text/wording"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/report"
)

// web holds the templates, the style sheets and the script.
//
//go:embed web
var web embed.FS

// UI serves the web UI. Its links are relative, because a proxy may serve it under a path that the
// node does not know. It is safe for concurrent use.
type UI struct {
	// Docs supplies the help topics. It may be nil, and must not change after Register.
	Docs Docs

	svc      *backend.Services
	sessions Sessions
	prefix   string
	logger   *slog.Logger
	now      func() time.Time

	// templates is keyed by file name, without the extension.
	templates map[string]func() *template.Template
	// assetHash is a hash of the style sheet and the script. It is part of their URLs, so that
	// browsers can cache them safely.
	assetHash string
	cache     pageCache
	attempts  attempts
	// expiryDetails spares an open view of a silence from scanning the audit log at each poll.
	expiryDetails *lru.Cache[silenceVersion, string]
	// summarize reads a part of the history at the given time.
	summarize func(history.Query, time.Time) (*report.Summary, error)
}

// tab is an entry of the navigation bar.
type tab struct{ Name, URL string }

var tabs = []tab{
	{"Alerts", "./"},
	{"History", "history"},
	{"Silences", "silences"},
	{"On call", "on-call"},
	{"Notifications", "notifications"},
	{"Routing", "routing"},
	{"Configuration", "config"},
	{"Cluster", "cluster"},
	{"Docs", "docs"},
}

// New returns a UI that calls svc. prefix is the route prefix, without a trailing slash.
func New(svc *backend.Services, sessions Sessions, prefix string, logger *slog.Logger, now func() time.Time) (*UI, error) {
	u := &UI{
		svc: svc, sessions: sessions, prefix: prefix, logger: logger, now: now,
		templates: make(map[string]func() *template.Template),
		summarize: func(q history.Query, now time.Time) (*report.Summary, error) { return report.Read(svc, q, now) },
	}
	pages := []string{
		"alerts", "group", "messages", "comment", "silences", "silence", "silence-detail", "on-call", "override",
		"notifications", "history", "routing", "config", "cluster", "docs", "sign-in", "wall", "blank",
	}
	for _, name := range pages {
		files := []string{"web/frame.html", "web/" + name + ".html"}
		if name == "wall" {
			files = slices.Insert(files, 1, "web/alerts.html") // the wall board uses its row templates
		}
		if name == "wall" || name == "alerts" {
			files = slices.Insert(files, 1, "web/group.html") // for the pane
		}
		// Parse on first use, to keep startup fast.
		u.templates[name] = sync.OnceValue(func() *template.Template {
			return mustParse(u.funcs(), files...)
		})
	}
	var err error
	if u.attempts.recent, err = simplelru.NewLRU[submission, *attempt](maxSubmissions, nil); err != nil {
		return nil, fmt.Errorf("create the cache of submissions: %w", err)
	}
	if u.expiryDetails, err = lru.New[silenceVersion, string](maxExpiryDetails); err != nil {
		return nil, fmt.Errorf("create the cache of expired silences: %w", err)
	}
	sum := fnv.New64a()
	for _, name := range []string{"app.css", "history.css", "app.js", "wall.js"} {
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
		"isShadow": func() bool { return u.svc.IsShadow },
		"reword":   func(text string) string { return wording.InShadow(u.svc.IsShadow, text) },
		"isFuture": func(t time.Time) bool { return t.After(u.now()) },
		"zoned":    func(t time.Time) string { return t.Format(zonedLayout) },

		"age":           u.age,
		"clock":         u.clock,
		"clip":          clip,
		"code":          codeElement,
		"count":         count,
		"thousands":     wording.Thousands,
		"span":          wording.Duration,
		"markCode":      markCode,
		"markTimes":     u.markTimes,
		"linkify":       linkify,
		"linkTopics":    linkTopics,
		"shiftTime":     shiftTime,
		"indentRequest": notify.IndentRequest,
		"separator":     describe.Separator,
		"displayName":   wording.Integration,
	}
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
		return send(c, http.StatusOK, contentType, b)
	}
}
