package ui

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// frame holds the data for frame.html, the layout around every view.
type frame struct {
	Title, Tab string
	Tabs       []tab
	Now        time.Time
	Health     health
	// Root leads from the view's URL to the root of the web UI. It is "../" for a help topic, and
	// otherwise empty.
	Root string
	// Critical turns the favicon red. Live makes the view refresh itself. Pane adds a side pane for
	// one group.
	Critical, Live, Pane bool
	// Open is the group in the pane, or nil.
	Open *groupBody
	// Wall selects the wall board layout, which has no navigation.
	Wall bool
	// WallURL leads to the wall board with the view's search. It is empty outside the alerts view.
	WallURL string
	// Nodes are the base URLs of the web UI on the other nodes, without a scheme.
	Nodes []string
	// Status is the HTTP status; 0 means 200. Toast reports the result of the previous action.
	Status int
	Toast  *toast
	// User describes the caller. CanSignOut is set if the caller has a session. CanWrite is set if
	// the caller may change silences.
	User                 string
	CanSignOut, CanWrite bool
	// OffersSignIn puts a button in the header, for a caller who needs to sign in to act.
	OffersSignIn bool
	// LinksToAPI is unset if the API would refuse the browser, because it accepts no session cookie.
	LinksToAPI bool
	// NeedsName makes app.js ask for the user's name. It is set if the caller is not signed in.
	NeedsName       bool
	Version, Assets string
	Body            any
	// filter limits the banners about receivers. If it is nil, the caller's teams do.
	filter *alertQuery
}

// Team returns the teams that the view is limited to, as the parameter "team" names them, or "".
func (f frame) Team() string {
	if f.filter == nil || f.filter.Team == allTeams {
		return ""
	}
	return f.filter.Team
}

// show renders a view and writes it as the response.
func (u *UI) show(c echo.Context, name string, f frame) error {
	f.Toast = cmp.Or(f.Toast, refusalToast(c.Request(), name, &f), takeToast(c))
	page, err := u.render(c.Request().Context(), name, f)
	if err != nil {
		return err
	}
	return writePage(c, f.Status, page)
}

func (u *UI) render(ctx context.Context, name string, f frame) (*renderedPage, error) {
	status, actor := u.svc.Status(), access.Actor(ctx)
	nodes := otherNodes(&status)
	f.Now = u.now().UTC()
	f.Assets = u.assetHash
	f.User = cmp.Or(f.User, describeUser(actor))
	f.CanSignOut = access.CanSignOut(ctx)
	f.LinksToAPI = !f.CanSignOut || access.AnonymousMay(ctx, access.Viewer)
	f.NeedsName = access.SignedIn(actor) == ""
	_, f.CanWrite = callerAt(ctx, onCallPolicy)
	f.OffersSignIn = f.NeedsName && !f.CanWrite && name != "sign-in"
	if access.May(ctx, access.Viewer) { // callers without the viewer role see nothing about the cluster
		f.Tabs = tabs
		f.Health = clusterHealth(&status)
		f.Version = status.Build.Version
		if f.Health.IsUnconfirmed && (f.Wall || f.Pane || name == "group") {
			f.Health.Notices = slices.Insert(f.Health.Notices, 0, unconfirmedNotice)
		}
		filter := cmp.Or(f.filter, u.startAtOwnTeams(ctx, &alertQuery{}))
		f.Health.Notices = append(u.limitNotices(filter), f.Health.Notices...)
		f.Health.Failures = u.failureNotices(u.failuresFor(ctx, filter, status.Node.Failing))
		for _, n := range nodes {
			f.Nodes = append(f.Nodes, n+u.prefix+"/")
		}
	}
	var out bytes.Buffer
	if err := u.templates[name]().ExecuteTemplate(&out, "frame", f); err != nil {
		return nil, fmt.Errorf("render view %s: %w", name, err)
	}
	return newRenderedPage(out.Bytes(), contentSecurityPolicy(nodes)), nil
}

// writePage writes a rendered page. A status of 0 means 200, or 304 if the browser's copy is
// current.
func writePage(c echo.Context, status int, page *renderedPage) error {
	h := c.Response().Header()
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", page.policy)
	h.Set("X-Content-Type-Options", "nosniff")
	// Do not use no-referrer, which makes browsers send "Origin: null" with a form. Over plain
	// HTTP, the cross-origin check needs Origin to recognize forms from this page.
	h.Set("Referrer-Policy", "same-origin")
	if status == 0 {
		h.Set("ETag", page.etag)
		if c.Request().Header.Get("If-None-Match") == page.etag {
			return c.NoContent(http.StatusNotModified)
		}
	}
	return send(c, cmp.Or(status, http.StatusOK), echo.MIMETextHTMLCharsetUTF8, page.head, fillTokens(page.tail, tokenOf(c.Request())))
}

// renderedPage is an HTML document with its ETag and content security policy. It is immutable.
type renderedPage struct {
	// head is the same in every response, so that a cached page is not copied. tail holds the footer and
	// the tokens.
	head, tail   []byte
	etag, policy string
	// frame is what a cached page was rendered from.
	frame frame
}

func newRenderedPage(body []byte, policy string) *renderedPage {
	cut := min(max(0, bytes.LastIndex(body, []byte("</main>"))), max(0, bytes.Index(body, []byte(emptyToken))))
	return &renderedPage{head: body[:cut], tail: body[cut:], etag: computeETag(body), policy: policy}
}

// computeETag hashes a page, leaving out the current time and the text of <time> elements. app.js
// updates these itself, so a change in them must not force a reload.
func computeETag(page []byte) string {
	h := xxhash.New()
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
		_, _ = h.Write(page[:i+text])
		page = page[i+end:]
	}
	_, _ = h.Write(page)
	return fmt.Sprintf(`W/"%x"`, h.Sum64())
}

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

// getFrame serves the frame without a view. app.js polls it for the views that are too costly to refresh.
func (u *UI) getFrame(c echo.Context) error {
	f := frame{Title: "Status"}
	if c.QueryParam("root") != "" {
		f.Root = "../"
	}
	return u.show(c, "blank", f)
}

// buildURL returns the relative URL of a view. params holds the query, as alternating names and
// values.
func buildURL(page string, params ...string) string {
	q := url.Values{}
	for i := 0; i+1 < len(params); i += 2 {
		q.Set(params[i], params[i+1])
	}
	return strings.TrimSuffix(page+"?"+q.Encode(), "?")
}
