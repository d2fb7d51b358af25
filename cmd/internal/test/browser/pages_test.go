//go:build system

package browser_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// axePath is where make test-deps puts the accessibility checker.
const axePath = "/var/cache/tocsin-test/axe-core/axe.min.js"

// hostileLabel is a label value that attempts script injection and text direction spoofing.
const hostileLabel = `<img src=x onerror="throw 1">` + "\u202egnp.exe"

// TestPages opens every page on a wide light screen and a narrow dark one. No page may have a
// serious accessibility violation or scroll horizontally.
func TestPages(t *testing.T) {
	t.Parallel()
	checker, err := os.ReadFile(axePath)
	if err != nil {
		t.Fatalf("axe-core is not installed; run make test-deps: %v", err)
	}
	c := startCluster(t)
	n := c.Nodes[0]
	c.Post(t, sampleAlerts()...)
	silence := n.MustSilence(t, testkit.NewSilence("alertname", "Muted", time.Hour))

	p := openTab(t, siteURL(t, n)+"/")
	p.signInAsAdmin(n)
	p.awaitText("#groups", hostileLabel[:20])
	group := p.eval(`document.querySelector(".row .what").getAttribute("href")`)
	for _, page := range []string{
		"", group, strings.Replace(group, "group?id=", "?group=", 1), "?by=cluster", "?q=disk", "silences", "silence?id=" + silence, "silence-new?for=1h&matcher=alertname%3DDiskFull&every=tue+22:00", "notifications", "routing?labels=a%3Db",
		"config", "cluster", "wall", "history", "history?q=nothing-matches", "history?group=" + group[strings.LastIndexByte(group, '=')+1:], "sign-in", "ack?q=disk",
	} {
		p.do(chromedp.Navigate(siteURL(t, n) + "/" + page))
		// The checker can keep the page so busy that its polls time out, and it would then move to another node.
		p.eval(`document.body.dataset.nodes = ""`)
		p.eval(string(checker) + "; ''")
		for _, s := range []struct {
			width, height int64
			scheme, rules string
		}{{1440, 900, "light", ""}, {390, 800, "dark", `, runOnly: ["color-contrast", "scrollable-region-focusable"]`}} {
			p.resize(s.width, s.height)
			p.do(call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: s.scheme}}}))
			p.checkAccessibility(s.rules, fmt.Sprintf("%q at %d px, %s", page, s.width, s.scheme))
			p.screenshot(fmt.Sprintf("%s-%d-%s", strings.NewReplacer("?", "-", "=", "-", "%", "").Replace("page-"+page), s.width, s.scheme))
		}
	}
}

// sampleAlerts returns a varied set of alerts.
func sampleAlerts() []testkit.APIAlert {
	now := time.Now()
	var out []testkit.APIAlert
	add := func(summary string, ago time.Duration, labels ...string) {
		out = append(out, testkit.A(labels...).Annotate("summary", summary, "runbook_url", "https://runbooks.example.com/x").Link("http://prom1:9090/graph").From(-ago.Seconds()).API(now))
	}
	add("The disk of db1 is full", 4*time.Minute, "alertname", "DiskFull", "severity", "critical", "cluster", "eu-west-1", "instance", "db1")
	add("Nobody can pay: the card provider answers 0 of 212 requests", time.Minute, "alertname", "PaymentProviderDown", "severity", "critical", "cluster", "eu-west-1")
	add(hostileLabel, time.Hour, "alertname", hostileLabel, "severity", "warning", "cluster", strings.Repeat("x", 60<<10))
	add("Nobody hears of this", time.Hour, "alertname", "Muted", "severity", "warning", "cluster", "us-east-1")
	for i := range 5 {
		add(fmt.Sprintf("Pod worker-%d is crash looping", i), time.Duration(i)*time.Hour, "alertname", "KubePodCrashLooping", "severity", "warning", "cluster", fmt.Sprintf("c%d", i))
	}
	return out
}

// checkAccessibility reports horizontal overflow and serious violations. axeOptions holds extra
// options for axe.run, and pageName identifies the page in messages.
func (p *tab) checkAccessibility(axeOptions, pageName string) {
	p.t.Helper()
	if p.isTrue("document.scrollingElement.scrollWidth > innerWidth") {
		p.t.Errorf("%s scrolls sideways", pageName)
	}
	if p.isTrue(`[...document.querySelectorAll(".acts .btn")].some(b => b.getBoundingClientRect().right > innerWidth)`) {
		p.t.Errorf("%s cuts off a button", pageName)
	}
	found := p.eval(`axe.run({resultTypes: ["violations"], preload: false` + axeOptions + `}).then(r => JSON.stringify(
		r.violations.filter(v => ["serious", "critical"].includes(v.impact)).map(v => v.id + ": " + v.help + ": " +
			v.nodes.slice(0, 3).map(n => n.html.slice(0, 200) + " " + n.any.map(a => a.message))), null, " "))`)
	var all []string
	if err := json.Unmarshal([]byte(found), &all); err != nil || len(all) > 0 {
		p.t.Errorf("%s has accessibility violations: %v", pageName, found)
	}
}

// screenshot saves a screenshot if TOCSIN_PICTURES is set.
func (p *tab) screenshot(name string) {
	dir := os.Getenv("TOCSIN_PICTURES")
	if dir == "" {
		return
	}
	png, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	if err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name+".png"), png, 0o644); err != nil {
		p.t.Error(err)
	}
}

// TestOtherActions follows an Alertmanager link, and tests a receiver.
func TestOtherActions(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(config, testkit.NewSink(t, "team").URL)})
	p := openTab(t, siteURL(t, n)+"/")
	p.signInAsAdmin(n)
	p.eval(`location.hash = "#/silences/new?filter=%7Bjob%3D%22db%22%7D&comment=new%20disks"`)
	p.awaitText("#silence .chips", `job="db"`)
	p.await("the comment is filled in", `document.querySelector("#silence [name=comment]").value === "new disks"`)

	p.click(`.tabs a[href="notifications"]`)
	p.click(`[href^="receiver-test"]`)
	p.awaitText("dialog[open]", "Send a test to Webhook of team?")
	p.click("dialog .end button")
	p.awaitText("#toast", "Webhook accepted the test notification")
}
