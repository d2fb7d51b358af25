package model

import (
	"slices"
	"strconv"
	"strings"

	"tocsin/fsm/wire"
)

// Note is a user's comment on one or more groups. It outlives the alerts, so that the next person
// finds it when they fire again. It does not affect notifications.
type Note struct {
	// ID identifies the note, and is the Name of the Record that stores it.
	ID   string `cbor:"1,keyasint,omitempty"`
	By   string `cbor:"2,keyasint,omitempty"`
	Text string `cbor:"3,keyasint,omitempty"`
	At   Millis `cbor:"4,keyasint,omitempty"`
	// Groups holds the IDs of the groups; see AddGroup and GroupIDs. About is a readable name of the first group.
	Groups []string `cbor:"5,keyasint,omitempty"`
	About  string   `cbor:"6,keyasint,omitempty"`
	// Teams names the teams that own Groups, if the author's role was restricted to teams.
	Teams TeamSet `cbor:"7,keyasint,omitempty"`
}

// NoteRetention is how long a note is kept: 30 days.
const NoteRetention Millis = 30 * 24 * 60 * 60 * 1000

// runSeparator joins the ID of a group and a time within one of its runs. Older releases take such an entry of
// Note.Groups for an unknown group, whereas a new field would make them ignore the whole note.
const runSeparator = "@"

// AddGroup attaches n to a group. If run is not 0, n is about the run that the group had at that time.
func (n *Note) AddGroup(id string, run Millis) {
	n.Groups = append(n.Groups, id)
	if run != 0 {
		n.Groups = append(n.Groups, id+runSeparator+strconv.FormatInt(int64(run), 10))
	}
}

// GroupIDs returns the IDs of the groups that n is attached to.
func (n *Note) GroupIDs() []string {
	return slices.DeleteFunc(slices.Clone(n.Groups), func(entry string) bool { return strings.Contains(entry, runSeparator) })
}

// RunOf returns the time that selects the run of a group that n is about. That is n.At, unless AddGroup got a run.
func (n *Note) RunOf(id string) Millis {
	for _, entry := range n.Groups {
		if group, text, _ := strings.Cut(entry, runSeparator); group == id {
			if at, err := strconv.ParseInt(text, 10, 64); err == nil {
				return Millis(at)
			}
		}
	}
	return n.At
}

// Record encodes n as a record.
func (n *Note) Record() Record { return Record{Kind: RecordNote, Name: n.ID, Body: wire.Encode(n)} }

// NoteOf decodes a record of kind RecordNote.
func NoteOf(r Record) (*Note, error) {
	n := &Note{}
	return n, wire.Decode(r.Body, n)
}
