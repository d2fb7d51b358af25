//go:build system

package browser_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

const pushConfig = `route: {receiver: ann, group_by: [alertname], group_wait: 0s, group_interval: 1s}
receivers:
  - name: ann
    webhook_configs:
      - url: %s
        payload:
          topic: ann
          title: '{{ .RouteLabels.tocsin_rule | toJson }}'
          click: '{{ .RouteLabels.tocsin_ack_url | toJson }}'
  - {name: boss, webhook_configs: [{url: "%[1]s", payload: {topic: boss, title: '{{ .RouteLabels.tocsin_rule | toJson }}'}}]}
`

// TestAckLinkFromAPush follows a notification through a real ntfy server to a phone's browser. The API
// is closed, and a sign-in proxy exempts only the link's path.
func TestAckLinkFromAPush(t *testing.T) {
	t.Parallel()
	ntfy := testkit.StartNtfy(t)
	browser(t) // so that its start does not count against the escalation's delay
	proxy := httptest.NewUnstartedServer(nil)
	site := "http://" + strings.Replace(proxy.Listener.Addr().String(), "127.0.0.1", "phone."+domain, 1)
	n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(pushConfig, ntfy.Base), Flags: []string{"--web.external-url=" + site}})
	const policy = "access: {anonymous: ingest}\nreceivers: {ann: {buttons: [ack], escalate: [{after: 25s, to: boss}]}}"
	if err := n.Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/config", map[string]string{"tocsin": policy}, nil); err != nil {
		t.Fatal(err)
	}
	if r := n.Get("/api/v2/alerts"); r.Code != http.StatusUnauthorized && r.Code != http.StatusForbidden {
		t.Fatalf("got %v, want a closed API", r)
	}
	node := &url.URL{Scheme: "http", Host: strings.TrimPrefix(n.Base, "http://")}
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(node); r.SetXForwarded() }}
	proxy.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/tap" || r.Referer() != "" {
			t.Errorf("the browser requested %s with the Referer %q, want only /tap and none", r.URL.Path, r.Referer())
			http.Error(w, "Sign in at the proxy", http.StatusForbidden)
			return
		}
		forward.ServeHTTP(w, r)
	})
	proxy.Start()
	t.Cleanup(proxy.Close)

	// awaitPush returns the link of the topic's notification about a rule.
	awaitPush := func(topic, rule string) string {
		t.Helper()
		var m struct{ Title, Click string }
		if !testkit.Eventually(2*waitTimeout, 100*time.Millisecond, func() bool {
			for line := range strings.Lines(ntfy.Get("/" + topic + "/json?poll=1").Body) {
				if json.Unmarshal([]byte(line), &m) == nil && m.Title == rule {
					return true
				}
			}
			return false
		}) {
			t.Fatalf("%s got no push about %s", topic, rule)
		}
		return m.Click
	}
	fire := func(rule string) string {
		t.Helper()
		var alerts []testkit.APIAlert
		for _, host := range []string{"db1", "db2"} {
			a := testkit.A("alertname", rule, "severity", "critical", "instance", host)
			alerts = append(alerts, a.Annotate("summary", "The disk of "+host+" is <97%> full").API(time.Now()))
		}
		if r := n.PostAlerts(alerts...); r.Code != http.StatusOK {
			t.Fatal(r)
		}
		return awaitPush("ann", rule)
	}

	p := openTab(t, "about:blank")
	p.resize(390, 800)
	p.do(chromedp.Navigate(fire("Pressed")))
	p.awaitText("ul", "The disk of db2 is <97%> full")
	p.await("the button is large and on the screen", `(r => r.width > 300 && r.height > 60 && r.bottom < innerHeight)(document.querySelector("button").getBoundingClientRect())`)
	p.await("there is no script", "document.scripts.length == 0")
	p.click("button")
	p.awaitText("main", "ann is on it: 2 alerts")
	p.screenshot("link-done-390")

	// This group is newer, so the first one would escalate before it.
	opened := fire("OnlyOpened")
	p.do(chromedp.Navigate(opened))
	p.awaitText("button", "Acknowledge 2 alerts")
	p.screenshot("link-ready-390")
	p.resize(1440, 900)
	p.do(call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}}}))
	p.screenshot("link-ready-1440-dark")
	p.resize(390, 800)
	p.do(chromedp.Navigate(opened + "x"))
	p.awaitText("h1", "This link is not valid")
	p.screenshot("link-invalid-390-dark")

	awaitPush("boss", "OnlyOpened")
	if got := ntfy.Get("/boss/json?poll=1").Body; strings.Contains(got, "Pressed") {
		t.Errorf("the acknowledged group escalated:\n%s", got)
	}
}
