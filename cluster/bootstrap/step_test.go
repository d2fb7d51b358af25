package bootstrap_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/bootstrap"
	"tocsin/fsm/model"
)

// emptyNode returns a node without a Raft log that has the given peers.
func emptyNode(id string, names ...string) bootstrap.Node {
	n := bootstrap.Node{ID: model.NodeID(id), Address: id + ":9094", Empty: true}
	for _, name := range names {
		n.Peers = append(n.Peers, model.NodeID(name))
	}
	return n
}

func trusted(n bootstrap.Node) bootstrap.Peer {
	return bootstrap.Peer{Address: n.Address, Node: n, Trusted: true}
}

func down(address string) bootstrap.Peer { return bootstrap.Peer{Address: address} }

func TestNext(t *testing.T) {
	a, b, c := emptyNode("a", "a", "b", "c"), emptyNode("b", "a", "b", "c"), emptyNode("c", "a", "b", "c")
	member := bootstrap.Node{ID: "b", Address: "b:9094", Cluster: "x"}
	stranger := bootstrap.Peer{Address: "b:9094", Node: b}
	for name, test := range map[string]struct {
		view bootstrap.View
		want string // "join b", "bootstrap a,b", or part of Step.Wait
	}{
		"all nodes are up":                    {bootstrap.View{Self: a, Peers: []bootstrap.Peer{trusted(b), trusted(c)}}, "bootstrap a,b,c"},
		"a peer has the lowest ID":            {bootstrap.View{Self: b, Peers: []bootstrap.Peer{trusted(a), trusted(c)}}, "a:9094, which has the lowest ID"},
		"one peer is down, before GraceDelay": {bootstrap.View{Self: a, Peers: []bootstrap.Peer{trusted(b), down("c:9094")}}, "for at most 10s before bootstrapping without them: 2 of 3 nodes are available; no response from c:9094"},
		"one peer is down, after GraceDelay":  {bootstrap.View{Self: a, Peers: []bootstrap.Peer{trusted(b), down("c:9094")}, EnoughFor: bootstrap.GraceDelay}, "bootstrap a,b"},
		"two of three are down":               {bootstrap.View{Self: a, Peers: []bootstrap.Peer{down("b:9094"), down("c:9094")}, EnoughFor: time.Hour}, "1 of 3 nodes are available; no response from b:9094, c:9094"},
		"one of two is down":                  {bootstrap.View{Self: a, Peers: []bootstrap.Peer{down("b:9094")}, EnoughFor: time.Hour}, "1 of 2 nodes"},
		"two of five are down":                {bootstrap.View{Self: a, Peers: []bootstrap.Peer{trusted(b), trusted(c), down("d"), down("e")}, EnoughFor: time.Hour}, "3 of 5 nodes"},
		"a peer has a cluster":                {bootstrap.View{Self: a, Peers: []bootstrap.Peer{trusted(member), trusted(c)}}, "join b"},
		"an untrusted peer is no candidate":   {bootstrap.View{Self: a, Peers: []bootstrap.Peer{stranger, down("c")}, EnoughFor: time.Hour, RequiredProof: "the same file"}, "1 of 3 nodes are available; no response from c; no proof of the same file: b:9094"},
		"an unaware peer is no candidate":     {bootstrap.View{Self: a, Peers: []bootstrap.Peer{{Address: "b:9094", Node: emptyNode("b", "b")}}, RequiredProof: "the same file"}, "1 of 2 nodes are available; not configured with this node's address: b:9094"},
		"a peer does not list this node":      {bootstrap.View{Self: a, Peers: []bootstrap.Peer{trusted(emptyNode("b", "b", "c")), trusted(c)}, EnoughFor: time.Hour}, "b:9094, which does not have this node among its peers"},
		"two addresses of one node":           {bootstrap.View{Self: a, Peers: []bootstrap.Peer{trusted(b), trusted(b), down("c")}, EnoughFor: time.Hour}, "bootstrap a,b"},
		"no other node, before AloneDelay":    {bootstrap.View{Self: a}, "its peers resolve only to this node"},
		"no other node, after AloneDelay":     {bootstrap.View{Self: a, EnoughFor: bootstrap.AloneDelay}, "bootstrap a"},
		"one node is expected":                {bootstrap.View{Self: a, Peers: []bootstrap.Peer{down("b:9094")}, Expect: 1}, "bootstrap a"},
		"three nodes are expected":            {bootstrap.View{Self: a, Peers: []bootstrap.Peer{trusted(b), down("c"), down("d")}, Expect: 3, EnoughFor: time.Hour}, "2 of 3 nodes"},
		"this node has a Raft log":            {bootstrap.View{Self: bootstrap.Node{ID: "a"}, Peers: []bootstrap.Peer{trusted(b)}, EnoughFor: time.Hour}, "may not bootstrap one"},
	} {
		if got := describeStep(test.view.Next()); !strings.Contains(got, test.want) {
			t.Errorf("%s: Next() = %q, want it to contain %q", name, got, test.want)
		}
	}
}

