//go:build system

package browser_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

// TestProxySessionExpires checks that an open tab goes to the sign-in page of a proxy, instead of
// taking the node for dead.
func TestProxySessionExpires(t *testing.T) {
	t.Parallel()
	node := testkit.StartNode(t, testkit.NodeOptions{Config: "route: {receiver: r}\nreceivers: [{name: r}]\n"})
	backend, err := url.Parse(node.Base)
	if err != nil {
		t.Fatal(err)
	}
	const signInPage = `<!doctype html><p id="login">Sign in at the proxy</p>`
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, signInPage) }))
	t.Cleanup(login.Close)
	redirect := http.RedirectHandler(login.URL, http.StatusFound).ServeHTTP
	forbid := func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, signInPage)
	}

	for name, c := range map[string]struct {
		refuse       http.HandlerFunc
		savesSilence bool
	}{
		"redirect":              {refuse: redirect},
		"sign-in page with 403": {refuse: forbid},
		"redirect of a form":    {refuse: redirect, savesSilence: true},
	} {
		t.Run(name, func(t *testing.T) {
			var expired atomic.Bool
			forward := httputil.NewSingleHostReverseProxy(backend)
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if expired.Load() {
					c.refuse(w, r)
					return
				}
				forward.ServeHTTP(w, r)
			}))
			t.Cleanup(proxy.Close)

			p := openTab(t, proxy.URL+"/silences")
			p.blockedURL = login.URL // the proxy also redirects icons and forms
			if c.savesSilence {
				p.click("a[href^=silence-new]")
				p.awaitElement("dialog #silence")
			}
			p.awaitElement("footer")
			expired.Store(true)
			if c.savesSilence {
				p.eval(`(form => { form.noValidate = true; form.requestSubmit(); return ""; })(document.querySelector("#silence"))`)
			}
			p.awaitText("#login", "Sign in at the proxy")
		})
	}
}
