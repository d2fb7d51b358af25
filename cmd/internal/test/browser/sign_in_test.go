//go:build system

package browser_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// TestSignIn signs in with a token on a cluster that denies anonymous requests.
func TestSignIn(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.Post(t, testkit.A("alertname", "DiskFull", "severity", "critical").Annotate("summary", "The disk of db1 is full").API(time.Now()))
	node, otherNode := c.Nodes[0], c.Nodes[1]
	var created struct{ Secret string }
	callAPI := func(method, path string, in, out any) {
		t.Helper()
		if err := node.Admin.DoJSON(t.Context(), method, "/api/tocsin/v1/"+path, in, out); err != nil {
			t.Fatal(err)
		}
	}
	callAPI("POST", "tokens", map[string]string{"name": "ann", "role": "admin"}, &created)
	callAPI("POST", "config", map[string]string{"tocsin": "access: {anonymous: none}"}, nil)

	p := openTab(t, siteURL(t, node)+"/silences?by=ann")
	p.awaitText("h1", "Sign in")
	if p.isTrue("isSecureContext") {
		t.Fatal("the browser trusts this origin, so the tests miss what happens over plain HTTP")
	}
	p.write("[name=token]", "tocsin_wrong\r")
	p.awaitText("[role=alert]", "Not signed in")
	p.write("[name=token]", created.Secret+"\r")
	p.await("the originally requested page is shown", `location.pathname == "/silences" && location.search == "?by=ann"`)
	p.awaitText("footer", "signed in as ann")

	p.do(chromedp.Navigate(siteURL(t, node) + "/"))
	p.press("j")
	p.press("s")
	p.awaitText("dialog", "1 critical alert would be silenced now")
	p.write("dialog [name=comment]", "being replaced\r")
	p.awaitText("#toast", "Silenced for 4 h")
	if all, err := otherNode.Silences(); err == nil {
		t.Errorf("an anonymous request got %v", all)
	}

	cookie := p.cookie()
	if r := otherNode.Do(http.MethodGet, "/silences", "", http.Header{"Cookie": {cookie}}); r.Code != http.StatusOK {
		t.Errorf("another node does not accept the cookie: %v", r)
	}
	if r := otherNode.Do(http.MethodGet, "/api/v2/silences", "", http.Header{"Cookie": {cookie}}); r.Code != http.StatusUnauthorized {
		t.Errorf("the API accepts the cookie: %v", r)
	}
	p.click("footer button")
	p.awaitText("h1", "Sign in")
	if p.cookie() != "" {
		t.Error("the cookie still exists after signing out")
	}
}

// TestSlowSignOut holds the response to a sign-out back, while the page's polls find that the session has ended.
func TestSlowSignOut(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: "route: {receiver: none}\nreceivers: [{name: none}]"})
	var created struct{ Secret string }
	if err := n.Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/tokens", map[string]string{"name": "ann", "role": "admin"}, &created); err != nil {
		t.Fatal(err)
	}
	if err := n.Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/config", map[string]string{"tocsin": "access: {anonymous: none}"}, nil); err != nil {
		t.Fatal(err)
	}
	refusals := make(chan struct{}) // unbuffered, so that only those during the sign-out count
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(n.Base, "http://")})
	forward.ModifyResponse = func(r *http.Response) error {
		if r.StatusCode == http.StatusUnauthorized {
			select {
			case refusals <- struct{}{}:
			default:
			}
		}
		for i := 0; r.Request.URL.Path == "/sign-out" && i < 2; i++ {
			select {
			case <-refusals:
			case <-r.Request.Context().Done():
			}
		}
		return nil
	}
	proxy := httptest.NewServer(forward)
	t.Cleanup(proxy.Close)

	p := openTab(t, proxy.URL)
	p.write("[name=token]", created.Secret+"\r")
	p.awaitText("footer", "signed in as ann")
	p.click("footer button")
	p.awaitText("h1", "Sign in")
	if p.cookie() != "" {
		t.Error("the cookie still exists after signing out")
	}
}

// TestSignInSurvivesFailover checks that, with a shared cookie domain, a page stays signed in when
// it moves to another node.
func TestSignInSurvivesFailover(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	var created struct{ Secret string }
	if err := c.Nodes[0].Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/tokens", map[string]string{"name": "ann", "role": "operator"}, &created); err != nil {
		t.Fatal(err)
	}
	advertiseSites(t, c, "--web.cookie-domain="+domain)
	c.Nodes[2].Kill()

	p := openTab(t, siteURL(t, c.Nodes[0])+"/sign-in")
	p.write("[name=token]", created.Secret+"\r")
	p.awaitText("footer", "n1, signed in as ann")
	p.awaitElement("footer")
	c.Nodes[0].Kill()
	p.awaitText("footer", "n2, signed in as ann")
	p.click("footer button")
	p.await("the user is signed out", `document.querySelector("footer a[href=sign-in]")`)

	p.do(chromedp.Navigate(c.Nodes[1].Base + "/sign-in")) // an IP address is outside the cookie domain
	p.write("[name=token]", created.Secret+"\r")
	p.awaitText("footer", "signed in as ann")
}

// Another host name lacks the session, and anonymous callers get its views, but not its forms.
func TestDraftWaitsForTheSignInAfterAFailover(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	var created struct{ Secret string }
	callAPI := func(path string, in map[string]string, out any) {
		t.Helper()
		if err := c.Nodes[0].Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/"+path, in, out); err != nil {
			t.Fatal(err)
		}
	}
	advertiseSites(t, c)
	c.Post(t, testkit.A("alertname", "DiskFull", "severity", "critical").API(time.Now()))
	callAPI("tokens", map[string]string{"name": "ann", "role": "admin"}, &created)
	callAPI("config", map[string]string{"tocsin": "access: {anonymous: viewer}"}, nil)

	p := openTab(t, siteURL(t, c.Nodes[0])+"/sign-in")
	p.write("[name=token]", created.Secret+"\r")
	p.awaitText("#sec-crit", "DiskFull")
	p.click("#sec-crit .what")
	p.awaitText("#pane", "Add a note")
	p.click("#pane [data-key=n]")
	p.write("dialog [name=comment]", "half a thought")
	c.Nodes[0].Kill()
	p.awaitText("main", "Sign in to continue")
	p.write("[name=token]", created.Secret+"\r")
	p.await("the draft is back", `document.querySelector("dialog[open] [name=comment]")?.value == "half a thought"`)
}

// cookie returns the session cookie as name=value, and checks that it is HttpOnly and SameSite=Lax.
func (p *tab) cookie() string {
	p.t.Helper()
	found, err := chromedp.Run(p.ctx, func(ctx context.Context, t *chromedp.Target) (network.GetCookiesResult, error) {
		return cdp.Call(ctx, t, network.GetCookies, network.GetCookiesParams{})
	})
	if err != nil {
		p.t.Fatal(err)
	}
	all := slices.DeleteFunc(found.Cookies, func(c *network.Cookie) bool { return c.Name == "tocsin_zone" }) // set by app.js
	if len(all) == 0 {
		return ""
	}
	if !all[0].HTTPOnly || all[0].SameSite != network.CookieSameSiteLax {
		p.t.Errorf("cookie = %+v, want HttpOnly and SameSite=Lax", all[0])
	}
	return all[0].Name + "=" + all[0].Value
}
