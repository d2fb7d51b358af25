package autorecover

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/incarnation"
	"tocsin/fsm/model"
)

// peersOf returns the --cluster.peer list of a StatefulSet.
func peersOf(replicas int) (out []string) {
	for i := range replicas {
		out = append(out, fmt.Sprintf("am-%d.svc:9094", i))
	}
	return out
}

func survivor(pod int, sees ...model.NodeID) Report {
	return Report{
		ID: model.NodeID(fmt.Sprint("old", pod)), Name: fmt.Sprint("am-", pod), Cluster: "c", Member: true,
		LastTerm: 2, LastIndex: 10, Peers: peersOf(3), Survivors: sees,
	}
}

func successor(pod int) Report {
	return Report{ID: model.NodeID(fmt.Sprint("new", pod)), Name: fmt.Sprint("am-", pod), Peers: peersOf(3), Survivors: []model.NodeID{"old0"}}
}

// twoOfThreeLost returns the view of pod 0 after the other two pods were replaced.
func twoOfThreeLost() View {
	return View{
		Self: survivor(0), Address: "10.0.0.1:9094", WithoutQuorumFor: Delay,
		Members: []Member{{"old0", "am-0", true}, {"old1", "am-1", true}, {"old2", "am-2", true}},
		Others:  []Report{successor(1), successor(2)},
	}
}

// threeOfFiveLost turns the view into one in which pods 0 and 3 have survived.
func threeOfFiveLost(v *View) {
	v.Members = append(v.Members, Member{"old3", "am-3", true}, Member{"old4", "am-4", true})
	v.Others = append(v.Others, successor(4))
	for i := range v.Others {
		v.Others[i].Survivors = []model.NodeID{"old3", "old0"}
	}
	v.Others = append(v.Others, survivor(3, "old0"))
}

// scaledToTwo turns the view into one in which pod 2 is gone, and only pod 1 has the new peer list.
func scaledToTwo(v *View) {
	v.Others = v.Others[:1]
	v.Others[0].Peers = peersOf(2)
}

// recoveredElsewhere turns the view into one in which pod 1 has recovered the cluster.
func recoveredElsewhere(v *View) {
	r := survivor(1)
	r.Incarnation = hex.EncodeToString([]byte(incarnation.Incarnation{}.Next(time.Now()).Encode()))
	r.Quorum, r.PeerAddresses = true, []string{v.Address}
	v.Others[0], v.Self.RaftDown = r, true
}

