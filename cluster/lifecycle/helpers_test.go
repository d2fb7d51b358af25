package lifecycle_test

import (
	"strings"
	"testing"

	"tocsin/cluster/lifecycle"
	"tocsin/fsm/model"
)

func trusted(n lifecycle.Node) lifecycle.Peer {
	return lifecycle.Peer{Address: n.Address, Node: n, Trusted: true}
}

func untrusted(n lifecycle.Node) lifecycle.Peer { return lifecycle.Peer{Address: n.Address, Node: n} }

func down(address string) lifecycle.Peer { return lifecycle.Peer{Address: address} }

func peers(list ...lifecycle.Peer) []lifecycle.Peer { return list }

// member returns a member of a cluster that has the given size and a quorum.
func member(name string, cluster model.ClusterID, size int) lifecycle.Node {
	return lifecycle.Node{ID: model.NodeID(name), Name: name, Address: name + ":9094", Cluster: cluster, Members: size, Quorum: true}
}

func withoutQuorum(n lifecycle.Node) lifecycle.Node {
	n.Quorum = false
	return n
}

// recoveredFrom adds a recovery to the origins of n.
func recoveredFrom(cluster model.ClusterID, n lifecycle.Node) lifecycle.Node {
	n.Origins = append(n.Origins, lifecycle.Origin{Cluster: cluster, Recovered: true})
	return n
}

// forkedFrom adds a fork that was no recovery, such as a restore, to the origins of n.
func forkedFrom(cluster model.ClusterID, n lifecycle.Node) lifecycle.Node {
	n.Origins = append(n.Origins, lifecycle.Origin{Cluster: cluster})
	return n
}

// viewOf returns the view of a member with the given configured peers.
func viewOf(self lifecycle.Node, configured ...lifecycle.Peer) lifecycle.View {
	return lifecycle.View{State: lifecycle.Member, Self: self, Cluster: self.Cluster, KeyCluster: self.Cluster, Peers: configured}
}

// change modifies a view.
type change func(*lifecycle.View)

func with(v lifecycle.View, changes ...change) lifecycle.View {
	for _, c := range changes {
		if c != nil {
			c(&v)
		}
	}
	return v
}

// describeStep returns the action and the IDs of the peers, such as "join a,b".
func describeStep(s lifecycle.Step) string {
	var ids []string
	for _, p := range s.Peers {
		ids = append(ids, string(p.Node.ID))
	}
	return strings.TrimSpace(string(s.Action) + " " + strings.Join(ids, ","))
}

// expectStep checks the next step of v. want is the result of describeStep, optionally followed by
// ": " and a part of the reason or the advice.
func expectStep(t *testing.T, name string, v lifecycle.View, want string) {
	t.Helper()
	step := lifecycle.Next(v)
	action, text, _ := strings.Cut(want, ": ")
	if describeStep(step) != action || !strings.Contains(step.Reason+"; "+step.Advice, text) {
		t.Errorf("%s: Next() = %s: %s; %s\nwant %s", name, describeStep(step), step.Reason, step.Advice, want)
	}
}
