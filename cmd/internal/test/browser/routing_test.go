//go:build system

package browser_test

import (
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

func TestRoutingAnswerStaysCurrent(t *testing.T) {
	t.Parallel()
	n := startTeamNode(t)
	p := openTab(t, siteURL(t, n)+"/routing")
	p.write("[name=labels]", "alertname=DiskFull ")
	p.awaitText("#answer", "is notified")
	n.MustSilence(t, testkit.NewSilence("alertname", "DiskFull", time.Hour))
	p.awaitText("#answer", "Muted now by silence")
	p.await("the field is as typed", `document.activeElement.value == "alertname=DiskFull "`)
}
