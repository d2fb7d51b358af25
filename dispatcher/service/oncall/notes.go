package oncall

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

// Limits of notes. The cluster keeps at most model.MaxRecords notes.
const (
	// maxNoteText and maxNoteName are in characters.
	maxNoteText = 500
	maxNoteName = 200
	// maxGroupNotes limits the notes of one group. Concurrent writers may exceed it.
	maxGroupNotes = 20
)

// ErrInvalidNote is returned, wrapped with the reason, for a note that cannot be added.
var ErrInvalidNote = errors.New("invalid note")

// Notes reads and changes the notes that people attach to groups. Changes need a quorum. It is
// safe for concurrent use.
type Notes struct {
	view   func() ack.RecordView
	writer RecordWriter
	now    func() time.Time

	mu    sync.Mutex
	index noteIndex // guarded by mu
}

// NewNotes returns a Notes that writes to w. It calls the view function for every read, so that
// function must be cheap.
func NewNotes(view func() ack.RecordView, w RecordWriter, now func() time.Time) *Notes {
	return &Notes{view: view, writer: w, now: now}
}

// noteIndex holds the notes of one revision, oldest first. It is immutable.
type noteIndex struct {
	rev     uint64
	all     []*model.Note
	byGroup map[string][]*model.Note
}

// All returns all notes, oldest first. The caller must not modify the result.
func (s *Notes) All() []*model.Note { return s.currentIndex().all }

// Of returns the notes of the group with the given model.GroupID, oldest first. The caller must not
// modify the result.
func (s *Notes) Of(group string) []*model.Note { return s.currentIndex().byGroup[group] }

func (s *Notes) currentIndex() noteIndex {
	s.mu.Lock()
	defer s.mu.Unlock()
	records := s.view()
	if s.index.rev == records.RecordRev() {
		return s.index
	}
	s.index = noteIndex{rev: records.RecordRev(), byGroup: make(map[string][]*model.Note)}
	for r := range records.Records(model.RecordNote) {
		if n, err := model.NoteOf(r); err == nil { // an unreadable note expires like any other
			s.index.all = append(s.index.all, n)
		}
	}
	slices.SortStableFunc(s.index.all, func(a, b *model.Note) int { return cmp.Compare(a.At, b.At) })
	for _, n := range s.index.all {
		for _, group := range n.GroupIDs() {
			s.index.byGroup[group] = append(s.index.byGroup[group], n)
		}
	}
	return s.index
}

// Add attaches one note to all of the given groups.
func (s *Notes) Add(ctx context.Context, caller authz.Caller, by, text string, groups ...*timeline.Story) (*model.Note, error) {
	return s.AddWithID(ctx, caller, strings.ToLower(rand.Text()[:10]), by, text, groups...)
}

// Find returns the note with the ID, or nil.
func (s *Notes) Find(id string) *model.Note {
	all := s.All()
	if i := slices.IndexFunc(all, func(n *model.Note) bool { return n.ID == id }); i >= 0 {
		return all[i]
	}
	return nil
}

// AddWithID is like Add, but uses the given ID. It returns model.ErrConflict if the ID is taken.
func (s *Notes) AddWithID(
	ctx context.Context, caller authz.Caller, noteID, by, text string, groups ...*timeline.Story,
) (*model.Note, error) {
	by = caller.Actor.Author(by)
	by, text = strings.TrimSpace(by), strings.TrimSpace(text)
	switch {
	case len(groups) == 0:
		return nil, fmt.Errorf("%w: no such group is known", ErrInvalidNote)
	case text == "" || utf8.RuneCountInString(text) > maxNoteText:
		return nil, fmt.Errorf("%w: write 1 to %d characters", ErrInvalidNote, maxNoteText)
	case by == "" || utf8.RuneCountInString(by) > maxNoteName:
		return nil, fmt.Errorf("%w: enter your name, in at most %d characters", ErrInvalidNote, maxNoteName)
	}
	if err := s.CheckRoom(groups...); err != nil {
		return nil, err
	}
	n := &model.Note{
		ID: noteID, By: by, Text: text, At: model.MillisOf(s.now()),
		About: fmt.Sprintf("%.*s", maxNoteName, groups[0].Title()),
	}
	for _, g := range groups {
		team, ok := caller.Scope.Owner(alert.NewLabels(g.Labels))
		if !ok {
			return nil, caller.ForeignAlertsError()
		}
		n.Teams = n.Teams.With(team)
		n.AddGroup(model.GroupID(g.Receiver, g.Group), g.Run)
	}
	audit := model.AuditNote{Action: "note.create", Detail: describeNote(n)}
	if err := s.writer.PutRecord(ctx, caller.ActorFor(n.Teams), n.Record(), audit); err != nil {
		return nil, err
	}
	return n, nil
}

// CheckRoom returns an error if one of the groups can take no further note.
func (s *Notes) CheckRoom(groups ...*timeline.Story) error {
	for _, g := range groups {
		if len(s.Of(model.GroupID(g.Receiver, g.Group))) >= maxGroupNotes {
			return fmt.Errorf("%w: the group has %d notes already: remove one first", ErrInvalidNote, maxGroupNotes)
		}
	}
	return nil
}

// Remove removes a note from all of its groups, or returns model.ErrNotFound.
func (s *Notes) Remove(ctx context.Context, caller authz.Caller, id string) error {
	n := s.Find(id)
	if n == nil {
		return model.ErrNotFound
	}
	if err := caller.AuthorizeRecord(n.Teams); err != nil {
		return err
	}
	r := model.Record{Kind: model.RecordNote, Name: id, Rev: model.AnyRev}
	return s.writer.DropRecord(ctx, caller.ActorFor(n.Teams), r, model.AuditNote{Action: "note.remove", Detail: describeNote(n)})
}

// describeNote returns the detail of a note's audit entry. It omits the text, so that a password
// pasted by mistake disappears with the note.
func describeNote(n *model.Note) string { return "at " + n.About + ", by " + n.By }
