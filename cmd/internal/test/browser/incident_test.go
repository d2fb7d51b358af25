//go:build system

package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/dispatcher/alert/alerttest"
)

// TestIncidentFitsTheScreen checks the layouts that many labels and large counts strain.
func TestIncidentFitsTheScreen(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(config, testkit.NewSink(t, "team").URL)})
	const elapsed = 25 * time.Minute
	if err := n.Admin.DoJSON(t.Context(), "POST", "/api/v2/alerts", alerttest.At(time.Now().Add(-elapsed), elapsed), nil); err != nil {
		t.Fatal(err)
	}
	n.PostAlerts(testkit.A("alertname", "Watchdog", "severity", "none").API(time.Now()))
	n.MustSilence(t, testkit.NewSilence("alertname", "KubeNodeNotReady", time.Hour))

	p := openTab(t, siteURL(t, n)+"/wall")
	p.awaitText("#counts", "silenced")
	p.awaitText("#duty", "Prometheus")
	p.eval(`document.body.style.fontFamily = "DejaVu Sans, Verdana, monospace"`)
	p.await("the wall board's header is not squeezed",
		`document.querySelector("#duty").offsetHeight < 40 && document.querySelector("#content > .bar").offsetHeight < 150`)
	p.screenshot("incident-wall")

	const inReach = `(b => b && (r => document.elementFromPoint(r.x + r.width / 2, r.bottom - 2) == b)(b.getBoundingClientRect()))(document.querySelector("#go"))`
	p.resize(390, 660)
	p.do(chromedp.Navigate(siteURL(t, n) + "/silence-new?q=crashing"))
	p.await("the form's button is on the screen", inReach)
	p.screenshot("incident-silence")
	p.do(chromedp.Navigate(siteURL(t, n) + "/?q=crashing"))
	p.click("#counts [data-open]")
	p.await("the sheet's button is on the screen", inReach)
}
