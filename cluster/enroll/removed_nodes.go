package enroll

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Removed returns the removed nodes, with the time of each removal.
func (m *Manager) Removed() map[model.NodeID]time.Time {
	var out map[model.NodeID]time.Time
	if rec, ok := m.opts.Machine.View().Record(model.RecordPKI, recordRemoved); ok {
		if err := json.Unmarshal(rec.Body, &out); err != nil {
			m.opts.Logger.Error("Failed to read the list of removed nodes", "err", err)
		}
	}
	return out
}

// IsRemoved reports whether a node was removed from the cluster.
func (m *Manager) IsRemoved(id model.NodeID) bool {
	_, ok := m.Removed()[id]
	return ok
}

// maxRemovals limits the list of removed nodes so that its record fits model.MaxRecordBytes. When
// the list is full, the oldest entries are dropped. Entries never expire otherwise, because a
// removed node still has the cluster key.
const maxRemovals = 256

// MarkRemoved adds a node to the list of removed nodes. The caller must serialize calls.
func (m *Manager) MarkRemoved(ctx context.Context, t *consensus.Term, id model.NodeID) error {
	if m.IsRemoved(id) {
		return nil
	}
	next := make(map[model.NodeID]time.Time)
	maps.Copy(next, m.Removed())
	trimRemovals(next, maxRemovals-1)
	next[id] = m.opts.Now().UTC().Truncate(time.Second)
	body, err := json.Marshal(next)
	if err != nil {
		return err
	}
	// Any revision will do: only the leader writes this record, one change at a time.
	_, err = t.Propose(ctx, command.PutRecord{Record: model.RecordPKI, Name: recordRemoved, BaseRev: model.AnyRev, Body: body})
	return err
}

// trimRemovals deletes the oldest entries of list until at most limit remain.
func trimRemovals(list map[model.NodeID]time.Time, limit int) {
	if len(list) <= limit {
		return
	}
	oldest := slices.SortedFunc(maps.Keys(list), func(a, b model.NodeID) int {
		return cmp.Or(list[a].Compare(list[b]), cmp.Compare(a, b))
	})
	for _, id := range oldest[:len(list)-limit] {
		delete(list, id)
	}
}
