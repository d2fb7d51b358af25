package ui

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/respond"
)

// Sessions signs browsers in and out. *access.Gate implements it.
type Sessions interface {
	SignIn(r *http.Request, secret string) (*http.Cookie, error)
	SignOut(r *http.Request) *http.Cookie
}

// signInBody holds the data for sign-in.html.
type signInBody struct {
	// Why tells the user why signing in is needed, or why it failed.
	Why string
	// Next is the view to show after signing in.
	Next string
	// Form is set to show the sign-in form, which is useful only if a token could grant access.
	Form bool
}

func (u *UI) getSignIn(c echo.Context) error {
	return u.show(c, "sign-in", frame{Title: "Sign in", Body: signInBody{Form: true}})
}

func (u *UI) postSignIn(c echo.Context) error {
	next, secret := c.FormValue("next"), c.FormValue("token")
	if secret == "" {
		return u.show(c, "sign-in", frame{Status: http.StatusBadRequest, Title: "Sign in", Body: signInBody{Next: next, Form: true}})
	}
	cookie, err := u.sessions.SignIn(c.Request(), secret)
	if err == nil {
		c.SetCookie(cookie)
		return c.Redirect(http.StatusSeeOther, safeRedirect(next))
	}
	status, reason := http.StatusUnauthorized, err.Error()
	if r, ok := model.AsError(err); ok {
		status, reason = respond.Status(r.Kind), r.Message
	}
	return u.show(c, "sign-in", frame{Status: status, Title: "Sign in", Body: signInBody{Why: "Not signed in: " + reason + ".", Next: next, Form: true}})
}

func (u *UI) signOut(c echo.Context) error {
	c.SetCookie(u.sessions.SignOut(c.Request()))
	return c.Redirect(http.StatusSeeOther, "./")
}

// safeRedirect returns the target as a URL relative to the UI's directory, so that it cannot lead
// to another site.
func safeRedirect(target string) string {
	u, err := url.Parse(target)
	if err != nil || strings.ContainsAny(u.Path, `/\`) {
		return "./"
	}
	return "./" + strings.TrimSuffix(u.EscapedPath()+"?"+u.RawQuery, "?")
}

// ShowDenied responds to a request that the gate has rejected, and offers to sign in.
func (u *UI) ShowDenied(c echo.Context, denied *model.Error) error {
	r := c.Request()
	b := signInBody{Why: denied.Message + ".", Form: respond.Status(denied.Kind) != http.StatusForbidden || access.SignedIn(access.Actor(r.Context())) != ""}
	if !b.Form {
		b.Why += " " + strings.ToUpper(denied.Hint[:1]) + denied.Hint[1:] + "."
	}
	f := frame{Status: respond.Status(denied.Kind), Title: "Sign in"}
	if r.Method == http.MethodGet {
		b.Next = r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:] + "?" + r.URL.RawQuery
	} else {
		f.Toast = &toast{Text: "Not saved: " + denied.Message + "."}
	}
	f.Body = b
	return u.show(c, "sign-in", f)
}
