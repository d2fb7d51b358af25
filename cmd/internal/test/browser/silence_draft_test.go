//go:build system

package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// TestDraftSurvivesAReload reloads the silence form as a sheet and as a page.
func TestDraftSurvivesAReload(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	for i, path := range []string{"/silences", "/silence-new"} {
		p := openTab(t, siteURL(t, n)+path)
		p.resize([]int64{1280, 390}[i], 800)
		if path == "/silences" {
			p.click(".head [data-open]")
		}
		p.write(".add", fmt.Sprintf("instance=db%d", i))
		p.write("[name=start]", "Jan 9 2099 10pm")
		p.eval(`(e => { e.value = "Asia/Tokyo"; e.dispatchEvent(new Event("input", {bubbles: true})); return "" })(document.querySelector(".zones"))`)
		p.replace("[name=name]", "ann")
		p.write("[name=comment]", "new disk")
		p.do(chromedp.Reload())
		p.awaitText("#windows", "Fri Jan 9 2099 22:00 (UTC+09:00)")
		p.do(chromedp.Reload())
		p.awaitText("#silence", fmt.Sprintf(`instance="db%d"`, i))
		p.screenshot(fmt.Sprint("draft-", i))
		p.write("[name=comment]", "\r")
		p.awaitText("#toast", "Silenced for 4 h")
		p.do(chromedp.Reload())
		p.await("the saved draft is gone", `document.readyState == "complete" && !document.querySelector(".form")`)
	}
}

func TestSheetShowsItsMatchersWithCurrentCounts(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	for i := range 5 {
		n.PostAlerts(testkit.A("alertname", "CrashLoop", "cluster", "eu-1", "namespace", "shop", "pod", fmt.Sprint("worker-", i)).API(time.Now()))
	}
	p := openTab(t, siteURL(t, n)+"/")
	p.resize(1280, 800)
	p.click(".row [data-key=s]")
	p.await("the sheet is open", `document.querySelector("dialog[open]")?.getAnimations().length === 0`)
	p.screenshot("sheet-1280x800")
	p.expectUncovered("dialog .chip")
	p.expectUncovered("dialog [name=comment]:focus")

	p.click("dialog .narrow summary")
	p.click(`dialog .narrow .chip:has([value^="pod="])`)
	p.awaitText("dialog #preview", "1 alert would be silenced")
	p.await("the other pods would match nothing",
		`(all => all.length && all.every(e => e.textContent == "0"))([...document.querySelectorAll('.narrow [value^="pod="]:not(:checked) ~ .dim')])`)
	p.screenshot("sheet-narrowed")
}
