package cluster_test

import (
	"bytes"
	"testing"
	"time"
)

// After a recovery, nodes whose configuration has no secrets can join as they could after the first
// bootstrap, however old the cluster is.
func TestJoinAfterRecovery(t *testing.T) {
	guide := func(h *harness) []*node {
		a := h.start(1, secure)
		<-a.Ready()
		b, c := h.start(2, secure, peers(1)), h.start(3, secure, peers(1, 2))
		h.until(10*time.Second, "three voters", func() bool { return b.isReady() && c.isReady() && a.Peers.Quorum().Voters == 3 })
		h.sameState(a, b, c)
		return []*node{a, b, c}
	}
	t.Run("from a backup", func(t *testing.T) {
		bubble(t, func(h *harness) {
			nodes := guide(h)
			backup := nodes[0].snapshot()
			stopAll(nodes...)
			time.Sleep(2 * time.Hour)
			if _, err := h.dataDir(4).Bootstrap(bytes.NewReader(backup)); err != nil {
				h.Fatal(err)
			}
			a := h.start(4, secure)
			<-a.Ready()
			b, c := h.start(5, secure, peers(4)), h.start(6, secure, peers(4, 5))
			h.until(10*time.Second, "the others join", func() bool { return b.isReady() && c.isReady() })
			if err := a.remove(c.ID()); err != nil {
				h.Fatal(err)
			}
			if p := a.CA.JoinPolicy(); !p.OpenUntil.IsZero() || len(p.Unproven) != 1 {
				h.Errorf("after the third has left: %+v, want it closed and only %s unproven", p, b.ID())
			}
			stopAll(a, b, c)
		})
	})
	t.Run("from a survivor", func(t *testing.T) {
		bubble(t, func(h *harness) {
			for _, n := range guide(h) {
				n.kill()
			}
			h.net.Heal()
			time.Sleep(2 * time.Hour)
			if _, err := h.dataDir(1).MakeOnlyVoter(); err != nil {
				h.Fatal(err)
			}
			a := h.start(1, secure)
			<-a.Ready()
			for _, i := range []int{2, 3} {
				if _, err := h.dataDir(i).Rejoin(); err != nil {
					h.Fatal(err)
				}
			}
			b, c := h.start(2, secure, peers(1)), h.start(3, secure, peers(1))
			h.until(10*time.Second, "the others join", func() bool { return b.isReady() && c.isReady() })
			if p := a.CA.JoinPolicy(); len(p.Unproven) > 0 {
				h.Errorf("former members are listed: %+v", p.Unproven)
			}
			stopAll(a, b, c)
		})
	})
}