func describeStep(s bootstrap.Step) string {
	names := func(peers []bootstrap.Peer) string {
		var out []string
		for _, p := range peers {
			out = append(out, string(p.Node.ID))
		}
		return strings.Join(out, ",")
	}
	switch {
	case s.Join != nil:
		return "join " + names(s.Join)
	case s.Bootstrap != nil:
		return "bootstrap " + names(s.Bootstrap)
	default:
		return s.Wait
	}
}

// Suppose that nodes with the same peer list bootstrap twice. The nodes that the second bootstrap
// leaves out must never be a quorum of the first cluster.
func TestOmittedNodesAreNotAQuorum(t *testing.T) {
	for total := 1; total <= 9; total++ {
		for first := 1; first <= total; first++ {
			for second := 1; second <= total; second++ {
				if bootstrap.IsEnough(first, total) && bootstrap.IsEnough(second, total) && total-second >= first/2+1 {
					t.Errorf("%d nodes, bootstraps of %d and then %d nodes: the nodes left out of the second are a quorum of the first", total, first, second)
				}
			}
		}
		if !bootstrap.IsEnough(total, total) {
			t.Errorf("IsEnough(%d, %[1]d) = false, want true", total)
		}
	}
	for _, c := range []struct {
		available, total int
		want             bool
	}{{1, 2, false}, {2, 3, true}, {3, 4, true}, {3, 5, false}, {4, 5, true}} {
		if bootstrap.IsEnough(c.available, c.total) != c.want {
			t.Errorf("IsEnough(%d, %d) = %v, want %v", c.available, c.total, !c.want, c.want)
		}
	}
}

// Among nodes with the same view, exactly one proposes the cluster.
func TestExactlyOneNodeProposes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		total := 2 + r.IntN(6)
		var ids []string
		for i := range total {
			ids = append(ids, fmt.Sprintf("n%d", i))
		}
		upCount := max(total-r.IntN(3), 1)
		proposers, lists := 0, map[string]bool{}
		for _, self := range ids[:upCount] {
			v := bootstrap.View{Self: emptyNode(self, ids[:upCount]...), EnoughFor: time.Hour}
			for i, other := range ids {
				switch {
				case other == self:
				case i < upCount:
					v.Peers = append(v.Peers, trusted(emptyNode(other, ids[:upCount]...)))
				default:
					v.Peers = append(v.Peers, down(other))
				}
			}
			if s := v.Next(); s.Bootstrap != nil {
				proposers++
				lists[describeStep(s)] = true
				if s.Bootstrap[0].Node.ID != v.Self.ID {
					t.Fatalf("%s proposes %q, want it to list itself first", self, describeStep(s))
				}
			}
		}
		want := 0
		if bootstrap.IsEnough(upCount, total) {
			want = 1
		}
		if proposers != want || len(lists) != want {
			t.Fatalf("%d of %d nodes are up: got %d proposers with the proposals %v, want %d", upCount, total, proposers, slices.Collect(func(yield func(string) bool) {
				for l := range lists {
					if !yield(l) {
						return
					}
				}
			}), want)
		}
	}
}
