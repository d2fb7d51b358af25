package enroll

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"tocsin/fsm/model"
)

// The list of removed nodes fits in one record, no matter how many nodes were removed.
func TestRemovedNodesFitTheirRecord(t *testing.T) {
	list := map[model.NodeID]time.Time{}
	now := time.Now().UTC().Truncate(time.Second)
	for i := range 2000 {
		id := model.NodeID(fmt.Sprintf("%0128d", i))
		trimRemovals(list, maxRemovals-1)
		list[id] = now.Add(time.Duration(i) * time.Second)
		if _, ok := list[model.NodeID(fmt.Sprintf("%0128d", max(0, i-200)))]; !ok {
			t.Fatalf("after %d removals, a node from 200 removals ago is missing, want it listed", i)
		}
	}
	body, err := json.Marshal(list)
	if err != nil || len(body) > model.MaxRecordBytes {
		t.Errorf("Marshal(list) = %d bytes, %v; want at most %d bytes", len(body), err, model.MaxRecordBytes)
	}
}
