package cluster_test

import (
	"testing"
	"time"
)

// A node whose probes are slow is not in touch, so it does not skip the grace period (I10). On a poor
// network, another node may have sent the notification without its knowledge.
func TestSlowProbesAreNotSteady(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		followers := except(nodes, leaderOf(nodes...))
		n := followers[0]
		h.waitFor(10*time.Second, "the node is in touch", func() bool { return n.Peers.Quorum().InTouch })
		h.net.Delay(ip(n.num), ip(followers[1].num), 300*time.Millisecond)
		time.Sleep(30 * time.Second)
		if q := n.Peers.Quorum(); q.InTouch {
			h.Errorf("with round trips of 600 ms: Quorum() = %+v, want InTouch to be false", q)
		}
		h.net.Heal()
		stopAll(nodes...)
	})
}
