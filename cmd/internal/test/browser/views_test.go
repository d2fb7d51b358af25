//go:build system

package browser_test

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// After a permanent error, the next attempt waits for the group interval.
const slowRetryConfig = `
route: {receiver: team, group_by: [alertname], group_wait: 100ms, group_interval: 1h}
receivers: [{name: team, webhook_configs: [{url: "%s"}]}]
`

// TestPassedTestEndsTheBanner repairs a receiver, and tests it on a node that did not fail last.
func TestPassedTestEndsTheBanner(t *testing.T) {
	t.Parallel()
	t.Run("waiting", func(t *testing.T) { checkPassedTest(t, false, "TocsinTest", "DiskFull") })
	t.Run("silenced", func(t *testing.T) { checkPassedTest(t, true, "TocsinTest") })
}

func checkPassedTest(t *testing.T, isSilenced bool, want ...string) {
	t.Helper()
	t.Parallel()
	sink := testkit.NewSink(t, "team")
	sink.RespondWith(http.StatusUnauthorized)
	c := testkit.StartFixed(t, 3, testkit.NodeOptions{Config: fmt.Sprintf(slowRetryConfig, sink.URL), Flags: []string{"--cluster.peer-timeout=500ms"}})
	c.Post(t, testkit.A("alertname", "DiskFull", "severity", "critical").API(time.Now()))
	p := openTab(t, siteURL(t, c.Nodes[0])+"/")
	p.awaitText("#banner", "Notifications to Webhook of team have been failing")
	arrivals := sink.Arrivals()
	sender := c.Sender(arrivals[len(arrivals)-1].Message)
	n := c.Nodes[slices.IndexFunc(c.Nodes, func(n *testkit.Node) bool { return n != sender })]
	if isSilenced {
		n.MustSilence(t, testkit.NewSilence("alertname", "DiskFull", time.Hour))
	}
	p.do(chromedp.Navigate(siteURL(t, n) + "/"))
	p.signInAsAdmin(n)
	p.do(chromedp.Navigate(siteURL(t, n) + "/notifications"))
	p.awaitText("#banner", "have been failing")

	p.click(`[href^="receiver-test"]`)
	p.click("dialog .end button")
	p.awaitText("#content > .notice", "401")
	p.checkState("failed-test")

	sink.RespondWith(http.StatusOK)
	p.click(`[href^="receiver-test"]`)
	p.click("dialog .end button")
	p.awaitText("#toast", "accepted the test")
	p.awaitText(".head", "All are delivered.")
	var names []string
	for _, a := range sink.Accepted() {
		names = append(names, a.Message.CommonLabels["alertname"])
	}
	if !slices.Equal(names, want) {
		t.Errorf("the receiver got %q, want %q", names, want)
	}
}

// TestViewsOfAFailingNode checks the views that show failures and cut lists.
func TestViewsOfAFailingNode(t *testing.T) {
	t.Parallel()
	sink := testkit.NewSink(t, "team")
	sink.RespondWith(http.StatusUnauthorized)
	hooks := sink.URL + strings.Repeat(`"}, {url: "`+sink.URL, 4)
	n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(slowRetryConfig, hooks) +
		"inhibit_rules: [{source_match_re: {alertname: Down0|Dead}, target_match: {team: db}}]\n"})
	var alerts []testkit.APIAlert
	for i := range 9 {
		alerts = append(alerts, testkit.A("alertname", fmt.Sprint("Down", i), "severity", "critical", "instance", "db1").API(time.Now()))
	}
	(&testkit.Cluster{Nodes: []*testkit.Node{n}}).Post(t, alerts...)
	n.MustSilence(t, testkit.NewSilence("team", "db", time.Hour))

	p := openTab(t, siteURL(t, n)+"/wall")
	p.resize(1920, 1080)
	p.awaitText("#banner", "And 2 more integrations")
	p.await("the wall counts the rows that do not fit", `(() => {
		const rest = document.querySelector("#rest"), rows = [...document.querySelectorAll(".what")];
		const shown = rows.filter(r => r.getBoundingClientRect().bottom <= rest.getBoundingClientRect().top + 1).length;
		return shown > 0 && rest.innerText === "and " + (9 - shown) + " more";
	})()`)
	p.resize(1280, 800)
	p.screenshot("wall-with-banners")
	p.await("five banners leave room for four rows", `[...document.querySelectorAll(".what")][3].getBoundingClientRect().bottom <= document.querySelector("#rest").getBoundingClientRect().top`)
	p.resize(1920, 3000)
	p.await("all rows fit", `document.querySelector("#rest").hidden`)

	n.WriteConfig(t, "route: [")
	n.Reload(t)
	for _, page := range []string{"wall", "notifications?receiver=team#r", "routing?labels=team%3Ddb", "config?version=999", "config?files=1"} {
		p.do(chromedp.Navigate(siteURL(t, n) + "/" + page))
		p.awaitText("#banner", "last reload failed")
		p.checkLooks("failing-" + strings.NewReplacer("?", "-", "=", "-", "%", "", "#", "").Replace(page))
	}
}

// checkLooks checks the accessibility of the page, and takes screenshots of three widths in both color schemes.
func (p *tab) checkLooks(name string) {
	p.t.Helper()
	checker, err := os.ReadFile(axePath)
	if err != nil {
		p.t.Fatalf("axe-core is not installed; run make test-deps: %v", err)
	}
	p.eval(string(checker) + "; ''")
	for _, width := range []int64{390, 1280, 1920} {
		for _, scheme := range []string{"light", "dark"} {
			p.resize(width, 1080)
			p.do(call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}))
			p.eval(`document.getElementById(location.hash.slice(1))?.scrollIntoView(); ""`)
			variant := fmt.Sprintf("%s-%d-%s", name, width, scheme)
			if width == 390 && scheme == "dark" || width == 1280 && scheme == "light" {
				p.checkAccessibility("", variant)
			}
			p.screenshot(variant)
		}
	}
}

func TestClusterViewWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	p := openTab(t, siteURL(t, c.Nodes[0])+"/cluster")
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	p.awaitText(".head", "1 of 3 nodes")
	p.awaitText(".nodes", "Up, without a quorum")
	p.checkLooks("failing-cluster")
}

// TestFailoverExplainsTheSignIn moves a page to a node that does not get its cookie.
func TestFailoverExplainsTheSignIn(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	advertiseSites(t, c)
	p := openTab(t, siteURL(t, c.Nodes[0])+"/")
	p.signInAsAdmin(c.Nodes[0])
	if err := c.Nodes[0].Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/config", map[string]string{"tocsin": "access: {anonymous: none}"}, nil); err != nil {
		t.Fatal(err)
	}
	isOpen := func(n *testkit.Node) bool { return n.Get("/").Code != http.StatusUnauthorized }
	if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { return !slices.ContainsFunc(c.Nodes, isOpen) }) {
		t.Fatal("a node still admits anonymous requests")
	}
	p.do(chromedp.Navigate(siteURL(t, c.Nodes[0]) + "/cluster"))
	if p.isTrue(`document.querySelector("footer [href=metrics]")`) {
		t.Error("the footer links to metrics that the browser may not read")
	}
	c.Nodes[0].Kill()
	p.awaitText("h1", "Sign in")
	p.awaitText("body", "A node has failed")
}
