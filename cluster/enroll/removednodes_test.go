package enroll

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"tocsin/fsm/model"
)

// The list of removed nodes fits its record, however many nodes were removed.
func TestRemovedNodesFitTheirRecord(t *testing.T) {
	list := map[model.NodeID]time.Time{}
	now := time.Now().UTC().Truncate(time.Second)
	for i := range 2000 {
		id := model.NodeID(fmt.Sprintf("%0128d", i))
		trimRemovals(list, maxRemovals-1)
		list[id] = now.Add(time.Duration(i) * time.Second)
		if _, ok := list[model.NodeID(fmt.Sprintf("%0128d", max(0, i-200)))]; !ok {
			t.Fatalf("after %d removals the one 200 before is forgotten", i)
		}
	}
	body, err := json.Marshal(list)
	if err != nil || len(body) > model.MaxRecordBytes {
		t.Errorf("the list has %d bytes, %v", len(body), err)
	}
}
