package model

import "tocsin/fsm/wire"

// Note is what somebody wrote down about groups of alerts. It outlives the alerts, so that
// the next person finds it when they fire again. It changes no notification.
type Note struct {
	// ID is the name of its record.
	ID       string
	By, Text string
	At       Millis
	// Groups are the IDs of its groups. About names the first of them for people.
	Groups []string
	About  string
	// Team is that of the token that wrote it; empty if it had none.
	Team string
}

// NoteRetention is how long a note is kept: 30 days.
const NoteRetention Millis = 30 * 24 * 60 * 60 * 1000

// Record is the record of the note.
func (n *Note) Record() Record { return Record{Kind: RecordNote, Name: n.ID, Body: wire.Encode(n)} }

// NoteOf reads a record of the kind RecordNote.
func NoteOf(r Record) (*Note, error) {
	n := &Note{}
	return n, wire.Decode(r.Body, n)
}
