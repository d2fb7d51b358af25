package lifecycle_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"tocsin/cluster/lifecycle"
	"tocsin/fsm/model"
)

// emptyNode returns a node without a Raft log that has the given peers.
func emptyNode(id string, names ...string) lifecycle.Node {
	n := lifecycle.Node{ID: model.NodeID(id), Address: id + ":9094", Empty: true}
	for _, name := range names {
		n.Peers = append(n.Peers, model.NodeID(name))
	}
	return n
}

func TestBootstrap(t *testing.T) {
	a, b, c := emptyNode("a", "a", "b", "c"), emptyNode("b", "a", "b", "c"), emptyNode("c", "a", "b", "c")
	member := lifecycle.Node{ID: "b", Address: "b:9094", Cluster: "x"}
	stranger := lifecycle.Peer{Address: "b:9094", Node: b}
	for name, test := range map[string]struct {
		view lifecycle.View
		want string
	}{
		"all nodes are up":                    {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(b), trusted(c)}}, "bootstrap a,b,c"},
		"a peer has the lowest ID":            {lifecycle.View{Self: b, Peers: []lifecycle.Peer{trusted(a), trusted(c)}}, "wait: a:9094, which has the lowest ID"},
		"one peer is down, before GraceDelay": {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(b), down("c:9094")}}, "wait: for at most 10s before bootstrapping without them: 2 of 3 nodes are available; no response from c:9094"},
		"one peer is down, after GraceDelay":  {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(b), down("c:9094")}, EnoughFor: lifecycle.GraceDelay}, "bootstrap a,b"},
		"two of three are down":               {lifecycle.View{Self: a, Peers: []lifecycle.Peer{down("b:9094"), down("c:9094")}, EnoughFor: time.Hour}, "wait: 1 of 3 nodes are available; no response from b:9094, c:9094"},
		"one of two is down":                  {lifecycle.View{Self: a, Peers: []lifecycle.Peer{down("b:9094")}, EnoughFor: time.Hour}, "wait: 1 of 2 nodes"},
		"two of five are down":                {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(b), trusted(c), down("d"), down("e")}, EnoughFor: time.Hour}, "wait: 3 of 5 nodes"},
		"a peer has a cluster":                {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(member), trusted(c)}}, "join b"},
		"an untrusted peer is no candidate":   {lifecycle.View{Self: a, Peers: []lifecycle.Peer{stranger, down("c")}, EnoughFor: time.Hour, RequiredProof: "the same file"}, "wait: 1 of 3 nodes are available; no response from c; no proof of the same file: b:9094"},
		"an unaware peer is no candidate":     {lifecycle.View{Self: a, Peers: []lifecycle.Peer{{Address: "b:9094", Node: emptyNode("b", "b")}}, RequiredProof: "the same file"}, "wait: 1 of 2 nodes are available; not configured with this node's address: b:9094"},
		"a peer does not list this node":      {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(emptyNode("b", "b", "c")), trusted(c)}, EnoughFor: time.Hour}, "wait: b:9094, which does not have this node among its peers"},
		"two addresses of one node":           {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(b), trusted(b), down("c")}, EnoughFor: time.Hour}, "bootstrap a,b"},
		"no other node, before AloneDelay":    {lifecycle.View{Self: a}, "wait: its peers resolve only to this node"},
		"no other node, after AloneDelay":     {lifecycle.View{Self: a, EnoughFor: lifecycle.AloneDelay}, "bootstrap a"},
		"one node is expected":                {lifecycle.View{Self: a, Peers: []lifecycle.Peer{down("b:9094")}, Expect: 1}, "bootstrap a"},
		"three nodes are expected":            {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(b), down("c"), down("d")}, Expect: 3, EnoughFor: time.Hour}, "wait: 2 of 3 nodes"},
		"more nodes than expected":            {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(b), trusted(c)}, Expect: 2}, "bootstrap a,b"},
		"this node has no peers":              {lifecycle.View{Self: a, BootstrapsAlone: true, Others: []lifecycle.Peer{trusted(member)}}, "bootstrap a"},
		"two peers do not reach each other":   {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(emptyNode("b", "a", "b")), trusted(emptyNode("c", "a", "c"))}, EnoughFor: time.Hour}, "bootstrap a,b"},
		"no three of four reach each other":   {lifecycle.View{Self: a, Peers: []lifecycle.Peer{trusted(emptyNode("b", "a", "b")), trusted(emptyNode("c", "a", "c")), down("d")}, EnoughFor: time.Hour}, "wait: its peers to reach each other"},
		"this node has a Raft log":            {lifecycle.View{Self: lifecycle.Node{ID: "a"}, Peers: []lifecycle.Peer{trusted(b)}, EnoughFor: time.Hour}, "wait: may not bootstrap one"},
	} {
		expectStep(t, name, test.view, test.want)
	}
}

