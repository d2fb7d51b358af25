//go:build system

package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// startRotationNode starts a node with two rotations in Tokyo, whose first shifts begin at start.
func startRotationNode(t *testing.T, start time.Time) *testkit.Node {
	t.Helper()
	dir := t.TempDir()
	extensions := fmt.Sprintf(`receivers:
  ops: {rotation: {members: [ann, bob, cem], start: %[1]s, zone: Asia/Tokyo}}
  second: {rotation: {members: [cem, ann], start: %[1]s, zone: Asia/Tokyo, shift: 1d}}
`, start.Format("2006-01-02 15:04"))
	if err := os.WriteFile(filepath.Join(dir, "tocsin.yml"), []byte(extensions), 0o600); err != nil {
		t.Fatal(err)
	}
	return testkit.StartNode(t, testkit.NodeOptions{Dir: dir, Config: fmt.Sprintf(`
route: {receiver: ops, group_by: [alertname], group_wait: 100ms}
receivers:
- {name: ops}
- {name: second}
- {name: ann, webhook_configs: [{url: "%[1]s"}]}
- {name: bob, webhook_configs: [{url: "%[1]s"}]}
- {name: cem, webhook_configs: [{url: "%[1]s"}]}
`, testkit.NewSink(t, "members").URL)})
}

// TestOverride covers the current shift, corrects a mistake in the form, and ends the override. The
// browser is in another time zone than the rotation.
func TestOverride(t *testing.T) {
	t.Parallel()
	checker, err := os.ReadFile(axePath)
	if err != nil {
		t.Fatalf("axe-core is not installed; run make test-deps: %v", err)
	}
	for _, s := range []struct {
		width, height int64
		scheme        string
	}{{1440, 900, "light"}, {390, 800, "dark"}} {
		t.Run(fmt.Sprint(s.width), func(t *testing.T) {
			start := time.Now().In(time.FixedZone("JST", 9*3600)).Add(-2 * time.Hour).Truncate(time.Hour)
			handover := start.AddDate(0, 0, 7)
			n := startRotationNode(t, start)
			p := openTab(t, siteURL(t, n)+"/")
			p.resize(s.width, s.height)
			p.do(call(emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "America/New_York"}),
				call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: s.scheme}}}))
			check := func(name string) {
				t.Helper()
				p.awaitElement("footer")
				p.eval(string(checker) + "; ''")
				p.checkAccessibility("", name)
				p.screenshot(fmt.Sprintf("%s-%d-%s", name, s.width, s.scheme))
			}
			setUntil := func(until time.Time) {
				p.eval(fmt.Sprintf(`document.querySelector("[name=until]").value = %q`, until.Format("2006-01-02 15:04")))
			}

			p.click(`#duty [href="on-call"]`)
			p.click(".rota a")
			p.awaitText("#zone", "Asia/Tokyo")
			p.await("the form ends at the handover", fmt.Sprintf(`document.querySelector("[name=until]").value == %q`, handover.Format("2006-01-02 15:04")))
			p.click("[name=member][value=bob]")
			p.write("[name=name]", "ann")
			p.replace("[name=until]", "8d")
			p.awaitText("#windows", "instead of ann, bob")
			check("override-preview")
			setUntil(start)
			p.write("[name=comment]", "at the dentist\r")
			p.awaitText("#until-problem", "The override would end at")
			p.await("the invalid field has the focus", `document.activeElement.name == "until"`)
			p.await("nothing covers the problem", `(e => document.elementFromPoint(30 + e.offsetLeft, e.getBoundingClientRect().bottom - 2) == e)(document.querySelector("#until-problem"))`)
			check("override")

			const buttonTop = `document.querySelector("#override .main").offsetTop`
			p.eval("window.aimedAt = " + buttonTop + "; ''")
			p.replace("[name=until]", handover.Format("2006-01-02 15:04"))
			p.awaitText("#windows", "until "+handover.Format("Mon Jan 2 15:04 MST"))
			p.await("the preview has not moved the button", "window.aimedAt == "+buttonTop)
			p.click("#override .main")
			p.awaitText("#toast", "until "+handover.Format("Mon Jan 2 15:04 MST"))
			p.awaitText(".rota", "bob for ann")
			p.awaitText(".overrides", "by ann: at the dentist")
			check("on-call")

			p.focus(".overrides button")
			p.press("\r")
			p.awaitText("#toast", "Override ended. ann is on call for ops now.")
			p.await("the override is gone", `!document.querySelector(".overrides")`)
		})
	}
}

// TestOverrideWithoutScripts plans an override and cancels it, using only the keyboard.
func TestOverrideWithoutScripts(t *testing.T) {
	t.Parallel()
	n := startRotationNode(t, time.Now().AddDate(0, 0, -2))
	p := openTab(t, "about:blank")
	p.do(call(emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: true}), chromedp.Navigate(siteURL(t, n)+"/on-call"))
	p.focus("html:not(.on) .rota li:nth-child(2) a")
	p.press("\r")
	p.focus("[name=member][value=cem]")
	p.press(" ")
	p.write("[name=name]", "bob\r")
	p.awaitText(".rota", "cem for bob")
	p.focus(".overrides button")
	p.press("\r")
	p.awaitText("#toast", "Override canceled. bob is on call")
}
