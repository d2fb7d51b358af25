package gossip

import (
	"runtime"
	"sync"
	"testing"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"tocsin/fsm/model"
)

// memberlist calls NotifyAlive before it checks whether a message is stale. A name from a stale
// message must not create a series.
func TestStaleNameCreatesNoSeries(t *testing.T) {
	g := &Gossip{members: make(map[model.NodeID]*Member), reached: make(map[string]bool)}
	g.metrics = newMetrics(g)
	d := &delegate{g}
	for _, c := range []struct {
		name     string
		accepted bool
	}{{"am2", true}, {"stale", false}, {"staler", false}} {
		meta := Meta{ID: "n2", Name: c.name}
		b, err := meta.Encode()
		if err != nil {
			t.Fatal(err)
		}
		n := &memberlist.Node{Name: "n2", Meta: b}
		if err := d.NotifyAlive(n); err != nil {
			t.Fatal(err)
		}
		if c.accepted {
			g.markAlive(n)
		}
	}
	if got := testutil.CollectAndCount(g.metrics.alive); got != 1 {
		t.Errorf("there are %d series for one node, want 1", got)
	}
	if got := testutil.ToFloat64(g.metrics.alive.WithLabelValues("am2")); got != 3 {
		t.Errorf("%v alive messages were counted, want 3", got)
	}
}

// An alive message that is counted while its node is being pruned leaves no series behind.
func TestPrunedMemberLeavesNoSeries(t *testing.T) {
	g := &Gossip{members: make(map[model.NodeID]*Member)}
	g.metrics = newMetrics(g)
	for range 200 {
		g.members["n2"] = &Member{Meta: Meta{ID: "n2"}}
		var pruning sync.WaitGroup
		g.withLabel("n2", func(name string) {
			pruning.Go(g.pruneLost)
			for g.labelOf("n2") != "" {
				runtime.Gosched()
			}
			g.metrics.alive.WithLabelValues(name).Inc()
		})
		pruning.Wait()
		if got := testutil.CollectAndCount(g.metrics.alive); got != 0 {
			t.Fatalf("%d series remain after the last node was pruned, want 0", got)
		}
	}
}
