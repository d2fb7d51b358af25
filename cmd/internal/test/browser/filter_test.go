//go:build system

package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
)

// TestPaneKeepsItsAlerts silences the critical alerts of a group under that filter, and plans their next silence.
func TestPaneKeepsItsAlerts(t *testing.T) {
	t.Parallel()
	n := startHostsNode(t)
	n.PostAlerts(testkit.A("alertname", "Down", "severity", "warning", "instance", "web1").API(time.Now()))
	p := openTab(t, siteURL(t, n)+"/?severity=critical")
	p.click(".row .what")
	p.awaitText("#pane", "This is 4 of the group's 5 alerts")
	p.click("#pane [data-key=s]")
	p.write("dialog [name=name]", "ann")
	p.write("dialog [name=comment]", "moving\r")
	p.awaitText("#pane .since", "silenced")
	p.awaitText("#pane", "This is 4 of the group's 5 alerts")
	p.checkState("silenced-in-pane")

	p.do(chromedp.Navigate(siteURL(t, n) + "/silence-new?matcher=job%3Ddb&for=4h&tz=Tokyo&start=in+8d&name=ann"))
	p.write("[name=comment]", "new disks\r")
	p.awaitText(".sec:last-of-type .sil", ", for 4 h")
	p.checkState("planned-silence")
	planned := p.innerText(".sec:last-of-type .who")
	p.click(`.sec:last-of-type [formaction^="silence-expire"]`)
	p.click(`[href^="silence-new?copy"]`)
	p.awaitText("dialog #windows", "(UTC+09:00)")
	p.checkState("recreated-silence")
	p.click("dialog #go")
	p.awaitText("#groups", planned)
}

func TestTeamAtItsLimit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "tocsin.yml"), []byte("teams: {db: {max_alerts: 1, matchers: [team=db]}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := testkit.StartNode(t, testkit.NodeOptions{Dir: dir, Config: fmt.Sprintf(config, testkit.NewSink(t, "team").URL)})
	p := openTab(t, siteURL(t, n)+"/?team=db")
	n.PostAlerts(testkit.A("alertname", "DiskFull", "team", "db").API(time.Now()))
	p.awaitText("#banner", "New alerts of team db are dropped")
	p.checkState("team-at-limit")
}
