//go:build system

package browser_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"tocsin/cmd/internal/test/testkit"
)

// config is a format string for a configuration with one webhook.
const config = `
route: {receiver: team, group_by: [alertname, cluster], group_wait: 100ms, group_interval: 1s}
receivers: [{name: team, webhook_configs: [{url: "%s"}]}]
`

// startCluster starts three nodes that keep their addresses.
func startCluster(t *testing.T) *testkit.Cluster {
	t.Helper()
	return testkit.StartFixed(t, 3, testkit.NodeOptions{Config: fmt.Sprintf(config, testkit.NewSink(t, "team").URL)})
}

// TestSilence silences an alert in the web UI, then extends, expires and restores the silence, and
// creates a recurring one.
func TestSilence(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	p := openTab(t, siteURL(t, c.Nodes[1])+"/")
	p.awaitText("#groups", "Nothing is firing")

	c.Post(t, testkit.A("alertname", "DiskFull", "severity", "critical", "cluster", "eu-1").Annotate("summary", "The disk of db1 is full").API(time.Now()))
	p.awaitText("#sec-crit", "The disk of db1 is full")

	p.click("#sec-crit .what")
	p.awaitText("#pane", "Who was notified")
	p.click("#pane [data-key=s]")
	p.awaitText("dialog #preview", "1 critical alert would be silenced now")
	p.write("dialog [name=name]", "ann")
	p.write("dialog [name=comment]", "being replaced\r")
	p.awaitText("#toast", "Silenced for 4 h")
	p.awaitText("#pane", "Silenced by ann") // the pane stays open although the row has moved
	p.awaitText("#groups", "Nothing is firing")

	p.click(`.tabs a[href="silences"]`)
	p.awaitText("#groups", "being replaced")
	p.awaitText("#groups", "1 alert now")
	p.click(`[formaction^="silence-extend"]`)
	p.awaitText("#groups", "5 h left")
	p.click(`.sil [formaction^="silence-expire"]`)
	p.awaitText("#groups", "Recreate")
	p.click("#toast button")
	p.awaitText("#groups", "5 h left")

	p.click(".head [data-open]")
	p.write("dialog .add", "cluster=db")
	p.focus("#repeat summary")
	p.press("\r")
	p.write("dialog [name=every]", "tue 22:00")
	p.awaitText("#windows", "22:00 to Wed")
	p.write("dialog [name=comment]", "patches\r")
	p.awaitText("#groups", "every tue 22:00 for 4h")
}

// TestSecondMatcher types two matchers into the form. Enter after the first must not save a silence
// for the whole job.
func TestSecondMatcher(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(config, testkit.NewSink(t, "team").URL)})
	for _, host := range []string{"db1", "db2"} {
		n.PostAlerts(testkit.A("alertname", "DiskFull", "job", "node", "instance", host).API(time.Now()))
	}
	for i, c := range []struct {
		width int64
		keys  string
	}{
		{1440, "job=node\rinstance=db1\r\r"},
		{390, "{job=\"node\"}\rinstance=db1"},
		{1440, "job=node instance=db1"},
	} {
		p := openTab(t, siteURL(t, n)+"/silences")
		p.resize(c.width, 900)
		p.click(".head [data-open]")
		p.write("dialog [name=name]", "ann")
		p.write("dialog [name=comment]", "new disk")
		p.focus("dialog .add")
		p.press(c.keys)
		p.awaitText("dialog #preview", "1 alert would be silenced")
		p.screenshot(fmt.Sprintf("second-matcher-%d-%d", i, c.width))
		p.click("#go")
		p.awaitText("#toast", "Silenced for")
		var saved []testkit.APISilence
		if err := json.Unmarshal([]byte(n.Get("/api/v2/silences").Body), &saved); err != nil {
			t.Fatal(err)
		}
		if len(saved) != i+1 || slices.ContainsFunc(saved, func(s testkit.APISilence) bool { return len(s.Matchers) != 2 }) {
			t.Fatalf("%q: the silences are %+v, want %d with two matchers each", c.keys, saved, i+1)
		}
		p.click("#toast button") // undo, so that the next case is no duplicate
		p.awaitText("#groups", "Recreate")
	}
}

// TestSilenceSeveralByKeyboard silences two alerts together using only the keyboard.
func TestSilenceSeveralByKeyboard(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(config, testkit.NewSink(t, "team").URL)})
	for _, host := range []string{"db1", "db2", "db3"} {
		n.PostAlerts(testkit.A("alertname", "Down"+host, "severity", "warning", "cluster", "eu-1").Annotate("summary", host+" is down").API(time.Now()))
	}
	p := openTab(t, siteURL(t, n)+"/")
	p.awaitText("#groups", "db1 is down")
	p.awaitText("#groups", "db2 is down")
	p.awaitText("#groups", "db3 is down")
	p.press("j")
	p.press("x")
	p.press("j")
	p.press("x")
	p.awaitText("#picked", "Silence 2 alerts")
	p.screenshot("picked")
	p.focus("#picked button")
	p.press("\r")
	p.awaitText("dialog #preview", "2 alerts would be silenced now")
	p.awaitText("dialog .chips", "alertname: Downdb")
	p.screenshot("picked-sheet")
	p.press(kb.Escape)
	p.await("the dialog is closed", `!document.querySelector("dialog[open]")`)
	p.press("k")
	p.press("\r")
	p.awaitText("#pane", "Who was notified")
	p.press(kb.Escape)
	p.await("the pane is closed", `!document.querySelector("#pane article")`)
	p.press("/")
	p.await("the search has the focus", `document.activeElement.type == "search" && document.activeElement.value == ""`)
	p.write("[type=search]", "db3")
	p.await("only the matching row is shown", `document.querySelectorAll("#groups .row").length == 1`)
}
