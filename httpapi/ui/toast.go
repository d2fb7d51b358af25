package ui

import (
	"net/http"
	"net/url"
	"slices"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/text/wording"
)

// toast reports the result of an action.
type toast struct {
	Text string
	// Undo is the URL that reverts the action, or empty.
	Undo string
	// Successor is the ID of a silence to link to, or empty.
	Successor string
}

const (
	// toastCookie carries a toast across a redirect, which may lead to another node. Unlike a query
	// parameter, it does not come back with a reload or a shared link.
	toastCookie = "tocsin_toast"
	// toastTTL is the lifetime of the cookie, in seconds.
	toastTTL = 30
	// maxToast limits the text in bytes, so that the encoded cookie stays below 4 KiB.
	maxToast = 1100
	// backgroundHeader marks the requests of app.js whose toast the user would not see.
	backgroundHeader = "Tocsin-Background"
)

// refusalToast returns the answer to a form whose handler has set no toast. A handler redirects if it succeeds, so
// any view in response to a POST is a refusal. app.js keeps the form open and shows only the toast, so a form that
// has become outdated would seem to do nothing. It returns nil if the view is a form that marks its own problems.
func refusalToast(r *http.Request, view string, f *frame) *toast {
	if r.Method != http.MethodPost || slices.Contains([]string{"silence", "override", "sign-in"}, view) {
		return nil
	}
	if b, ok := f.Body.(commentBody); ok && b.Action == "" {
		return &toast{Text: sentence(b.Lead)}
	}
	return &toast{Text: "Not saved: this form is out of date. Close it and try again."}
}

// leaveToast makes the next view show t.
func leaveToast(c echo.Context, t toast) {
	values := url.Values{"text": {wording.Truncate(t.Text, maxToast)}, "undo": {t.Undo}, "successor": {t.Successor}}
	setToastCookie(c, values.Encode(), toastTTL)
}

// setToastCookie sets no path. The default is the directory of the web UI, even behind a proxy.
func setToastCookie(c echo.Context, value string, maxAge int) {
	c.SetCookie(&http.Cookie{Name: toastCookie, Value: value, MaxAge: maxAge, HttpOnly: true, SameSite: http.SameSiteLaxMode})
}

// takeToast returns the toast that the previous action has left, or nil. No later view shows it again.
func takeToast(c echo.Context) *toast {
	cookie, err := c.Cookie(toastCookie)
	if err != nil || c.Request().Header.Get(backgroundHeader) != "" {
		return nil
	}
	setToastCookie(c, "", -1)
	q, err := url.ParseQuery(cookie.Value)
	if err != nil {
		return nil
	}
	t := &toast{Text: q.Get("text"), Successor: q.Get("successor")}
	if q.Get("undo") != "" {
		t.Undo = safeRedirect(q.Get("undo"))[len("./"):] // another host of the domain can set cookies too
	}
	return t
}
