package lifecycle_test

import (
	"testing"
	"time"

	"tocsin/cluster/lifecycle"
)

func auto(v *lifecycle.View) { v.Auto = true }

func called(v *lifecycle.View) { v.Called = true }

func otherSettings(v *lifecycle.View) { v.Settings = "changed since the fork" }

func startedRemoved(v *lifecycle.View) { v.StartedRemoved = true }

func removed(v *lifecycle.View) {
	v.State, v.Self.Cluster, v.Self.Members, v.Self.Quorum = lifecycle.Removed, "", 0, false
}

func noQuorumFor(d time.Duration) change {
	return func(v *lifecycle.View) { v.Self.Quorum, v.WithoutQuorumFor = false, d }
}

// TestReasonsToMove checks each reason, and each of its conditions (I25).
func TestReasonsToMove(t *testing.T) {
	self, single := member("m", "x", 3), member("m", "x", 1)
	own, other := member("c", "x", 3), member("b", "y", 2)
	recovered, restored := recoveredFrom("x", other), forkedFrom("x", other)
	givenUp, notYet := noQuorumFor(lifecycle.GiveUpDelay), noQuorumFor(lifecycle.GiveUpDelay-1)
	const noQuorum, wasRemoved = "wait: a quorum", "wait: was removed from the cluster"
	for name, test := range map[string]struct {
		view lifecycle.View
		want string
	}{
		"a healthy member":                   {with(viewOf(self, trusted(own), trusted(other)), auto, called), "stay"},
		"no quorum, but its cluster has one": {with(viewOf(self, trusted(own)), auto, givenUp), noQuorum},

		"removed and started again":           {with(viewOf(self, trusted(own)), removed, auto, startedRemoved), "move c: started it again"},
		"removed, and the cluster is another": {with(viewOf(self, trusted(other)), removed, auto, startedRemoved), "move b: started it again"},
		"removed while running":               {with(viewOf(self, trusted(own)), removed, auto), wasRemoved},
		"removed, without auto":               {with(viewOf(self, trusted(own)), removed, startedRemoved), wasRemoved},
		"removed, and there is no quorum":     {with(viewOf(self, trusted(withoutQuorum(own))), removed, auto, startedRemoved), wasRemoved},
		"removed before a recovery":           {with(viewOf(self, trusted(recovered)), removed), wasRemoved},

		"recovered":                             {with(viewOf(self, trusted(recovered)), noQuorumFor(0)), "move b: was recovered"},
		"recovered, but this node has a quorum": {viewOf(self, trusted(own), trusted(recovered)), "move b: was recovered"},
		"recovered from a stale node":           {with(viewOf(self, trusted(own), trusted(recovered)), otherSettings), "stay"},
		"stale, and just no quorum":             {with(viewOf(self, trusted(recovered)), otherSettings, notYet), noQuorum},
		"stale, and no quorum for long":         {with(viewOf(self, trusted(recovered)), otherSettings, givenUp), "move b: began from its state"},
		"recovered twice":                       {viewOf(self, trusted(recoveredFrom("x", recoveredFrom("w", other)))), "move b: was recovered"},
		"recovered from another cluster":        {with(viewOf(self, trusted(recoveredFrom("w", other))), givenUp), noQuorum},
		"recovered, but without a quorum":       {with(viewOf(self, trusted(withoutQuorum(recovered))), givenUp), noQuorum},
		"a recovered node does not return":      {with(viewOf(recoveredFrom("y", single), trusted(other)), auto, called), "stay"},

		"alone":                            {with(viewOf(single, trusted(other)), auto), "move b: this node is alone"},
		"alone, without auto":              {viewOf(single, trusted(other)), "stay"},
		"alone, and the peer is empty":     {with(viewOf(single, trusted(emptyNode("b"))), auto), "stay"},
		"alone after leaving that cluster": {with(viewOf(forkedFrom("y", single), trusted(other)), auto), "move b: this node is alone"},

		"called by a larger cluster": {with(viewOf(single), called, func(v *lifecycle.View) { v.Others = peers(trusted(other)) }), "move b: a larger cluster expects"},
		"called by a single node":    {with(viewOf(single, trusted(member("b", "y", 1))), called), "stay"},
		"called, but not alone":      {with(viewOf(member("m", "x", 2), trusted(member("b", "y", 3))), called), "stay"},

		"forked, and the quorum is lost":     {with(viewOf(self, trusted(restored)), givenUp), "move b: began from its state"},
		"forked, before GiveUpDelay":         {with(viewOf(self, trusted(restored)), notYet), noQuorum},
		"forked, but this node has a quorum": {viewOf(self, trusted(restored)), "stay"},
		"forked, but a member has a quorum":  {with(viewOf(self, trusted(restored), untrusted(own)), givenUp), noQuorum},

		"half of the peers are elsewhere": {with(viewOf(self, trusted(other), down("c")), auto, givenUp), "move b: half of its peers"},
		"an empty peer is elsewhere too":  {with(viewOf(self, trusted(other), trusted(emptyNode("e")), down("c")), auto, givenUp), "move b: half of its peers"},
		"too few peers are elsewhere":     {with(viewOf(self, trusted(other), trusted(withoutQuorum(own)), down("d")), auto, givenUp), noQuorum},
		"elsewhere, without auto":         {with(viewOf(self, trusted(other), down("c")), givenUp), noQuorum},
		"elsewhere, before GiveUpDelay":   {with(viewOf(self, trusted(other), down("c")), auto, notYet), noQuorum},
	} {
		expectStep(t, name, test.view, test.want)
	}
}