// TestNext checks the conditions of I26.
func TestNext(t *testing.T) {
	for name, test := range map[string]struct {
		base, change func(*View)
		want         Action
		reason       string
	}{
		"both missing voters have successors": {want: Lead},
		"the delay has not passed":            {change: func(v *View) { v.WithoutQuorumFor = Delay - 1 }},
		"this node has a quorum":              {change: func(v *View) { v.Self.Quorum = true }},
		"this node was removed":               {change: func(v *View) { v.Self.Member = false }},
		"this node is a non-voter":            {change: func(v *View) { v.Members[0].Voter = false }, want: Lead},
		"a partition":                         {change: func(v *View) { v.Others = nil }, reason: "am-1 does not respond"},
		"one voter has no successor":          {change: func(v *View) { v.Others = v.Others[:1] }, reason: "am-2 does not respond"},
		"a non-voter has no successor": {
			change: func(v *View) { v.Others, v.Members[2].Voter = v.Others[:1], false }, reason: "am-2 does not respond",
		},
		"a successor has no proof": {
			change: func(v *View) { v.Others, v.Undecided = v.Others[:1], []string{"10.0.0.9:9094"} }, reason: "another configuration",
		},
		"a successor has joined as a non-voter": {change: func(v *View) {
			v.Members = append(v.Members, Member{"new1", "am-1", false})
			v.Others[0].Cluster, v.Others[0].LastTerm, v.Others[0].LastIndex = "c", 2, 9
			v.Others[1].Survivors = []model.NodeID{"old0", "new1"}
		}, want: Lead},
		"a successor is in another cluster": {
			change: func(v *View) { v.Others[0].Cluster, v.Others[0].LastIndex = "d", 3 }, reason: "another cluster",
		},
		"a successor reaches another survivor": {
			change: func(v *View) { v.Others[1].Survivors = []model.NodeID{"old0", "old7"} }, reason: "the same members",
		},
		"a majority responds":   {change: func(v *View) { v.Others[0] = survivor(1, "old0") }, reason: "elect a leader"},
		"this node is replaced": {change: func(v *View) { v.Others = append(v.Others, successor(0)) }, reason: "taken this node's name"},
		"no name resolves to this node": {
			change: func(v *View) { v.Others[0].Survivors, v.Others[1].Survivors = nil, nil }, reason: "the same members",
		},

		"equal logs, lower ID":      {base: threeOfFiveLost, want: Lead},
		"another log is longer":     {base: threeOfFiveLost, change: func(v *View) { v.Others[3].LastIndex++ }, reason: "am-3 has the newest log"},
		"the term beats the length": {base: threeOfFiveLost, change: func(v *View) { v.Self.LastTerm, v.Self.LastIndex = 3, 5 }, want: Lead},
		"a survivor has a quorum":   {base: threeOfFiveLost, change: func(v *View) { v.Others[3].Quorum = true }, reason: "has a quorum"},
		"a survivor's disk failed":  {base: threeOfFiveLost, change: func(v *View) { v.Others[3].RaftDown = true }, reason: "not running Raft"},
		"a survivor is unreachable": {base: threeOfFiveLost, change: func(v *View) { v.Others = v.Others[:3] }, reason: "am-3 does not respond"},
		"a voter shares the missing member's name": {
			base: threeOfFiveLost, change: func(v *View) { v.Members[4].Name, v.Others = "am-3", append(v.Others[:2], v.Others[3]) }, reason: "does not respond",
		},

		"only the new pod has the shorter list": {base: scaledToTwo, want: Lead},
		"the new pod with the shorter list has joined as a non-voter": {base: scaledToTwo, change: func(v *View) {
			v.Members = append(v.Members, Member{"new1", "am-1", false})
			v.Others[0].Cluster, v.Others[0].LastTerm, v.Others[0].LastIndex = "c", 2, 9
		}, want: Lead},
		"the peers are one service name": {
			base: scaledToTwo, change: func(v *View) { v.Others[0].Peers = []string{"svc:9094"} }, reason: "am-2 does not respond",
		},
		"the peers are only a seed": {
			base: scaledToTwo, change: func(v *View) { v.Others[0].Peers = peersOf(1) }, reason: "am-2 does not respond",
		},
		"a survivor's list was always short": {change: func(v *View) { v.Others, v.Self.Peers = nil, peersOf(1) }, reason: "does not respond"},
		"a survivor's list became shorter": {
			change: func(v *View) { v.Others, v.Self.Peers, v.Self.FewerPeers = nil, peersOf(1), true }, want: Lead,
		},

		"left behind": {base: recoveredElsewhere, change: func(v *View) { v.WithoutQuorumFor = 0 }, want: Rejoin},
		"left behind and replaced": {
			base: recoveredElsewhere, change: func(v *View) { v.Others[0].PeerAddresses = []string{"10.0.0.9:9094"} }, reason: "do not resolve",
		},
		"unrelated incarnations": {base: recoveredElsewhere, change: func(v *View) {
			v.Self.RaftDown, v.Self.Incarnation = false, hex.EncodeToString([]byte(incarnation.Incarnation{}.Next(time.Now()).Encode()))
		}, reason: "another cluster or incarnation"},
	} {
		v := twoOfThreeLost()
		for _, change := range []func(*View){test.base, test.change} {
			if change != nil {
				change(&v)
			}
		}
		if got := v.Next(); got.Action != test.want || !strings.Contains(got.Reason, test.reason) {
			t.Errorf("%s: got %+v, want action %d and a reason with %q", name, got, test.want, test.reason)
		}
	}
}
