package cluster_test

import (
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/fsm/model"
)

func named(name string) option { return func(o *cluster.Options) { o.Name = name } }

// voters are the names of the voters, as n sees them.
func (n *node) voters() (out []string) {
	for _, p := range n.Peers.ListPeers() {
		if p.Voter {
			out = append(out, p.Name)
		}
	}
	return out
}

// TestKilledNodeIsReplaced: a machine that comes back with an empty folder at another address
// takes the vote of the node that it was, also when nobody has missed that one yet.
func TestKilledNodeIsReplaced(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio(secure, peers(4))
		nodes[0].kill()
		again := r.start(4, secure, peers(2, 3, 4), named(nodes[0].Name()))
		r.until(5*time.Second, "it follows", func() bool { return again.Status().Node.State == model.StateFollower })
		// A machine that only starts again keeps its place.
		time.Sleep(50 * time.Second)
		if votes(again, again.ID()) {
			t.Error("the old one was replaced at once")
		}
		r.until(30*time.Second, "it votes", func() bool { return votes(again, again.ID()) })
		if got := again.voters(); len(got) != 3 {
			t.Errorf("voters: %v, want three", got)
		}
		r.until(time.Minute, "nobody misses the old one", func() bool {
			return len(nodes[1].Peers.ListPeers()) == 3 && len(nodes[2].Peers.ListPeers()) == 3 && len(again.Peers.ListPeers()) == 3
		})
		stopAll(nodes[1], nodes[2], again)
	})
}

// TestLivingNodesKeepTheirVote: also from a new one that has the name of one, and a node that
// is cut off, if its name is taken by nobody.
func TestLivingNodesKeepTheirVote(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio()
		leader := leaderOf(nodes...)
		rest := raftPeers(nodes, leader)
		r.cutOff(rest[0], nodes)
		fourth := r.start(4, peers(1, 2, 3), named(rest[1].Name()))
		r.until(20*time.Second, "it votes", func() bool { return votes(leader, fourth.ID()) })
		time.Sleep(time.Minute)
		if got := leader.voters(); len(got) != 4 {
			t.Errorf("voters: %v, want four", got)
		}
		r.net.Heal()
		r.until(20*time.Second, "it is back", func() bool { return rest[0].Peers.Quorum().Held })
		stopAll(append(nodes, fourth)...)
	})
}
