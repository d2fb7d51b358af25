package gossip

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"tocsin/fsm/model"
)

// Expired sightings do not crowd out a current one, and the number of sightings is limited.
func TestExpiredSightingsAreEvicted(t *testing.T) {
	fs := make(sightings)
	now := time.Now()
	for i := range 2 * maxOtherClusterNodes {
		f := newSighting(Meta{}, fmt.Sprintf("10.0.0.%d:9094", i))
		f.lastSeen = now
		fs.record(f)
	}
	if len(fs) != maxOtherClusterNodes {
		t.Errorf("got %d sightings, want at most %d", len(fs), maxOtherClusterNodes)
	}
	late := newSighting(Meta{ID: "n", Cluster: "c"}, "")
	late.lastSeen = now.Add(sightingTTL + time.Second)
	if !fs.record(late) {
		t.Error("a current node was not recorded")
	}
	if len(fs) != 1 {
		t.Errorf("got %d sightings, want only the current one", len(fs))
	}
}

// A node that was slow to get the key, and that dies soon after it has joined, is merely down.
func TestDeadMemberIsNotBlamedForItsKey(t *testing.T) {
	const address = "10.0.0.2:9094"
	g := &Gossip{meta: Meta{ID: "n1", Cluster: "red"}, members: map[model.NodeID]*Member{}, otherClusters: sightings{}, reached: map[string]bool{}}
	for _, age := range []time.Duration{unreadableGracePeriod + time.Second, 0} {
		contact := newSighting(Meta{}, address)
		contact.lastSeen = contact.lastSeen.Add(-age)
		g.otherClusters.record(contact)
	}
	if got := g.OtherClusterNodes(); len(got) != 1 {
		t.Fatalf("before the node joined: OtherClusterNodes() = %+v, want that node", got)
	}
	g.putMember(Meta{ID: "n2", Cluster: "red"}, address)
	g.markLost(&memberlist.Node{Name: "n2"})
	if got := g.OtherClusterNodes(); len(got) != 0 {
		t.Errorf("after the node died: OtherClusterNodes() = %+v, want none", got)
	}
}
