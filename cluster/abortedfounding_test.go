package cluster_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster"
)

// firstApply calls itself before the first entry is applied.
type firstApply func()

func (f firstApply) BeforeWrite() error { return nil }

func (f firstApply) BeforeApply() error { f(); return nil }

// TestJoiningNodeKeepsItsLog: a node that joins has a log before it has a state. If it loses
// its leader just then, that log is not of a cluster that never came to be.
func TestJoiningNodeKeepsItsLog(t *testing.T) {
	bubble(t, func(r *rig) {
		a := r.start(1)
		<-a.Ready()
		b := r.start(2, peers(1))
		r.until(10*time.Second, "two voters", func() bool { return b.isReady() && votes(a, b.ID()) })
		leader := leaderOf(a, b)
		cutOff := sync.OnceFunc(func() {
			r.net.Split([]string{ip(leader.i)}, []string{ip(3)})
			time.Sleep(3 * time.Second)
			r.net.Heal()
		})
		c := r.start(3, peers(1, 2), func(o *cluster.Options) { o.Disk = firstApply(cutOff) })
		r.until(20*time.Second, "it joins", c.isReady)
		if said := r.log(3); strings.Contains(said, "empty raft log") {
			t.Errorf("it has set its log aside:\n%s", said)
		}
		stopAll(a, b, c)
	})
}
