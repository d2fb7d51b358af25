package lifecycle_test

import (
	"fmt"
	"slices"
	"testing"

	"tocsin/cluster/lifecycle"
	"tocsin/fsm/model"
)

// peersOf returns the --cluster.peer list of a StatefulSet.
func peersOf(replicas int) (out []string) {
	for i := range replicas {
		out = append(out, fmt.Sprintf("am-%d.svc:9094", i))
	}
	return out
}

func survivor(pod int, sees ...model.NodeID) lifecycle.Peer {
	return trusted(lifecycle.Node{
		ID: model.NodeID(fmt.Sprint("old", pod)), Name: fmt.Sprint("am-", pod), Cluster: "c", Members: 3,
		Pod: &lifecycle.Pod{Cluster: "c", LastTerm: 2, LastIndex: 10, Peers: peersOf(3), Survivors: sees},
	})
}

func successor(pod int) lifecycle.Peer {
	return trusted(lifecycle.Node{
		ID: model.NodeID(fmt.Sprint("new", pod)), Name: fmt.Sprint("am-", pod), Empty: true,
		Pod: &lifecycle.Pod{Peers: peersOf(3), PeerAddresses: []string{"10.0.0.1:9094"}, Survivors: []model.NodeID{"old0"}},
	})
}

func voter(pod int) lifecycle.Server {
	return lifecycle.Server{ID: model.NodeID(fmt.Sprint("old", pod)), Name: fmt.Sprint("am-", pod), Voter: true}
}

// twoOfThreeLost returns the view of pod 0 after the other two pods were replaced.
func twoOfThreeLost() lifecycle.View {
	v := with(viewOf(survivor(0).Node, successor(1), successor(2)), auto, noQuorumFor(lifecycle.GiveUpDelay))
	v.Self.Address = "10.0.0.1:9094"
	v.Servers = []lifecycle.Server{voter(0), voter(1), voter(2)}
	return v
}

// threeOfFiveLost turns the view into one in which pods 0 and 3 have survived.
func threeOfFiveLost(v *lifecycle.View) {
	v.Servers = append(v.Servers, voter(3), voter(4))
	v.Peers = append(v.Peers, successor(4))
	for _, p := range v.Peers {
		p.Node.Pod.Survivors = []model.NodeID{"old3", "old0"}
	}
	v.Peers = append(v.Peers, survivor(3, "old0"))
}

// scaledToTwo turns the view into one in which pod 2 is gone, and only pod 1 has the new peer list.
func scaledToTwo(v *lifecycle.View) {
	v.Peers = v.Peers[:1]
	v.Peers[0].Node.Pod.Peers = peersOf(2)
}

// firstPeerHasLog makes the successor of pod 1 a member of a cluster, with a log that ends at index.
func firstPeerHasLog(cluster model.ClusterID, index uint64) change {
	return func(v *lifecycle.View) {
		n := &v.Peers[0].Node
		n.Empty, n.Cluster, n.Pod.Cluster, n.Pod.LastTerm, n.Pod.LastIndex = false, cluster, cluster, 2, index
		for _, p := range v.Peers[1:] {
			p.Node.Pod.Survivors = append(p.Node.Pod.Survivors, n.ID)
		}
		if cluster == v.Cluster {
			v.Servers = append(v.Servers, lifecycle.Server{ID: n.ID, Name: n.Name})
		}
	}
}

func notMember(v *lifecycle.View) { v.State, v.Self.Cluster = lifecycle.Empty, "" }

