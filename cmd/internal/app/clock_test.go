package app_test

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
)

// clockLab is a lab whose nodes' wall clocks can be set.
type clockLab struct {
	*lab
	skews  []atomic.Int64 // of each node's clock, in nanoseconds
	starts map[string]time.Time
	ends   map[string]time.Time
}

// newClockLab starts three nodes whose clocks are off by skews from the start.
func newClockLab(t *testing.T, skews ...time.Duration) *clockLab {
	t.Helper()
	l := &clockLab{lab: &lab{t: t, net: clustertest.New(1)}, skews: make([]atomic.Int64, len(skews))}
	l.starts, l.ends = make(map[string]time.Time), make(map[string]time.Time)
	l.inbox = newInbox(t, l.net.Host("10.0.0.100"))
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte(labConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.stop)
	for i, skew := range skews {
		n := l.newNode(i, len(skews), file)
		l.skews[i].Store(int64(skew))
		n.opts.Now = func() time.Time { return time.Now().Add(time.Duration(l.skews[i].Load())) }
		l.nodes = append(l.nodes, n)
		l.start(n)
	}
	for _, n := range l.nodes {
		waitFor(t, time.Minute, "the nodes form a cluster", func() bool { return isClosed(n.Ready()) })
	}
	time.Sleep(5 * time.Second)
	return l
}

// run simulates a Prometheus for d. Every 15 s it posts the firing alerts, valid for a minute, and
// the recently resolved ones.
func (l *clockLab) run(d time.Duration, firing ...string) {
	l.t.Helper()
	for range d / (15 * time.Second) {
		l.postRound(firing...)
		time.Sleep(15 * time.Second)
	}
}

// postRound posts one round of the alerts of run.
func (l *clockLab) postRound(firing ...string) {
	l.t.Helper()
	now := time.Now()
	for _, name := range firing {
		if _, ok := l.starts[name]; !ok {
			l.starts[name] = now
		}
		l.postAlert(name, now.Add(time.Minute))
	}
	for name, end := range l.ends {
		if now.Sub(end) < 2*time.Minute {
			l.postAlert(name, end)
		}
	}
}

// postAlert posts an alert to all nodes.
func (l *clockLab) postAlert(name string, ends time.Time) {
	l.t.Helper()
	body := fmt.Sprintf(`[{"labels":{"alertname":%q},"startsAt":%q,"endsAt":%q}]`, name,
		l.starts[name].Format(time.RFC3339Nano), ends.Format(time.RFC3339Nano))
	for _, n := range l.nodes {
		if w := n.do(http.MethodPost, "/api/v2/alerts", body); w.Code != http.StatusOK {
			l.t.Fatalf("%s responded %d: %s", n.ip, w.Code, w.Body)
		}
	}
}

func (l *clockLab) end(name string) { l.ends[name] = time.Now() }

// wantNotified checks how often an alert was notified with the given status.
func (l *clockLab) wantNotified(name, status string, want int) {
	l.t.Helper()
	if got := l.inbox.about(name, status); len(got) != want {
		l.t.Errorf("%s is notified as %s %d times, want %d: %+v", name, status, len(got), want, got)
	}
}

// TestSetClockChangesNothing moves one node's wall clock forward and back while alerts start, fire
// and resolve (I16).
func TestSetClockChangesNothing(t *testing.T) {
	for _, c := range []struct {
		who  string
		step time.Duration
	}{{"leader", time.Hour}, {"follower", -time.Hour}, {"leader", 4 * time.Second}} {
		t.Run(fmt.Sprintf("%s by %v", c.who, c.step), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newClockLab(t, 0, 0, 0)
				leader, others := l.leader()
				set := leader
				if c.who == "follower" {
					set = others[0]
				}
				l.run(time.Minute, "Before", "Before2", "Before3")
				l.set(set, c.step)
				l.run(2*time.Minute, "Before", "Before2", "Before3", "During", "During2", "During3")
				for _, name := range []string{"Before", "Before2", "Before3", "During", "During2", "During3"} {
					l.wantNotified(name, "firing", 1)
					l.wantNotified(name, "resolved", 0)
				}
				l.end("Before")
				l.end("During")
				l.run(time.Minute, "Before2", "Before3", "During2", "During3")
				l.wantNotified("Before", "resolved", 1)
				l.wantNotified("During", "resolved", 1)
				l.set(set, 0)
				l.run(2*time.Minute, "Before2", "Before3", "During2", "During3", "After")
				for _, name := range []string{"Before", "Before2", "Before3", "During", "During2", "During3", "After"} {
					l.wantNotified(name, "firing", 1)
				}
				for _, name := range []string{"Before2", "Before3", "During2", "During3", "After"} {
					l.wantNotified(name, "resolved", 0)
				}
				l.wantNotified("Before", "resolved", 1)
				l.wantNotified("During", "resolved", 1)
			})
		})
	}
}

// A clock that is wrong before the node starts or restarts changes nothing either (I16).
func TestWrongClockFromTheStart(t *testing.T) {
	for wrong, off := range []time.Duration{-time.Hour, 7 * time.Minute, time.Hour} {
		t.Run(fmt.Sprintf("node %d by %v", wrong+1, off), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				skews := make([]time.Duration, 3)
				skews[wrong] = off
				l := newClockLab(t, skews...)
				l.run(2*time.Minute, "A", "B", "C")
				n := l.nodes[wrong]
				if err := n.Close(context.Background()); err != nil {
					t.Fatal(err)
				}
				l.start(n)
				l.run(2*time.Minute, "A", "B", "C", "D")
				l.end("A")
				l.run(time.Minute, "B", "C", "D")
				for _, name := range []string{"A", "B", "C", "D"} {
					l.wantNotified(name, "firing", 1)
				}
				l.wantNotified("A", "resolved", 1)
				for _, name := range []string{"B", "C", "D"} {
					l.wantNotified(name, "resolved", 0)
				}
				l.wantSkew(n, off)
			})
		})
	}
}

// A node whose clock is set during a partition keeps using its previous time.
func TestSetClockDuringPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newClockLab(t, 0, 0, 0)
		leader, others := l.leader()
		l.run(time.Minute, "A", "B")
		l.net.Split([]string{leader.ip}, []string{others[0].ip, others[1].ip})
		l.run(30*time.Second, "A", "B")
		l.set(leader, time.Hour)
		l.run(2*time.Minute, "A", "B")
		l.net.Heal()
		l.run(2*time.Minute, "A", "B")
		l.wantNotified("A", "firing", 1)
		l.wantNotified("A", "resolved", 0)
		l.wantNotified("B", "resolved", 0)
	})
}

func (l *clockLab) set(n *labNode, skew time.Duration) {
	for i, o := range l.nodes {
		if o == n {
			l.skews[i].Store(int64(skew))
		}
	}
}

// wantSkew checks that all nodes report the skew of one node.
func (l *clockLab) wantSkew(of *labNode, skew time.Duration) {
	l.t.Helper()
	for _, n := range l.nodes {
		for _, p := range n.Cluster().Peers.ListPeers() {
			if p.ID != of.Cluster().ID() {
				continue
			}
			if p.ClockSkew == nil || !p.ClockCorrected || math.Abs(*p.ClockSkew-skew.Seconds()) > 1 {
				l.t.Errorf("%s shows the clock of %s as %+v, want it off by %v", n.ip, of.ip, p, skew)
			}
		}
	}
}