// TestMoveGuards checks what delays or prevents a move for which there is a reason.
func TestMoveGuards(t *testing.T) {
	single, b, c := member("am-1", "x", 1), member("b", "y", 2), member("c", "y", 2)
	pod := func(n lifecycle.Node, address string, names ...string) lifecycle.Peer {
		n.Pod = &lifecycle.Pod{Peers: names, PeerAddresses: []string{address}}
		return trusted(n)
	}
	namesake := lifecycle.Node{ID: "new", Name: "am-1"}
	const replaced = "wait: resolves to another address"
	for name, test := range map[string]struct {
		peers []lifecycle.Peer
		want  string
	}{
		"no proof":                    {peers(untrusted(b)), "wait: tocsin raft join b:9094 --join-token-file"},
		"all members have a proof":    {peers(trusted(c), trusted(b)), "move b,c"},
		"tokens are required":         {peers(untrusted(requiringToken(b))), "wait: that cluster requires a join token"},
		"one member has a proof":      {peers(untrusted(b), trusted(c)), "move c"},
		"a larger cluster has none":   {peers(untrusted(member("a", "z", 5)), trusted(b)), "move b"},
		"the larger of two clusters":  {peers(trusted(b), trusted(member("d", "z", 3))), "move d"},
		"not listed yet":              {peers(pod(b, "b:9094", "b.svc:9094")), "move b"},
		"listed":                      {peers(pod(b, single.Address, "am-1.svc:9094")), "move b"},
		"listed at another address":   {peers(pod(b, "10.0.0.9:9094", "am-1.svc:9094")), replaced},
		"a longer name is listed":     {peers(pod(b, "10.0.0.9:9094", "am-10.svc:9094")), "move b"},
		"a pod has this node's name":  {peers(trusted(b), pod(namesake, "")), replaced},
		"a stranger claims that name": {peers(trusted(b), untrusted(pod(namesake, "").Node)), "move b"},
	} {
		expectStep(t, name, with(viewOf(single, test.peers...), auto), test.want)
		expectStep(t, name+", after a removal", with(viewOf(single, test.peers...), auto, removed, startedRemoved), test.want)
	}
	expectStep(t, "names do not count without auto", viewOf(single, pod(recoveredFrom("x", b), "10.0.0.9:9094", "am-1.svc:9094")), "move b")
}

// Of two single nodes, the one with the lower name lets the other move, but not forever.
func TestSingleNodesTakeTurns(t *testing.T) {
	first, second := member("am-0", "y", 1), member("am-1", "x", 1)
	for name, test := range map[string]struct {
		self, peer lifecycle.Node
		waited     time.Duration
		want       string
		bothAlone  bool
	}{
		"the higher name":               {second, first, 5 * time.Second, "move am-0", true},
		"a better node may be starting": {second, first, 4 * time.Second, "stay", true},
		"the lower name":                {first, second, 44 * time.Second, "stay", true},
		"the other node does not move":  {first, second, 45 * time.Second, "move am-1", true},
		"the other cluster is larger":   {first, member("am-1", "x", 2), 0, "move am-1", false},
		"the other node has recovered":  {first, recoveredFrom("y", second), 0, "move am-1", false},
	} {
		v := with(viewOf(test.self, trusted(test.peer)), auto)
		v.BothAloneFor = test.waited
		expectStep(t, name, v, test.want)
		if got := lifecycle.Next(v).BothAlone; got != test.bothAlone {
			t.Errorf("%s: BothAlone = %t, want %t", name, got, test.bothAlone)
		}
	}
}

func requiringToken(n lifecycle.Node) lifecycle.Node {
	n.RequiresToken = true
	return n
}
