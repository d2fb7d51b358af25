package incarnation

import (
	"encoding/json"
	"slices"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// recordName is the record of model.RecordPolicy that has the generation. The first one has none.
const recordName = "line"

// maxLeftBehind bounds how many nodes that were left behind are remembered.
const maxLeftBehind = 256

// Record is how the current generation began, as the replicated state has it.
type Record struct {
	// Text is Generation in its wire form, in hexadecimal digits.
	Text string `json:"line"`
	// Node and Name are those of the node that began it; Backup: from a backup.
	Node   model.NodeID `json:"node"`
	Name   string       `json:"name,omitempty"`
	Backup bool         `json:"backup,omitempty"`
	// LeftBehind are the members of the generation before. They may come back only under new IDs. They
	// are listed because a node of the first generation does not send its generation.
	LeftBehind []model.NodeID `json:"left,omitempty"`

	Incarnation Incarnation `json:"-"`
}

// FromState returns the generation of a state; ok is false if its record cannot be read.
func FromState(v *fsm.View) (r Record, ok bool) {
	record, found := v.Record(model.RecordPolicy, recordName)
	if !found {
		return r, true
	}
	if json.Unmarshal(record.Body, &r) != nil {
		return r, false
	}
	var err error
	r.Incarnation, err = DecodeHex(r.Text)
	return r, err == nil
}

// WasRecovered reports whether a state is in another generation than the first.
func WasRecovered(v *fsm.View) bool {
	_, is := v.Record(model.RecordPolicy, recordName)
	return is
}

// BeginNext returns the command that begins a new generation after the state v, without its
// members except r.Node. At the end of a log it follows the generation before. A backup may lack
// later entries of its generation, so a cluster from a backup follows none; nor does one whose
// record cannot be read.
func (r *Record) BeginNext(v *fsm.View, members []model.NodeID, now time.Time) (command.Command, error) {
	before, ok := FromState(v)
	if ok && !r.Backup {
		r.Incarnation = before.Incarnation.Next(now)
	} else {
		r.Incarnation = before.Incarnation.NextUnrelated(now)
	}
	r.Text = r.Incarnation.encodeHex()
	r.LeftBehind = slices.Concat(members, before.LeftBehind)
	r.LeftBehind = slices.DeleteFunc(r.LeftBehind, func(id model.NodeID) bool { return id == r.Node })
	r.LeftBehind = r.LeftBehind[:min(len(r.LeftBehind), maxLeftBehind)]
	body, err := json.Marshal(r)
	return command.PutRecord{Record: model.RecordPolicy, Name: recordName, BaseRev: model.AnyRev, Body: body}, err
}
