//go:build system

package browser_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestAnnotations goes from a group to one of its alerts, and unfolds a long text.
func TestAnnotations(t *testing.T) {
	t.Parallel()
	checker, err := os.ReadFile(axePath)
	if err != nil {
		t.Fatalf("axe-core is not installed; run make test-deps: %v", err)
	}
	n := testkit.StartNode(t, testkit.NodeOptions{Config: fmt.Sprintf(config, testkit.NewSink(t, "team").URL)})
	steps := "See https://wiki.example.com/disks.\n" + strings.Repeat("  Remove the oldest snapshot.\n", 8) + strings.Repeat("x", 300)
	for host, left := range map[string]string{"db1": "9.1%", "db2": "0.2%"} {
		n.PostAlerts(testkit.A("alertname", "DiskLow", "severity", "critical", "instance", host).Annotate(
			"summary", "A disk is filling up", "description", "The data volume of "+host+" has only "+left+" left.",
			"action", steps, hostileLabel, host+hostileLabel).API(time.Now()))
	}
	const isFolded = `(e => e.scrollHeight > e.clientHeight)(document.querySelector(".annotation details + p"))`
	for _, width := range []int64{1440, 390} {
		p := openTab(t, siteURL(t, n)+"/")
		p.resize(width, 900)
		check := func(view string) {
			name := fmt.Sprintf("annotations-%s-%d", view, width)
			p.eval(string(checker) + "; ''")
			p.checkAccessibility("", name)
			p.screenshot(name)
		}
		p.click(".row .what")
		p.awaitText(".each", "9.1%")
		p.awaitText(".each", "0.2%")
		p.awaitElement(`.annotation a[href="https://wiki.example.com/disks"]`)
		p.await("the long text is folded", isFolded)
		check("group")

		p.click(".each [data-open=pane]")
		p.awaitText(".annotations", hostileLabel[:20])
		p.click(".annotation summary")
		p.await("the long text is unfolded", "!"+isFolded)
		p.awaitText(".annotations", steps)
		check("alert")
	}
}
