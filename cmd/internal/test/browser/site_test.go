//go:build system

package browser_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// domain is the parent domain of the nodes' host names, which the browser resolves to 127.0.0.1.
// Browsers treat loopback addresses and localhost as secure even without TLS, so the tests use
// another domain to get the behavior of plain HTTP.
const domain = "tocsin.test"

// directHosts maps the names below direct.tocsin.test to loopback addresses. The browser reaches a node
// that listens there without a proxy.
var directHosts = map[string]string{"n1": testkit.Loopback(), "n2": testkit.Loopback(), "n3": testkit.Loopback()}

const directDomain = "direct." + domain

// resolverRules returns Chromium's rules for the domain. The first rule that matches counts.
func resolverRules() string {
	var rules []string
	for name, host := range directHosts {
		rules = append(rules, "MAP "+name+"."+directDomain+" "+host)
	}
	return strings.Join(append(rules, "MAP *."+domain+" 127.0.0.1"), ",")
}

// siteURLs caches the result of siteURL for each *testkit.Node.
var siteURLs sync.Map

// siteURL returns the URL at which the browser reaches a node, without a trailing slash. The URL
// leads to a proxy, which passes on all headers and aborts the connection if the node is down.
func siteURL(t *testing.T, n *testkit.Node) string {
	t.Helper()
	if known, ok := siteURLs.Load(n); ok {
		return known.(string)
	}
	node := &url.URL{Scheme: "http", Host: strings.TrimPrefix(n.Base, "http://")}
	forward := &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(node); r.Out.Host = r.In.Host },
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Otherwise the server closes the request's body when the response begins. If the proxy has not seen
		// the body's end by then, it drops the connection to the node, and with it the rest of the response.
		_ = http.NewResponseController(w).EnableFullDuplex() // HTTP/1 supports it
		if f, ok := interceptors.Load(n); ok {
			f.(interceptor)(w, r, forward)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	address := strings.Replace(proxy.URL, "127.0.0.1", n.Name+"."+domain, 1)
	siteURLs.Store(n, address)
	return address
}

// interceptor handles the browser's requests to a node, which it may pass on.
type interceptor func(w http.ResponseWriter, r *http.Request, node http.Handler)

// interceptors holds the interceptor of each *testkit.Node that has one.
var interceptors sync.Map

func intercept(t *testing.T, n *testkit.Node, f interceptor) {
	t.Helper()
	interceptors.Store(n, f)
	t.Cleanup(func() { interceptors.Delete(n) })
}

// cutOff makes the node look dead to the browser while the result is set.
func cutOff(t *testing.T, n *testkit.Node) *atomic.Bool {
	t.Helper()
	var isDead atomic.Bool
	intercept(t, n, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if isDead.Load() {
			panic(http.ErrAbortHandler)
		}
		node.ServeHTTP(w, r)
	})
	return &isDead
}

// advertiseSites restarts all nodes with the given flags, and makes each node advertise its siteURL
// as its web address.
func advertiseSites(t *testing.T, c *testkit.Cluster, flags ...string) {
	t.Helper()
	for _, n := range c.Nodes {
		advertise := "--web.advertise-address=" + strings.TrimPrefix(siteURL(t, n), "http://")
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
	secret := createAdminToken(p.t, n, "root")
	p.click("footer a[href=sign-in]")
	p.write("[name=token]", secret+"\r")
	p.awaitText("footer", "signed in as root")
	p.awaitElement("footer")
}
