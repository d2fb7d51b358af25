//go:build system

package browser_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// TestManageSilences schedules, finds, opens, edits and recreates a silence, on a wide screen and on
// a phone. The browser is in another time zone than the node.
func TestManageSilences(t *testing.T) {
	t.Parallel()
	checker, err := os.ReadFile(axePath)
	if err != nil {
		t.Fatalf("axe-core is not installed; run make test-deps: %v", err)
	}
	for _, width := range []int64{1440, 390} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(config, testkit.NewSink(t, "team").URL)})
			n.PostAlerts(sampleAlerts()...)
			id := n.MustSilence(t, testkit.NewSilence("alertname", "KubePodCrashLooping", time.Hour))
			for i := range 41 {
				n.MustSilence(t, testkit.NewSilence("instance", fmt.Sprintf("web%d.eu-west-1.compute.internal.example.com:9100", i), 48*time.Hour))
			}
			p := openTab(t, "about:blank")
			p.resize(width, 844)
			p.do(call(emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Tokyo"}), chromedp.Navigate(siteURL(t, n)+"/silences"))
			inspect := func(name string) {
				t.Helper()
				p.await("nothing moves", `document.readyState == "complete" && !document.getAnimations().length`)
				p.screenshot(fmt.Sprintf("silences-%s-%d", name, width))
				p.eval(string(checker) + "; ''")
				p.checkAccessibility("", name)
				if p.isTrue(`[...document.querySelectorAll(".row :is(.meta, .who), dialog[open]")].some(e => e.scrollWidth > e.clientWidth)`) {
					t.Errorf("%s cuts off text", name)
				}
			}
			p.awaitText("#groups", "1–40 of 42")
			p.screenshot(fmt.Sprintf("silences-list-%d", width))
			p.click("[rel=next]")
			p.awaitText("#groups", "41–42 of 42")
			p.awaitText(".sil", "by tester")
			inspect("last-page")
			p.resize(800, 844)
			inspect("tablet")
			p.resize(width, 844)

			p.click(".head [data-open]")
			p.write("dialog .add", "alertname=DiskFull")
			p.write("dialog [name=start]", "tonight")
			p.write("dialog [name=name]", "ann")
			p.write("dialog [name=comment]", "new disk\r")
			p.await("the invalid field has the focus and its text", `document.activeElement.matches("[name=start][aria-invalid]") && document.activeElement.value == "tonight"`)
			p.awaitText("#start-problem", "Enter a duration")
			inspect("invalid")
			p.replace("dialog [name=start]", "2099-01-09 22:00")
			p.awaitText("#windows", "Fri Jan 9 2099 22:00 (UTC+09:00)")
			p.write("dialog [name=comment]", "\r")
			p.awaitText("#toast", "Silenced for 4 h, from Fri Jan 9 2099 22:00 (UTC+09:00)")

			p.write("[type=search]", "ann disk")
			p.await("only that silence is listed", `document.querySelectorAll(".sil").length == 1`)
			p.click(".sil .what")
			p.awaitText("article", "Fri Jan 9 2099 22:00 (UTC+09:00)")
			p.awaitText("#alerts", "The disk of db1 is full")

			p.do(chromedp.Navigate(siteURL(t, n) + "/#/silences/" + id)) // Alertmanager's address
			p.awaitText("#alerts", "Mutes 5 alerts")
			inspect("detail")
			p.click("article .main")
			p.awaitText("h1", "Edit silence")
			if got := p.eval(fmt.Sprintf(`fetch("silence-extend?by=1h&id=%s", {method: "POST"}).then(r => r.statusText)`, id)); got != "OK" {
				t.Fatalf("extend the silence behind the form: %s", got)
			}
			p.replace("[name=comment]", "rollout of the workers\r")
			p.awaitText("#changed", "changed while you were editing it")
			inspect("conflict")
			p.write("[name=comment]", "\r")
			p.awaitText("article h1", "rollout of the workers")

			p.click(`[formaction^="silence-expire"]`)
			p.awaitText("article .main", "Recreate")
			p.click(`.tabs a[href="silences"]`)
			p.click(`#counts [href$=expired]`)
			p.click(`.sil [href*="copy="]`)
			p.awaitText("dialog #preview", "5 alerts would be silenced now")
			p.focus("dialog [name=name]")
			p.await("the button does not cover the field", `document.activeElement.getBoundingClientRect().bottom <= document.querySelector("dialog .end").getBoundingClientRect().top`)
			inspect("recreate")
			p.click("dialog #go")
			p.awaitText("#counts", "44")
		})
	}
}

// replace replaces the text of a field. A trailing "\r" presses Enter.
func (p *tab) replace(selector, text string) {
	p.t.Helper()
	p.focus(selector)
	p.eval("document.activeElement.select(); ''")
	p.write(selector, text)
}
