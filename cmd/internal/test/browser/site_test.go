package browser_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// domain holds the nodes' host names, which the browser resolves to 127.0.0.1. Browsers trust
// loopback addresses and localhost as if they had TLS, but not these names. So the tests see what
// users see over plain HTTP.
const domain = "tocsin.test"

// sites maps a *testkit.Node to the result of site.
var sites sync.Map

// site returns the URL at which the browser reaches a node, without a trailing slash. Requests keep
// their headers, and the connection breaks if the node is down.
func site(t *testing.T, n *testkit.Node) string {
	t.Helper()
	if known, ok := sites.Load(n); ok {
		return known.(string)
	}
	node := &url.URL{Scheme: "http", Host: strings.TrimPrefix(n.Base, "http://")}
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(node); r.Out.Host = r.In.Host },
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	})
	t.Cleanup(proxy.Close)
	address := strings.Replace(proxy.URL, "127.0.0.1", n.Name+"."+domain, 1)
	sites.Store(n, address)
	return address
}

// advertiseSites restarts all nodes with flags, and with their sites as advertised web addresses.
func advertiseSites(t *testing.T, c *testkit.Cluster, flags ...string) {
	t.Helper()
	for _, n := range c.Nodes {
		advertise := "--web.advertise-address=" + strings.TrimPrefix(site(t, n), "http://")
		n.Terminate(t, waitTimeout)
		n.Restart(t, append([]string{advertise}, flags...)...)
	}
	c.AwaitAgreement(t, waitTimeout)
	for _, n := range c.Nodes {
		if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { return strings.Count(n.Get("/").Body, "."+domain+":") >= len(c.Nodes)-1 }) {
			t.Fatalf("%s does not know the other nodes by their names", n.Name)
		}
	}
}

// signInAsAdmin signs a tab in with a new admin token.
func (p *tab) signInAsAdmin(n *testkit.Node) {
	p.t.Helper()
	var made struct{ Secret string }
	if err := n.DoJSON(p.t.Context(), "POST", "/api/tocsin/v1/tokens", map[string]string{"name": "root", "role": "admin"}, &made); err != nil {
		p.t.Fatal(err)
	}
	p.click("footer a[href=sign-in]")
	p.write("[name=token]", made.Secret+"\r")
	p.awaitText("footer", "signed in as root")
	p.awaitElement("footer")
}
