//go:build system

package browser_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// routeTable lists every route. A test of package httpapi keeps it complete.
const routeTable = "../../../../httpapi/testdata/route_policies.txt"

// TestEveryViewFailsOver opens each view in the table of routes, and takes its node away.
func TestEveryViewFailsOver(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile(routeTable)
	if err != nil {
		t.Fatal(err)
	}
	c := startCluster(t)
	advertiseSites(t, c, "--web.cookie-domain="+domain)
	n, views := c.Nodes[0], 0
	site, isDead := siteURL(t, n), cutOff(t, n)
	p := openTab(t, site+"/")
	p.signInAsAdmin(n)
	routes, _, _ := strings.Cut(string(table), "# What differs")
	for _, route := range regexp.MustCompile(`(?m)^GET +(/[^. ]*) .*cookie`).FindAllStringSubmatch(routes, -1) {
		view := strings.Replace(route[1], ":name", "web-ui", 1) + "?kept=1"
		isDead.Store(false)
		p.do(chromedp.Navigate(site + view))
		if !p.isTrue(`document.scripts.length`) { // an Ack link
			continue
		}
		p.awaitElement("html.on")
		isDead.Store(true)
		p.await(view+" moves to another node", fmt.Sprintf(`location.origin != %q && location.pathname == %q && document.querySelector("html.on")`, site, strings.Split(view, "?")[0]))
		p.await(view+" says why", `document.body.innerText.includes("A node has failed")`)
		views++
	}
	if views < 15 {
		t.Errorf("found only %d views in %s", views, routeTable)
	}
}

// TestFailoverToAnotherHostName must sign in again, and still keeps the draft.
func TestFailoverToAnotherHostName(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	advertiseSites(t, c)
	n, secret := c.Nodes[0], createAdminToken(t, c.Nodes[0], "ann")
	if err := n.Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/config", map[string]string{"tocsin": "access: {anonymous: none}"}, nil); err != nil {
		t.Fatal(err)
	}
	p := openTab(t, siteURL(t, n)+"/silence-new/?filter=job%3Ddb")
	p.await("the trailing slash is gone", `location.pathname == "/silence-new" && document.querySelector("html.on")`)
	p.write("[name=token]", secret+"\r")
	p.write("[name=comment]", "half")
	n.Kill()
	p.awaitText("main [role=alert]", "A node has failed")
	p.checkState("moved")
	p.write("[name=token]", secret+"\r")
	p.await("the draft is intact", `document.querySelector("[name=comment]").value == "half" && document.querySelector("[name=matcher]:checked").value == 'job="db"'`)
}

func createAdminToken(t *testing.T, n *testkit.Node, name string) string {
	t.Helper()
	var created struct{ Secret string }
	if err := n.Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/tokens", map[string]string{"name": name, "role": "admin"}, &created); err != nil {
		t.Fatal(err)
	}
	return created.Secret
}

func TestRevokedTokenSignsOut(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	createAdminToken(t, n, "other")
	p := openTab(t, siteURL(t, n)+"/routing?labels=a%3Db")
	p.signInAsAdmin(n)
	p.await("signing in returns to the view", `location.pathname == "/routing" && location.search == "?labels=a%3Db"`)
	if err := n.Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/config", map[string]string{"tocsin": "access: {anonymous: viewer}"}, nil); err != nil {
		t.Fatal(err)
	}
	if err := n.Admin.DoJSON(t.Context(), "DELETE", "/api/tocsin/v1/tokens/root", nil, nil); err != nil {
		t.Fatal(err)
	}
	p.awaitText("footer", "not signed in")
	p.awaitText("header", "Sign in")
}

func TestSignInFromAnotherTab(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	p := openTab(t, siteURL(t, n)+"/")
	p.signInAsAdmin(n)
	// Tabs share their cookies, so this request stands for the form in another tab.
	p.eval(fmt.Sprintf(`fetch("sign-in", {method: "POST", body: new URLSearchParams({token: %q})}).then(() => "")`, createAdminToken(t, n, "ann")))
	p.awaitText("footer", "signed in as ann")
}