// TestFork checks the conditions of I26.
func TestFork(t *testing.T) {
	type view = lifecycle.View
	for name, test := range map[string]struct {
		base, change change
		want         string
	}{
		"both missing voters have successors": {want: "fork"},
		"without auto":                        {change: func(v *view) { v.Auto = false }, want: "wait"},
		"the delay has not passed":            {change: noQuorumFor(lifecycle.GiveUpDelay - 1), want: "wait"},
		"this node has a quorum":              {change: func(v *view) { v.Self.Quorum = true }, want: "stay"},
		"this node was removed":               {change: removed, want: "wait: was removed"},
		"this node is a non-voter":            {change: func(v *view) { v.Servers[0].Voter = false }, want: "fork"},
		"this node was still joining":         {base: notMember, change: func(v *view) { v.Servers = v.Servers[1:] }, want: "fork"},
		"this node has lost its log": {
			base: notMember, change: func(v *view) { v.Servers, v.Self.Pod.LastTerm, v.Self.Pod.LastIndex = nil, 0, 0 }, want: "wait: lost its Raft log",
		},
		"a partition":                           {change: func(v *view) { v.Peers = peers(down("am-1"), down("am-2")) }, want: "wait: am-1 does not respond"},
		"no name resolves":                      {change: func(v *view) { v.Peers = nil }, want: "wait: am-1 does not respond"},
		"one voter has no successor":            {change: func(v *view) { v.Peers = v.Peers[:1] }, want: "wait: am-2 does not respond"},
		"a non-voter has no successor":          {change: func(v *view) { v.Peers, v.Servers[2].Voter = v.Peers[:1], false }, want: "wait: am-2 does not respond"},
		"a successor is no configured peer":     {change: func(v *view) { v.Peers, v.Others = v.Peers[:1], v.Peers[1:] }, want: "wait: am-2 does not respond"},
		"a successor has no proof":              {change: func(v *view) { v.Peers[1].Trusted = false }, want: "wait: another configuration"},
		"a successor runs without auto":         {change: func(v *view) { v.Peers[1].Node.Pod = nil }, want: "wait: runs without --raft.auto-recover"},
		"a successor has joined as a non-voter": {change: firstPeerHasLog("c", 9), want: "fork"},
		"that non-voter has a longer log":       {change: firstPeerHasLog("c", 11), want: "wait: am-1 has the newest log"},
		"a successor reaches another survivor": {
			change: func(v *view) { v.Peers[1].Node.Pod.Survivors = []model.NodeID{"old0", "old7"} }, want: "wait: the same members",
		},
		"a majority responds":   {change: func(v *view) { v.Peers[0] = survivor(1, "old0") }, want: "wait: elect a leader"},
		"this node is replaced": {change: func(v *view) { v.Peers = append(v.Peers, successor(0)) }, want: "wait: taken this node's name"},
		"no name resolves to this node": {
			change: func(v *view) { v.Peers[0].Node.Pod.Survivors, v.Peers[1].Node.Pod.Survivors = nil, nil }, want: "wait: the same members",
		},

		"another cluster has a lower ID":  {base: firstPeerHasLog("b", 3), want: "wait: must recover first"},
		"another cluster has a higher ID": {base: firstPeerHasLog("d", 99), want: "fork"},
		"that cluster began from this one": {
			base: firstPeerHasLog("d", 3), change: func(v *view) { v.Peers[0].Node = forkedFrom("c", v.Peers[0].Node) }, want: "wait: must recover first",
		},
		"this cluster began from the other": {base: firstPeerHasLog("b", 3), change: func(v *view) { v.Self = forkedFrom("b", v.Self) }, want: "fork"},
		"another cluster has a quorum":      {base: firstPeerHasLog("d", 3), change: func(v *view) { v.Peers[0].Node.Quorum = true }, want: "move new1"},

		"equal logs, lower ID":      {base: threeOfFiveLost, want: "fork"},
		"equal logs, but no member": {base: threeOfFiveLost, change: notMember, want: "join old3"},
		"another log is longer":     {base: threeOfFiveLost, change: func(v *view) { v.Peers[3].Node.Pod.LastIndex++ }, want: "wait: am-3 has the newest log"},
		"the term beats the length": {base: threeOfFiveLost, change: func(v *view) { v.Self.Pod.LastTerm, v.Self.Pod.LastIndex = 3, 5 }, want: "fork"},
		"a survivor has a quorum":   {base: threeOfFiveLost, change: func(v *view) { v.Peers[3].Node.Quorum = true }, want: "wait: am-3 has a quorum"},
		"a survivor's disk failed":  {base: threeOfFiveLost, change: func(v *view) { v.Peers[3].Node.Pod.RaftDown = true }, want: "wait: not running Raft"},
		"a survivor is unreachable": {base: threeOfFiveLost, change: func(v *view) { v.Peers = v.Peers[:3] }, want: "wait: am-3 does not respond"},
		"a voter shares the missing member's name": {
			base: threeOfFiveLost, change: func(v *view) { v.Servers[4].Name, v.Peers = "am-3", slices.Delete(v.Peers, 2, 3) }, want: "wait: does not respond",
		},

		"only the new pod has the shorter list":                       {base: scaledToTwo, want: "fork"},
		"the new pod with the shorter list has joined as a non-voter": {base: scaledToTwo, change: firstPeerHasLog("c", 9), want: "fork"},
		"the peers are one service name": {
			base: scaledToTwo, change: func(v *view) { v.Peers[0].Node.Pod.Peers = []string{"svc:9094"} }, want: "wait: am-2 does not respond",
		},
		"the peers are only a seed": {
			base: scaledToTwo, change: func(v *view) { v.Peers[0].Node.Pod.Peers = peersOf(1) }, want: "wait: am-2 does not respond",
		},
		"a survivor's list was always short": {change: func(v *view) { v.Peers, v.Self.Pod.Peers = nil, peersOf(1) }, want: "wait: does not respond"},
		"a survivor's list became shorter": {
			change: func(v *view) { v.Peers, v.Self.Pod.Peers, v.Self.Pod.FewerPeers = nil, peersOf(1), true }, want: "fork",
		},
	} {
		v := with(twoOfThreeLost(), test.base, test.change)
		expectStep(t, name, v, test.want)
		if step := lifecycle.Next(v); step.Action == lifecycle.Fork && step.LastIndex != v.Self.Pod.LastIndex {
			t.Errorf("%s: LastIndex = %d, want %d", name, step.LastIndex, v.Self.Pod.LastIndex)
		}
	}
}

// Pod 0 still runs with the peers of two replicas. It counts pod 2 only if pod 1 lists it, because any
// other responder may be a deleted pod.
func TestFurtherPodCountsIfAnotherPodListsIt(t *testing.T) {
	for listed, want := range map[string]string{"10.0.0.3:9094": "fork", "10.0.0.9:9094": "wait: am-2 does not respond"} {
		v := twoOfThreeLost()
		v.Self.Pod.Peers, v.Peers, v.Others = peersOf(2), v.Peers[:1], v.Peers[1:]
		v.Others[0].Address = "10.0.0.3:9094"
		pod := v.Peers[0].Node.Pod
		pod.PeerAddresses = append(pod.PeerAddresses, listed)
		expectStep(t, "pod 1 lists "+listed, v, want)
	}
}
