package model

import "tocsin/fsm/wire"

// Note is a user's comment on one or more groups. It outlives the alerts, so that the next person
// finds it when they fire again. It does not affect notifications.
type Note struct {
	// ID identifies the note, and is the Name of the Record that stores it.
	ID   string `cbor:"1,keyasint,omitempty"`
	By   string `cbor:"2,keyasint,omitempty"`
	Text string `cbor:"3,keyasint,omitempty"`
	At   Millis `cbor:"4,keyasint,omitempty"`
	// Groups holds the IDs of the groups. About is a readable name of the first group.
	Groups []string `cbor:"5,keyasint,omitempty"`
	About  string   `cbor:"6,keyasint,omitempty"`
	// Teams names the teams that own Groups, if the author's role was restricted to teams.
	Teams TeamSet `cbor:"7,keyasint,omitempty"`
}

// NoteRetention is how long a note is kept: 30 days.
const NoteRetention Millis = 30 * 24 * 60 * 60 * 1000

// Record encodes n as a record.
func (n *Note) Record() Record { return Record{Kind: RecordNote, Name: n.ID, Body: wire.Encode(n)} }

// NoteOf decodes a record of kind RecordNote.
func NoteOf(r Record) (*Note, error) {
	n := &Note{}
	return n, wire.Decode(r.Body, n)
}
