//go:build system

package browser_test

import (
	"testing"
	"time"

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
	p.awaitText("#toast", "You are on 1 alert.")
	p.await("one row is acknowledged", `document.querySelectorAll(".row.calm").length === 1`)

	p.press("jxjx")
	p.awaitText("#picked", "Acknowledge")
	p.click(`#picked [formaction="ack"]`)
	p.awaitText("#toast", "You are on 2 alerts.")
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
