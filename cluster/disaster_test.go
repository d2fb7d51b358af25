package cluster_test

import (
	"bytes"
	"testing"
	"time"
)

// After a recovery, nodes whose configuration has no secrets can join as they could after the first
// bootstrap, however old the cluster is.
func TestJoiningAfterADisaster(t *testing.T) {
	guide := func(r *rig) []*node {
		a := r.start(1, secure)
		<-a.Ready()
		b, c := r.start(2, secure, peers(1)), r.start(3, secure, peers(1, 2))
		r.until(10*time.Second, "three voters", func() bool { return b.isReady() && c.isReady() && a.Peers.Quorum().Voters == 3 })
		r.sameState(a, b, c)
		return []*node{a, b, c}
	}
	t.Run("from a backup", func(t *testing.T) {
		bubble(t, func(r *rig) {
			nodes := guide(r)
			backup := nodes[0].snapshot()
			stopAll(nodes...)
			time.Sleep(2 * time.Hour)
			if _, err := r.folder(4).Bootstrap(bytes.NewReader(backup)); err != nil {
				r.Fatal(err)
			}
			a := r.start(4, secure)
			<-a.Ready()
			b, c := r.start(5, secure, peers(4)), r.start(6, secure, peers(4, 5))
			r.until(10*time.Second, "the others join", func() bool { return b.isReady() && c.isReady() })
			if err := a.remove(c.ID()); err != nil {
				r.Fatal(err)
			}
			if p := a.CA.JoinPolicy(); !p.OpenUntil.IsZero() || len(p.Unproven) != 1 {
				r.Errorf("after the third has left: %+v, want it closed and only %s unproven", p, b.ID())
			}
			stopAll(a, b, c)
		})
	})
	t.Run("from a survivor", func(t *testing.T) {
		bubble(t, func(r *rig) {
			for _, n := range guide(r) {
				n.kill()
			}
			r.net.Heal()
			time.Sleep(2 * time.Hour)
			if _, err := r.folder(1).MakeOnlyVoter(); err != nil {
				r.Fatal(err)
			}
			a := r.start(1, secure)
			<-a.Ready()
			for _, i := range []int{2, 3} {
				if _, err := r.folder(i).Rejoin(); err != nil {
					r.Fatal(err)
				}
			}
			b, c := r.start(2, secure, peers(1)), r.start(3, secure, peers(1))
			r.until(10*time.Second, "the others join", func() bool { return b.isReady() && c.isReady() })
			if p := a.CA.JoinPolicy(); len(p.Unproven) > 0 {
				r.Errorf("former members are listed: %+v", p.Unproven)
			}
			stopAll(a, b, c)
		})
	})
}
