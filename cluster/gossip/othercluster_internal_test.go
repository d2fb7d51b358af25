package gossip

import (
	"fmt"
	"testing"
	"time"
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
