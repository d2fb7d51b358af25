//go:build system

package browser_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// expectUncovered checks that an element is on the screen, and that nothing covers its ends.
func (p *tab) expectUncovered(selector string) {
	p.t.Helper()
	p.awaitElement(selector)
	if !p.isTrue(fmt.Sprintf(`(e => {
		const r = e.getBoundingClientRect();
		return [[r.left + 6, r.top + 6], [r.right - 6, r.bottom - 6]].every(at => e.contains(document.elementFromPoint(...at)));
	})(document.querySelector(%q))`, selector)) {
		p.t.Errorf("at %s px, %s is covered or off the screen", p.eval("String(innerWidth)"), selector)
	}
}

// expectOneLine checks that the text of an element is not wrapped.
func (p *tab) expectOneLine(selector string) {
	p.t.Helper()
	p.awaitElement(selector)
	if !p.isTrue(fmt.Sprintf(`(range => {
		range.selectNodeContents(document.querySelector(%q).lastChild);
		return range.getClientRects().length == 1;
	})(new Range())`, selector)) {
		p.t.Errorf("at %s px, the text of %s wraps", p.eval("String(innerWidth)"), selector)
	}
}

// TestLayout checks at several sizes that the controls of an incident are whole and within reach.
func TestLayout(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: `
route: {receiver: team, group_by: [alertname], group_wait: 100ms}
receivers: [{name: team}]
inhibit_rules: [{source_matchers: [alertname=DiskFull], target_matchers: [alertname=DiskSlow]}]
`})
	site := siteURL(t, n) + "/"
	link := site + "cluster"
	for _, name := range []string{"DiskFull", "DiskSlow"} {
		n.PostAlerts(testkit.A("alertname", name, "severity", "critical", "cluster", "eu-west-1", "instance", "db1", "job", "node", "mountpoint", "/var/lib").
			Annotate("summary", "The disk of db1 needs attention", "runbook_url", link, "dashboard", link).Link(link).API(time.Now()))
	}
	planned := testkit.NewSilence("alertname", "DiskFull", 50*time.Hour)
	planned.StartsAt = time.Now().Add(48 * time.Hour)
	edit := "silence-new?edit=" + n.MustSilence(t, planned)

	p := openTab(t, site)
	p.awaitElement("#sec-held .row")
	p.do(call(emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "America/New_York"}))
	p.eval(`localStorage.setItem("name", "ann"); ""`)
	group := p.eval(`document.querySelector(".row .what").getAttribute("href")`)
	for _, size := range [][2]int64{{320, 568}, {390, 800}, {1280, 800}, {1920, 1080}} {
		p.resize(size[0], size[1])
		open := func(page string) { p.do(chromedp.Navigate(site + page)) }
		picture := func(name string) {
			for _, scheme := range []string{"light", "dark"} {
				p.do(call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}))
				p.screenshot(fmt.Sprintf("layout-%s-%d-%s", name, size[0], scheme))
			}
		}

		open("?q=job=='node'")
		p.click(".heldhead")
		picture("alerts")
		for _, button := range []string{"#sec-held [data-key=s]", ".row [data-key=s]"} {
			p.eval(fmt.Sprintf(`document.querySelector(%q).scrollIntoView({block: "center"}); ""`, button))
			p.expectUncovered(button)
		}
		p.click(".row [data-key=s]")
		p.await("the sheet is open", `document.querySelector("dialog[open]")?.getAnimations().length === 0`)
		p.expectUncovered("#windows")
		p.expectUncovered("#go")
		picture("sheet")

		if size[0] >= 1280 {
			open(strings.Replace(group, "group?id=", "?group=", 1))
			p.expectUncovered(".row [data-key=s]")
			picture("pane")
		}

		open(edit)
		p.expectUncovered("#windows")
		picture("edit")

		open(group)
		p.expectOneLine(".acts .main")
		picture("group")
		p.click("[data-key=n]")
		p.write("dialog[open] [name=comment]", " \r")
		p.awaitText("#toast", "characters")
		p.expectUncovered("dialog .end .main")
		picture("note")

		open("notifications")
		if size[0] < 768 {
			p.expectUncovered(".more summary")
		}
		p.eval(`Object.assign(live, {textContent: "tocsin-0.monitoring.example.com has been unreachable since 03:04"}).dataset.state = "lost"; ""`)
		p.expectOneLine(".brand")
		picture("tabs")
	}
}

// TestNarrowViewsKeepTheirMeaning checks the labels and the indentation that the style sheets could lose.
func TestNarrowViewsKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	const routes = `route: {receiver: team, group_by: [alertname], group_wait: 100ms}
inhibit_rules: [{source_matchers: [alertname=DiskFull], target_matchers: [alertname=DiskSlow], equal: [instance]}]
receivers:
  - name: team
`
	n := testkit.StartNode(t, testkit.NodeOptions{Config: routes})
	if err := n.Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/config", map[string]string{"yaml": routes + "  - name: other\n"}, nil); err != nil {
		t.Fatal(err)
	}
	for i := range 60 {
		n.PostAlerts(hostAlert(i).API(time.Now()))
	}
	p := openTab(t, siteURL(t, n)+"/")
	p.awaitText(".row", "60")
	group := p.eval(`document.querySelector(".row .what").getAttribute("href")`)
	open := func(view, name string) {
		p.do(chromedp.Navigate(siteURL(t, n) + "/" + view))
		p.checkState(name)
		p.resize(390, 800)
	}

	open("config", "diff")
	p.await("all lines of a diff start in one column", `document.querySelector(".diff .add") && new Set([...document.querySelectorAll(".diff tr:not(.gap) td")].map(td => {
		const range = new Range();
		range.setStart(td.firstChild, 0);
		range.setEnd(td.firstChild, 1);
		return Math.round(range.getClientRects()[0].left);
	})).size == 1`)

	open("routing", "inhibition")
	p.await("each part of a rule has a heading", `[...document.querySelectorAll(".rules td")].filter(td => getComputedStyle(td, "::before").content != "none").length == 4`)

	open("history", "cluster-lane")
	p.awaitText("#timeline", "Cluster")

	p.do(chromedp.Navigate(siteURL(t, n) + "/" + group))
	p.focus("article [type=search]")
	p.checkState("large-group")
	p.write("article [type=search]", "db59\r")
	p.awaitText("article", "This is 1 of the group's 60 alerts")
	p.replace("article [type=search]", `instance="db`+"\r")
	p.awaitText("article", "No alert of this group matches")
	p.checkState("no-match")
}
