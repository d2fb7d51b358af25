package gossip

import (
	"fmt"
	"testing"
	"time"
)

// TestOldOtherClusterNodesMakeRoom: many that were met long ago do not hide one that is
// there, and many at once do not fill the memory.
func TestOldOtherClusterNodesMakeRoom(t *testing.T) {
	fs := make(sightings)
	now := time.Now()
	for i := range 2 * maxOtherClusterNodes {
		f := newSighting(Meta{}, fmt.Sprintf("10.0.0.%d:9094", i))
		f.last = now
		fs.record(f)
	}
	if len(fs) != maxOtherClusterNodes {
		t.Errorf("%d are known, want %d at the most", len(fs), maxOtherClusterNodes)
	}
	late := newSighting(Meta{ID: "n", Cluster: "c"}, "")
	late.last = now.Add(sightingTTL + time.Second)
	if !fs.record(late) {
		t.Error("one that is there is not taken down")
	}
	if len(fs) != 1 {
		t.Errorf("%d are known, want the one that is there", len(fs))
	}
}
