//go:build system

package browser_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// throttledTab makes a page believe that it is hidden. Its timers fire only in passMinute.
const throttledTab = `{
	const timers = [];
	let now = 0;
	Object.defineProperty(document, "hidden", {value: true});
	performance.now = () => now;
	window.setInterval = f => timers.push(f);
	window.passMinute = () => { now += 60000; return Promise.all(timers.map(f => f())).then(() => ""); };
}`

// TestHiddenTab checks that one tick of the timers brings a hidden tab up to date.
func TestHiddenTab(t *testing.T) {
	t.Parallel()
	for name, view := range map[string]string{"list": "/", "wall": "/wall"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startTeamNode(t)
			p := openTab(t, "about:blank")
			p.do(call(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: throttledTab}),
				chromedp.Navigate(siteURL(t, n)+view))
			p.awaitTab("Nothing is firing", "favicon.svg")

			n.Kill()
			p.eval("passMinute()")
			p.awaitTab("Unreachable", "data:")
			p.awaitText("#groups h1", "Unreachable")
			p.await("the old heading is gone", `!document.body.innerText.includes("Nothing is firing")`)
			p.checkState("unreachable-" + name)

			n.Restart(t, "--web.listen-address="+strings.TrimPrefix(n.Base, "http://"))
			postCritical(n, "SiteDown")
			openTab(t, siteURL(t, n)+view).awaitText("#groups", "SiteDown")
			p.eval("passMinute()")
			p.awaitTab("SiteDown", "favicon-critical.svg")
			p.await("the warning is gone", `!/unreachable/i.test(document.body.innerText)`)
		})
	}
}

// TestDraftIsKept checks that an open form survives a click beside it, updates and the end of the
// sign-in, while the tab stays up to date.
func TestDraftIsKept(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{"silence": "s", "ack": "a"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startTeamNode(t)
			postCritical(n, "DiskFull")
			p := openTab(t, siteURL(t, n)+"/")
			p.click(".row [data-key=" + key + "]")
			p.write("dialog [name=name]", "ann")
			p.write("dialog [name=comment]", "new")
			p.do(chromedp.MouseClickXY(5, 400))
			postCritical(n, "SiteDown")
			p.awaitTab("(2)", "favicon-critical.svg")

			post := func(path string, body map[string]string) {
				if err := n.Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/"+path, body, nil); err != nil {
					t.Fatal(err)
				}
			}
			post("tokens", map[string]string{"name": "root", "role": "admin"})
			post("config", map[string]string{"tocsin": "access: {anonymous: none}"})
			p.awaitTab("Signed out", "data:")
			p.write("dialog [name=comment]", " disk\r")
			p.awaitText("#toast", "Not saved: Your sign-in has expired")
			p.await("the draft is intact", `document.querySelector("dialog[open] [name=comment]").value == "new disk"`)
			p.checkState("signed-out-" + name)

			p.click("dialog [data-shut]")
			p.awaitTab("Sign in", "data:")
		})
	}
}

// TestFocusedButtonChangesItsText acknowledges with a button that then gets the focus back.
func TestFocusedButtonChangesItsText(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	postCritical(n, "DiskFull")
	p := openTab(t, siteURL(t, n)+"/")
	p.click(".row .what")
	p.click(".acts button")
	p.write("dialog [name=name]", "ann\r")
	p.awaitText(".acts [formaction^=ack-end]", "Un")
	p.click(".acts [formaction^=ack-end]")
	p.awaitText(".acts :focus", "Acknowledge")
}

func TestMatchersAreTypedVerbatim(t *testing.T) {
	t.Parallel()
	site := siteURL(t, startTeamNode(t))
	p := openTab(t, site)
	for _, view := range []string{"/", "/history", "/silences", "/routing", "/silence-new"} {
		p.do(chromedp.Navigate(site + view))
		p.awaitElement(":is([type=search], [name=matcher])[autocapitalize=none][autocorrect=off]")
	}
}

func TestWallTakesTheSearch(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	postCritical(n, "DiskFull")
	postCritical(n, "SiteDown")
	p := openTab(t, siteURL(t, n)+"/")
	p.write("[name=q]", "alertname=DiskFull")
	p.click("#wall-link[href*=DiskFull]")
	p.awaitText(".wall #search", "alertname=DiskFull")
	p.awaitText("#groups", "DiskFull")
	p.await("the other alert is left out", `!document.body.innerText.includes("SiteDown")`)
	p.checkState("wall-search")
	p.click(".now")
	p.awaitElement(`[name=q][value="alertname=DiskFull"]`)
}

func startTeamNode(t *testing.T) *testkit.Node {
	t.Helper()
	return testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(config, testkit.NewSink(t, "team").URL)})
}

func postCritical(n *testkit.Node, name string) {
	n.PostAlerts(testkit.A("alertname", name, "severity", "critical").API(time.Now()))
}

// awaitTab waits until the tab's title and the URL of its icon contain the given texts.
func (p *tab) awaitTab(title, icon string) {
	p.t.Helper()
	p.await("the title contains "+title, fmt.Sprintf("document.title.includes(%q)", title))
	p.awaitElement(fmt.Sprintf("[rel=icon][href*=%q]", icon))
}

// checkState checks the accessibility of the page as it is now, narrow and wide.
func (p *tab) checkState(name string) {
	p.t.Helper()
	checker, err := os.ReadFile(axePath)
	if err != nil {
		p.t.Fatalf("axe-core is not installed; run make test-deps: %v", err)
	}
	p.eval(string(checker) + "; ''")
	for _, width := range []int64{390, 1440} {
		p.resize(width, 900)
		p.checkAccessibility("", fmt.Sprintf("%s at %d px", name, width))
	}
	if os.Getenv("TOCSIN_PICTURES") == "" {
		return
	}
	for _, scheme := range []string{"dark", "light"} {
		p.do(call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}))
		for _, width := range []int64{390, 1920, 1280} {
			p.resize(width, 900)
			p.screenshot(fmt.Sprint(name, "-", width, "-", scheme))
		}
	}
}