// startHostsNode starts a node with one group of four alerts.
func startHostsNode(t *testing.T) *testkit.Node {
	t.Helper()
	n := startTeamNode(t)
	for i := range 4 {
		n.PostAlerts(hostAlert(i).API(time.Now()))
	}
	return n
}

func hostAlert(i int) testkit.Alert {
	return testkit.A("alertname", "Down", "severity", "critical", "instance", fmt.Sprint("db", i))
}

func TestOutdatedPreviewIsNotSaved(t *testing.T) {
	t.Parallel()
	n := startHostsNode(t)
	isDead := cutOff(t, n)
	p := openTab(t, siteURL(t, n)+"/silence-new?filter=alertname%3DDown&filter=instance%3Ddb1")
	p.awaitText("#go", "Silence 1 critical alert")
	p.write("[name=name]", "ann")
	p.write("[name=comment]", "one host")
	isDead.Store(true)
	p.click(`[name=matcher][value^=instance]`)
	p.click("#go[data-outdated]")
	p.awaitText("#toast", "Not saved")
	p.checkState("outdated-preview")
	isDead.Store(false)
	p.awaitText("#go:not([data-outdated])", "Silence 4 critical alerts")
	p.await("the notice is gone", `!/out of date/.test(document.body.innerText)`)

	// The button is pressed before the preview can follow.
	p.click(`[name=matcher][value^=instance]`)
	p.awaitText("#go", "Silence 1 critical alert")
	p.eval(`document.querySelector("[name=matcher][value^=instance]").click(); document.querySelector("#go").click(); ""`)
	p.awaitText("#toast", "more alerts than the preview showed")
	expectSilences(t, n, 0)
}

func TestSearchSurvivesANetworkDrop(t *testing.T) {
	t.Parallel()
	n := startHostsNode(t)
	isDead := cutOff(t, n)
	p := openTab(t, siteURL(t, n)+"/?q=db")
	p.awaitText("#counts", "Silence 4 alerts")
	isDead.Store(true)
	p.replace("[name=q]", "db1")
	p.awaitElement("html.stale")
	p.click("#counts[data-outdated] [data-open]")
	p.awaitText("#toast", "not the results of your search")
	p.checkState("outdated-search")
	isDead.Store(false)
	p.awaitText("#counts:not([data-outdated])", "Silence 1 alert")

	p.click(`.tabs a[href=routing]`)
	p.awaitElement("#answer")
	isDead.Store(true)
	p.write("[name=labels]", "a=b")
	p.awaitElement("html.stale #answer[data-outdated]")
	isDead.Store(false)
	p.awaitText("#answer:not([data-outdated])", "team")
}

func TestAddressHoldsTheOpenAlert(t *testing.T) {
	t.Parallel()
	n := startHostsNode(t)
	p := openTab(t, siteURL(t, n)+"/")
	p.awaitText(".row", "4")
	p.click(".row .what")
	p.click("#pane .each [data-open=pane]")
	p.await("the address names the alert", `location.search.includes("alert=")`)
	p.do(chromedp.Reload())
	p.awaitText("#pane", "This is 1 of the group's 4 alerts")
	for i := range 4 {
		if strings.Contains(p.innerText("#pane .shared"), fmt.Sprint("db", i)) {
			resolved := hostAlert(i).API(time.Now())
			resolved.EndsAt = new(time.Now())
			n.PostAlerts(resolved)
		}
	}
	p.awaitText("#pane", "Its group still has 3 alerts")
	p.awaitText("#pane h1", "Down db")
	p.awaitText("#pane .story", "Resolved")
	p.checkState("resolved-alert")
}

func TestViewsUpdateUnderAMovingPointer(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	for name, view := range map[string]string{"OnTheWall": "/wall", "InTheList": "/"} {
		p := openTab(t, siteURL(t, n)+view)
		p.awaitElement("html.on")
		p.eval(`setInterval(() => dispatchEvent(new PointerEvent("pointermove")), 20); ""`)
		postCritical(n, name)
		p.awaitText("#groups", name)
	}
}
