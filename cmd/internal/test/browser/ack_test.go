//go:build system

package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// TestAcknowledge acknowledges one alert with the keyboard and two with checkboxes, undoes the
// latter, and checks that another node shows the same.
func TestAcknowledge(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	p := openTab(t, siteURL(t, c.Nodes[0])+"/")
	for _, name := range []string{"DiskFull", "Slow", "Down"} {
		c.Post(t, testkit.A("alertname", name, "severity", "critical").Annotate("summary", name+" it is").API(time.Now()))
		p.awaitText("#sec-crit", name+" it is")
	}
	p.press("ja")
	p.write("dialog [name=name]", "ann") // only the first acknowledgement asks for a name
	p.write("dialog [name=comment]", "calling the bank\r")
	p.awaitText("#toast", "You are on 1 alert: ")
	p.await("one row is acknowledged", `document.querySelectorAll(".row.calm").length === 1`)

	p.press("jxjx")
	p.awaitText("#picked", "Acknowledge")
	p.click(`#picked [formaction="ack"]`)
	p.awaitText("#toast", "You are on 2 alerts: ")
	p.await("three rows are acknowledged", `document.querySelectorAll(".row.calm").length === 3`)
	p.await("no row is selected", `document.querySelectorAll(".pick :checked").length === 0`)

	p.click("#toast button")
	p.await("only one row is acknowledged", `document.querySelectorAll(".row.calm").length === 1`)
	otherTab := openTab(t, siteURL(t, c.Nodes[2])+"/")
	otherTab.awaitText("#sec-crit .calm", "ann is on it")
	otherTab.awaitText("#sec-crit .calm", "calling the bank")

	p.click("#sec-crit .calm .what")
	p.click("#pane [data-key=n]")
	p.awaitText("dialog[open]", "New note")
	p.write("dialog [name=comment]", "it was DNS\r")
	p.awaitText("#pane .noted", "it was DNS")
	otherTab.awaitText("#sec-crit .calm", "1 note")
}

// TestTapJustAfterAnUpdate aims at the first Ack button of a phone, and taps after a new alert has
// arrived there.
func TestTapJustAfterAnUpdate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ rule, confirmation string }{
		"another row takes the place": {"SiteDown", "You are on 1 alert: SiteDown · web1."},
		"the row gains an alert":      {"DiskFull", "You are on 2 alerts: DiskFull"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(config, testkit.NewSink(t, "team").URL)})
			n.PostAlerts(testkit.A("alertname", "DiskFull", "severity", "critical", "instance", "db1").API(time.Now()))
			p := openTab(t, siteURL(t, n)+"/")
			p.do(chromedp.EmulateViewport(390, 800, chromedp.EmulateTouch))
			p.awaitElement(".row button")
			p.eval(`localStorage.setItem("name", "ann"); ""`)
			aim := p.centerOf(".row button")

			// The tap carries its own time, so a slow machine does not make it a deliberate one.
			beforeUpdate := time.Now()
			n.PostAlerts(testkit.A("alertname", c.rule, "severity", "critical", "instance", "web1").API(time.Now()))
			p.awaitText(".row", "web1")
			p.tap(aim, beforeUpdate)
			p.awaitText("#toast", "Not saved: the alerts have just changed")

			time.Sleep(time.Second) // the user reads the row
			p.tap(aim, time.Now())
			p.awaitText("#toast", c.confirmation)
			p.await("one row is acknowledged", `document.querySelectorAll(".row.calm").length === 1`)
			p.screenshot("tapped-" + c.rule)
		})
	}
}

// tap touches a point of the screen, with events that have the given time.
func (p *tab) tap(point [2]float64, at time.Time) {
	p.t.Helper()
	seconds := input.TimeSinceEpoch(float64(at.UnixMilli()) / 1000)
	p.do(
		call(input.DispatchTouchEvent, input.DispatchTouchEventParams{
			Type: "touchStart", Timestamp: seconds, TouchPoints: []*input.TouchPoint{{X: point[0], Y: point[1]}},
		}),
		call(input.DispatchTouchEvent, input.DispatchTouchEventParams{
			Type: "touchEnd", Timestamp: seconds, TouchPoints: []*input.TouchPoint{},
		}),
	)
}
