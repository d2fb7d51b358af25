package backup

import (
	"encoding/json"
	"slices"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// formerNodesRecord names the model.RecordPolicy record that lists the removed members, newest first.
const formerNodesRecord = "former-nodes"

// maxFormerNodes limits that list, which each request for the status decodes.
const maxFormerNodes = 32

// FormerNode is a removed member. The history and the audit log still refer to it by its ID.
type FormerNode struct {
	ID   model.NodeID `json:"id"`
	Name string       `json:"name"`
}

// FormerNodes returns the members that were removed last, also from the clusters that led to that of v.
// It returns nil if the record is unreadable.
func FormerNodes(v *fsm.View) (all []FormerNode) {
	if r, ok := v.Record(model.RecordPolicy, formerNodesRecord); !ok || json.Unmarshal(r.Body, &all) != nil {
		return nil
	}
	return all
}

// RemoveNodes returns the commands that remove the records of members from v, and keep their names.
func RemoveNodes(v *fsm.View, ids ...model.NodeID) (cmds []command.Command) {
	var named []FormerNode
	for _, id := range ids {
		cmds = append(cmds, command.RemoveNode{ID: id})
		if n, _ := v.Node(id); n.Name != "" {
			named = append(named, FormerNode{id, n.Name})
		}
	}
	if len(named) == 0 {
		return cmds
	}
	all := slices.Concat(named, FormerNodes(v))
	for n := min(len(all), maxFormerNodes); n > 0; n-- { // very long names must not prevent the removal
		if body, err := json.Marshal(all[:n]); err == nil && len(body) <= model.MaxRecordBytes {
			return append(cmds, command.PutRecord{Record: model.RecordPolicy, Name: formerNodesRecord, BaseRev: model.AnyRev, Body: body})
		}
	}
	return cmds
}
