//go:build system

package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestRoundRobinKeepsThePageSteady lets the nodes take turns while only one of them has a warning.
func TestRoundRobinKeepsThePageSteady(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	first := c.Nodes[0]
	c.Post(t, hostAlert(0).API(time.Now()))
	p := openTab(t, siteURL(t, first)+"/")
	p.signInAsAdmin(first)
	p.click(".row [data-key=a]")
	p.awaitElement(".row [formaction^=ack-end]")
	if err := first.Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/config", map[string]string{"tocsin": "access: {anonymous: viewer}"}, nil); err != nil {
		t.Fatal(err)
	}
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool {
		return c.Nodes[1].PostAlerts(hostAlert(0).API(time.Now())).Code == http.StatusUnauthorized
	}) {
		t.Fatal("the second node still accepts alerts without a token")
	}

	var requests atomic.Int64
	balancer := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		n := c.Nodes[int(requests.Add(1))%len(c.Nodes)]
		r.SetURL(&url.URL{Scheme: "http", Host: strings.TrimPrefix(n.Base, "http://")})
		r.Out.Host = r.In.Host
	}}
	intercept(t, first, func(w http.ResponseWriter, r *http.Request, _ http.Handler) { balancer.ServeHTTP(w, r) })
	const warning = "whose alerts were rejected"
	p.awaitText("#banner", warning)
	p.eval(`window.wasHidden = false;
		new MutationObserver(() => (wasHidden ||= !banner.innerText.includes("` + warning + `")))
			.observe(banner, {subtree: true, childList: true, attributes: true}); ""`)
	afterARound := requests.Load() + int64(len(c.Nodes)) + 1
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { return requests.Load() >= afterARound }) {
		t.Fatal("the page has stopped polling")
	}
	if p.isTrue("wasHidden") {
		t.Error("the warning comes and goes, which moves the rows")
	}
	p.click(".row [formaction^=ack-end]")
	p.awaitElement(".row [data-key=a]")
}

// TestRoundRobinShowsEachFailureOnce has two banners with the same link. One node stands for two, by changing its name.
func TestRoundRobinShowsEachFailureOnce(t *testing.T) {
	t.Parallel()
	sink := testkit.NewSink(t, "team")
	sink.RespondWith(http.StatusServiceUnavailable)
	const twoWebhooks = `
route: {receiver: team, group_wait: 100ms}
receivers: [{name: team, webhook_configs: [{url: "%[1]s"}, {url: "%[1]s?second"}]}]
`
	n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(twoWebhooks, sink.URL)})
	var polls atomic.Int64
	intercept(t, n, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path != "/" {
			node.ServeHTTP(w, r)
			return
		}
		r.Header.Del("Accept-Encoding")
		r.Header.Del("If-None-Match")
		page := httptest.NewRecorder()
		node.ServeHTTP(page, r)
		w.Header().Set("Content-Type", page.Header().Get("Content-Type"))
		fmt.Fprint(w, strings.Replace(page.Body.String(), `data-node="`, fmt.Sprintf(`data-node="%d`, polls.Add(1)%2), 1))
	})
	p := openTab(t, siteURL(t, n)+"/")
	postCritical(n, "Down")
	p.await("each webhook has one banner", `banner.querySelectorAll("[data-id^=notifications]").length == 2`)
	afterARound := polls.Load() + 3
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { return polls.Load() >= afterARound }) {
		t.Fatal("the page has stopped polling")
	}
	if got := p.innerText("#banner"); strings.Count(got, "have been failing") != 2 {
		t.Errorf("the banner says %q, want each of the two failures once", got)
	}
}
