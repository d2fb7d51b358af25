package incarnation

import (
	"encoding/json"
	"slices"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// recordName names the model.RecordPolicy record that holds a Record. The first incarnation has no
// such record. "line" is an older word for incarnation; the name is kept because it is part of the
// stored state.
const recordName = "line"

// maxLeftBehind limits the length of Record.LeftBehind.
const maxLeftBehind = 256

// Record is the replicated description of the current incarnation.
type Record struct {
	// Text is the wire form of Incarnation, in hexadecimal.
	Text string `json:"line"`
	// Node and Name identify the node that began the incarnation. Backup is set if it began from a
	// backup.
	Node   model.NodeID `json:"node"`
	Name   string       `json:"name,omitempty"`
	Backup bool         `json:"backup,omitempty"`
	// Automatic is set if the node recovered the cluster without an operator.
	Automatic bool `json:"automatic,omitempty"`
	// LeftBehind lists the members of earlier incarnations, which may return only under new IDs.
	// The list is needed to recognize nodes of the first incarnation, because their messages name
	// no incarnation.
	LeftBehind []model.NodeID `json:"left,omitempty"`

	Incarnation Incarnation `json:"-"`
}

// FromState returns the incarnation that the state v belongs to. ok is false if the stored record
// is unreadable.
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

// WasRecovered reports whether v belongs to an incarnation other than the first.
func WasRecovered(v *fsm.View) bool {
	_, found := v.Record(model.RecordPolicy, recordName)
	return found
}

// BeginNext fills in r as the successor of the incarnation in v, and returns the command that
// stores r. All members other than r.Node are left behind.
//
// Normally the new incarnation descends from the old one. It is unrelated instead if the old record
// is unreadable. It is also unrelated if r.Backup is set, because a backup may lack the last log
// entries.
func (r *Record) BeginNext(v *fsm.View, members []model.NodeID, now time.Time) (command.Command, error) {
	previous, ok := FromState(v)
	if ok && !r.Backup {
		r.Incarnation = previous.Incarnation.Next(now)
	} else {
		r.Incarnation = previous.Incarnation.NextUnrelated(now)
	}
	r.Text = r.Incarnation.encodeHex()
	r.LeftBehind = slices.Concat(members, previous.LeftBehind)
	r.LeftBehind = slices.DeleteFunc(r.LeftBehind, func(id model.NodeID) bool { return id == r.Node })
	r.LeftBehind = r.LeftBehind[:min(len(r.LeftBehind), maxLeftBehind)]
	body, err := json.Marshal(r)
	return command.PutRecord{Record: model.RecordPolicy, Name: recordName, BaseRev: model.AnyRev, Body: body}, err
}