// Suppose that nodes with the same peer list bootstrap twice. The nodes that the second bootstrap
// leaves out must never be a quorum of the first cluster.
func TestOmittedNodesAreNotAQuorum(t *testing.T) {
	for total := 1; total <= 9; total++ {
		for first := 1; first <= total; first++ {
			for second := 1; second <= total; second++ {
				if lifecycle.IsEnough(first, total) && lifecycle.IsEnough(second, total) && total-second >= first/2+1 {
					t.Errorf("%d nodes, bootstraps of %d and then %d nodes: the nodes left out of the second are a quorum of the first", total, first, second)
				}
			}
		}
		if !lifecycle.IsEnough(total, total) {
			t.Errorf("IsEnough(%d, %[1]d) = false, want true", total)
		}
	}
	for _, c := range []struct {
		available, total int
		want             bool
	}{{1, 2, false}, {2, 3, true}, {3, 4, true}, {3, 5, false}, {4, 5, true}} {
		if lifecycle.IsEnough(c.available, c.total) != c.want {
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
			v := lifecycle.View{Self: emptyNode(self, ids[:upCount]...), EnoughFor: time.Hour}
			for i, other := range ids {
				switch {
				case other == self:
				case i < upCount:
					v.Peers = append(v.Peers, trusted(emptyNode(other, ids[:upCount]...)))
				default:
					v.Peers = append(v.Peers, down(other))
				}
			}
			if s := lifecycle.Next(v); s.Action == lifecycle.Bootstrap {
				proposers++
				lists[describeStep(s)] = true
				if s.Peers[0].Node.ID != v.Self.ID {
					t.Fatalf("%s proposes %q, want it to list itself first", self, describeStep(s))
				}
			}
		}
		want := 0
		if lifecycle.IsEnough(upCount, total) {
			want = 1
		}
		if proposers != want || len(lists) != want {
			t.Fatalf("%d of %d nodes are up: got %d proposers with the proposals %v, want %d", upCount, total, proposers, lists, want)
		}
	}
}

// The caller measures GraceDelay from the first step that has Enough set.
func TestEnoughIsReportedWhileWaiting(t *testing.T) {
	a, b := emptyNode("a", "a", "b"), emptyNode("b", "a", "b")
	for want, second := range map[bool]lifecycle.Peer{true: trusted(b), false: down("b:9094")} {
		step := lifecycle.Next(lifecycle.View{Self: a, Peers: []lifecycle.Peer{second, down("c:9094")}})
		if step.Action != lifecycle.Wait || step.Enough != want {
			t.Errorf("Next() = %+v, want to wait with Enough = %t", step, want)
		}
	}
}

// Behind a service address, a node advertises another address than the one that its peers list.
func TestAddressMismatchIsNamed(t *testing.T) {
	view := func(p lifecycle.Peer) lifecycle.View {
		return lifecycle.View{Self: emptyNode("b", "a", "b"), Peers: peers(p), RequiredProof: "secrets", ProofAdvice: "copy them"}
	}
	refusing := untrusted(emptyNode("a", "a", "b"))
	refusing.Node.RefusesAddress = true
	expectStep(t, "this node's address", view(refusing), "wait: listed at another address by a:9094; start each node with --cluster.advertise-address")

	forwarded := trusted(emptyNode("a", "a", "b"))
	forwarded.Node.Address = "10.0.0.1:9094"
	expectStep(t, "a peer's address", view(forwarded), "wait: a:9094 advertises 10.0.0.1:9094")

	forwarded.Trusted = false
	expectStep(t, "the secrets differ too", view(forwarded), "wait: no proof of secrets: a:9094; copy them")
}
