package apitypes

import "tocsin/fsm/model"

// Note is a comment on one or more alert groups.
type Note struct {
	ID   string     `json:"id"`
	By   string     `json:"by"`
	Text string     `json:"text"`
	At   model.Time `json:"at"`
	// Groups holds the IDs of the groups, as used in the URLs of the web UI.
	Groups []string `json:"groups"`
	// About is the title of the first group, shown to identify the note's subject.
	About string `json:"about"`
}

// NewNote converts a stored note.
func NewNote(n *model.Note) Note {
	return Note{ID: n.ID, By: n.By, Text: n.Text, At: model.AtMillis(n.At), Groups: n.GroupIDs(), About: n.About}
}

// NoteList is the response of GET /notes. Notes are ordered newest first.
type NoteList struct {
	Notes []Note `json:"notes"`
}

// CreateNoteRequest is the body of POST /notes.
type CreateNoteRequest struct {
	// Matchers select groups in the same way as the filter of GET /why.
	Matchers []string `json:"matchers"`
	Text     string   `json:"text"`
	// By is the author. It defaults to the caller.
	By string `json:"by,omitempty"`
}
