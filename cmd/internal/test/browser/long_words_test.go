//go:build system

package browser_test

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// offScreen lists the controls that are beyond the right edge of the screen.
const offScreen = `[...document.querySelectorAll(".btn, .chip, button, input, select")]
	.filter(e => e.checkVisibility() && e.getBoundingClientRect().right > innerWidth)
	.map(e => e.outerHTML.slice(0, 120)).join("\n")`

// TestLongWords puts a word that is wider than a phone wherever users choose the text. No page may
// scroll sideways, or have a button beyond the edge of the screen.
func TestLongWords(t *testing.T) {
	t.Parallel()
	long := func(word string) string { return word + strings.Repeat("_and_then_some_more", 3) }
	const (
		host = "postgres01.frankfurt.production.internal.example.com:9100"
		link = "https://checkout.frankfurt.production.shop.example.com/api/v1/health"
	)
	rule, rotation, member, author := long("ProbeFailed"), long("ops"), long("ann"), long("bob")
	dir := t.TempDir()
	extensions := fmt.Sprintf(`
receivers: {%s: {rotation: {members: [%s, cem], start: 2020-01-06 09:00, zone: UTC}, escalate: [{after: 1h, to: %[2]s}]}}
heartbeats: [{name: %s, after: 1h}]
`, rotation, member, long("backup"))
	if err := os.WriteFile(filepath.Join(dir, "tocsin.yml"), []byte(extensions), 0o600); err != nil {
		t.Fatal(err)
	}
	n := testkit.StartNode(t, testkit.NodeOptions{Dir: dir, Config: fmt.Sprintf(`
route:
  receiver: %[1]s
  group_by: [alertname, %[4]s]
  group_wait: 100ms
  routes: [{matchers: [target="%[5]s"], receiver: %[2]s, mute_time_intervals: [%[6]s]}]
receivers:
- {name: %[1]s}
- {name: %[2]s, webhook_configs: [{url: "%[3]s"}]}
- {name: cem, webhook_configs: [{url: "%[3]s"}]}
time_intervals: [{name: %[6]s, time_intervals: [{years: ["2020"]}]}]
inhibit_rules: [{source_matchers: [alertname="%[6]s"], target_matchers: [instance="%[5]s"], equal: [%[4]s]}]
`, rotation, member, testkit.NewSink(t, "members").URL, long("label"), host, long("holidays"))})
	for _, name := range []string{rule, long("Muted"), long("Acked")} {
		for _, instance := range []string{host, link} {
			n.PostAlerts(testkit.A("alertname", name, "severity", "critical", "instance", instance, long("label"), long("value")).Annotate(
				"summary", "No response from "+link, "description", link+" has a certificate that expires in 2 days.",
				long("dashboard"), link).API(time.Now()))
		}
	}
	s := testkit.NewSilence("alertname", long("Muted"), time.Hour)
	s.CreatedBy, s.Comment = author, "See "+link
	silence := n.MustSilence(t, s)

	site := siteURL(t, n) + "/"
	p := openTab(t, site+"?q=Acked")
	p.click(".row [data-key=a]")
	p.write("dialog [name=name]", author)
	p.write("dialog [name=comment]", link+"\r")
	p.awaitText(".row", author)
	groupOf := func(query string) string {
		p.do(chromedp.Navigate(site + "?" + query))
		p.awaitElement(".row a.what")
		return p.eval(`document.querySelector(".row a.what").getAttribute("href")`)
	}
	acked, muted, group := groupOf("q=Acked"), groupOf("state=silenced"), groupOf("q=ProbeFailed")
	p.do(chromedp.Navigate(site + group))
	p.awaitText(".annotations", "expires in 2 days") // although the description begins with a URL
	p.awaitText(".story", member)
	hrefOn := func(page, prefix string) string {
		p.do(chromedp.Navigate(site + page))
		selector := fmt.Sprintf(`[href^=%q]`, prefix)
		p.awaitElement(selector)
		return p.eval(fmt.Sprintf(`document.querySelector(%q).getAttribute("href")`, selector))
	}
	p.signInAsAdmin(n)

	for name, page := range map[string]string{
		"alerts": "", "sections": "?by=" + long("label"), "receiver": "?receiver=" + member, "no-match": "?q=" + long("nothing"),
		"silenced": "?state=silenced", "wall": "wall",
		"group": group, "pane": strings.Replace(group, "group?id=", "?group=", 1), "acked": acked, "muted": muted,
		"ack": "ack?q=ProbeFailed", "note": hrefOn(group, "note?"),
		"silences": "silences", "silence": "silence?id=" + silence, "edit": "silence-new?edit=" + silence,
		"form": "silence-new?q=ProbeFailed", "invalid": "silence-new?filter=" + long("invalid"),
		"history": "history", "story": "history?group=" + strings.TrimPrefix(group, "group?id="),
		"notifications": "notifications", "test": hrefOn("notifications", "receiver-test"),
		"on-call": "on-call", "override": hrefOn("on-call", "override"),
		"routing": "routing?labels=" + url.QueryEscape("target="+host), "config": "config", "cluster": "cluster",
	} {
		p.do(chromedp.Navigate(site + page))
		p.awaitElement("main")
		for _, width := range []int64{1440, 390} {
			p.resize(width, 900)
			if p.isTrue("document.scrollingElement.scrollWidth > innerWidth") {
				t.Errorf("%s scrolls sideways at %d px", name, width)
			}
			if controls := p.eval(offScreen); controls != "" {
				t.Errorf("%s at %d px has controls off the screen:\n%s", name, width, controls)
			}
			p.screenshot(fmt.Sprintf("long-words-%s-%d", name, width))
		}
	}
}
