//go:build system

package browser_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestNodeDies kills the node that serves a page, which must move to another node. It then kills
// the remaining nodes one at a time.
func TestNodeDies(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	advertiseSites(t, c)
	c.Post(t, testkit.A("alertname", "DiskFull", "severity", "critical", "cluster", "eu-1").Annotate("summary", "The disk of db1 is full").API(time.Now()))
	p := openTab(t, siteURL(t, c.Nodes[0])+"/?q=disk")
	p.awaitText("#sec-crit", "The disk of db1 is full")
	p.click("#sec-crit .what")
	p.awaitText("#pane", "Who was notified")

	c.Nodes[0].Kill()
	p.await("the page moves to another node", `!location.href.startsWith("`+siteURL(t, c.Nodes[0])+`") && location.search.startsWith("?q=disk&group=")`)
	p.awaitText("#sec-crit", "The disk of db1 is full")
	p.awaitText("#pane", "Who was notified")
	p.awaitText("#banner", "Down: n1")

	serving, other := c.Nodes[1], c.Nodes[2]
	if p.eval("location.origin") != siteURL(t, serving) {
		serving, other = other, serving
	}
	other.Kill()
	p.awaitText("#banner", "Only 1 of 3") // wait for this first, because the text below also appears during the election
	p.awaitText("#banner", "only on the reachable nodes")
	p.click("#pane [data-key=s]")
	p.write("dialog [name=name]", "ann")
	p.write("dialog [name=comment]", "being replaced\r")
	p.awaitText("#toast", "Silenced for 4 h")
	p.awaitText("#pane", "being replaced")
	p.awaitElement("#sec-crit .held") // it stays, because it is open

	serving.Kill()
	p.await("the page is marked stale", `document.querySelector("html.stale #live")`)
	if text := p.innerText("#live"); !strings.Contains(text, "has been unreachable since") || !strings.Contains(p.innerText("#groups"), "The disk of db1") {
		t.Errorf("status = %q, alerts = %q; want an unreachable notice and the last known alerts", text, p.innerText("#groups"))
	}
	if text := p.innerText("main"); strings.Contains(text, "Only 1 of 3") {
		t.Errorf("the page of a dead node still describes the cluster:\n%s", text)
	}
	p.checkState("unreachable")
}
