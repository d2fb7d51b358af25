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
	SignOut(r *http.Request) (*http.Cookie, error)
	ProviderLink(next string) (provider, link string)
	StartSignIn(w http.ResponseWriter, r *http.Request, next string) (target string, err error)
	FinishSignIn(w http.ResponseWriter, r *http.Request) (access.SignInResult, error)
}

// signInBody holds the data for sign-in.html.
type signInBody struct {
	// Why tells the user why signing in is needed, or why it failed.
	Why string
	// Next is the view to show after signing in.
	Next string
	// Form is set to show the sign-in form, which is useful only if a token could grant access.
	Form bool
	// Provider names the sign-in provider, and ProviderLink starts a sign-in with it. Both may be
	// empty.
	Provider, ProviderLink string
	// Continue is the URL of the next view, for a user who is signed in and has read Why.
	Continue string
}

// showSignIn shows the sign-in view with the body b.
func (u *UI) showSignIn(c echo.Context, f frame, b signInBody) error {
	b.Provider, b.ProviderLink = u.sessions.ProviderLink(b.Next)
	f.Title, f.Body = "Sign in", b
	return u.show(c, "sign-in", f)
}

func (u *UI) getSignIn(c echo.Context) error {
	b := signInBody{Form: true, Next: referringView(c)}
	if c.QueryParam("signed_out") == "here" {
		b.Why = "This browser is signed out. " +
			"The other nodes accept a copy of its cookie until this node can tell them, which it tries every few seconds."
	}
	return u.showSignIn(c, frame{}, b)
}

func (u *UI) postSignIn(c echo.Context) error {
	next, secret := c.FormValue("next"), c.FormValue("token")
	if secret == "" {
		return u.showSignIn(c, frame{Status: http.StatusBadRequest}, signInBody{Next: next, Form: true})
	}
	cookie, err := u.sessions.SignIn(c.Request(), secret)
	if err == nil {
		c.SetCookie(cookie)
		return c.Redirect(http.StatusSeeOther, safeRedirect(next))
	}
	return u.showSignInError(c, next, err)
}

// startSignIn sends the browser to the sign-in provider.
func (u *UI) startSignIn(c echo.Context) error {
	next := c.QueryParam("next")
	target, err := u.sessions.StartSignIn(c.Response(), c.Request(), next)
	if err != nil {
		return u.showSignInError(c, next, err)
	}
	c.Response().Header().Set("Cache-Control", "no-store")
	return c.Redirect(http.StatusSeeOther, target)
}

// finishSignIn receives the browser back from the sign-in provider.
func (u *UI) finishSignIn(c echo.Context) error {
	result, err := u.sessions.FinishSignIn(c.Response(), c.Request())
	switch {
	case err != nil:
		return u.showSignInError(c, result.Next, err)
	case result.Warning != "":
		return u.showSignIn(c, frame{Status: http.StatusOK}, signInBody{Why: result.Warning, Continue: safeRedirect(result.Next)})
	}
	c.Response().Header().Set("Cache-Control", "no-store")
	return c.Redirect(http.StatusSeeOther, safeRedirect(result.Next))
}

func (u *UI) showSignInError(c echo.Context, next string, err error) error {
	status, reason := http.StatusUnauthorized, err.Error()
	if r, ok := model.AsError(err); ok {
		status, reason = respond.Status(r.Kind), r.Message
	}
	return u.showSignIn(c, frame{Status: status}, signInBody{Why: "Not signed in: " + reason + ".", Next: next, Form: true})
}

func (u *UI) signOut(c echo.Context) error {
	cookie, err := u.sessions.SignOut(c.Request())
	c.SetCookie(cookie)
	if err != nil {
		// A page for this request would still show its caller as signed in.
		return c.Redirect(http.StatusSeeOther, "sign-in?signed_out=here")
	}
	return c.Redirect(http.StatusSeeOther, "./")
}

// safeRedirect returns the target as a URL relative to the UI's directory, so that it cannot lead
// to another site.
func safeRedirect(target string) string {
	u, err := url.Parse(target)
	if err != nil || strings.ContainsAny(topicPath.ReplaceAllString(u.Path, ""), `/\`) {
		return "./"
	}
	return "./" + strings.TrimSuffix(u.EscapedPath()+"?"+u.RawQuery, "?")
}

// ShowDenied responds to a request that the gate has rejected, and offers to sign in.
func (u *UI) ShowDenied(c echo.Context, denied *model.Error) error {
	r := c.Request()
	// Before the first token is created, the status is 403. The form then says how to create one, and takes it.
	mayNeedToken := respond.Status(denied.Kind) != http.StatusForbidden || access.LacksToken(denied)
	b := signInBody{Why: sentence(denied.Message), Form: mayNeedToken || access.SignedIn(access.Actor(r.Context())) != ""}
	if !b.Form {
		b.Why += " " + sentence(denied.Hint)
	}
	f := frame{Status: respond.Status(denied.Kind)}
	if r.Method == http.MethodGet {
		b.Next = r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:] + "?" + r.URL.RawQuery
	} else {
		f.Toast = &toast{Text: "Not saved: " + denied.Message + "."}
	}
	return u.showSignIn(c, f, b)
}
