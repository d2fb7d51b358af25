package intake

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

	"tocsin/dispatcher/ack"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/why"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// KnownAcks are the acknowledgements as this node's state has them. *ack.Acks is one.
type KnownAcks interface {
	// Of returns who works on an alert at now, the newest first.
	Of(a *alert.Alert, now time.Time) []*model.Ack
	// Get returns the acknowledgement of an ID; nil if there is none.
	Get(id string) *model.Ack
}

// Acks takes acknowledgements in, from Tocsin's API and from the pages. It is safe for
// concurrent use.
type Acks struct {
	Known  KnownAcks
	Writer access.Writer
	// CatchUp waits until Known includes every acknowledged write, or returns a *model.Error.
	CatchUp func(context.Context) error
	Now     func() time.Time
}

// Add acknowledges alerts that fire now, for a time that may be 0 for the longest; with a team's
// token only the team's. Errors: ack.ErrInvalidAck, *model.Error, and those of Writer.
func (s *Acks) Add(ctx context.Context, by, comment string, alerts []*alert.Alert, lasts time.Duration) (*model.Ack, error) {
	alerts, err := ownAlerts(ctx, alerts)
	if err != nil {
		return nil, err
	}
	a, err := ack.New(by, comment, alerts, lasts, s.Now())
	if err != nil {
		return nil, err
	}
	a.Team = access.TeamName(ctx)
	detail := fmt.Sprintf("alerts: %d, until %s, by %s", len(a.Alerts), model.AtMillis(a.Until).UTC().Format(time.RFC3339), by)
	if comment != "" {
		detail += ": " + comment
	}
	if err := s.Writer.PutRecord(ctx, access.Actor(ctx), a.Record(), model.AuditNote{Action: "ack.create", Detail: detail}); err != nil {
		return nil, err
	}
	return a, nil
}

// End ends an acknowledgement: its alerts are repeated again. ErrNotFound: there is none of
// that ID. Without a quorum it can end only an acknowledgement that this node knows.
func (s *Acks) End(ctx context.Context, id string) error {
	stale := s.CatchUp(ctx)
	a := s.Known.Get(id)
	if a == nil {
		return cmp.Or[error](stale, model.ErrNotFound)
	}
	if err := madeByTeam(ctx, a.Team); err != nil {
		return err
	}
	r := model.Record{Kind: model.RecordAck, Name: a.ID, Rev: model.AnyRev}
	return s.Writer.DropRecord(ctx, access.Actor(ctx), r, model.AuditNote{Action: "ack.end", Detail: "by " + a.By})
}

// Bounds of notes. The cluster keeps model.MaxRecords of them.
const (
	// maxNoteText and maxNoteName are in characters.
	maxNoteText = 500
	maxNoteName = 200
	// maxGroupNotes bounds the notes of a group. Writers at the same moment may exceed it.
	maxGroupNotes = 20
)

// ErrNote says that a note is refused; the text that follows says why.
var ErrNote = errors.New("invalid note")

// Notes reads and changes the notes at groups, for Tocsin's API and the pages. A change
// needs a quorum. It is safe for concurrent use.
type Notes struct {
	// Records is this node's state. It is asked at each call, so it must be cheap.
	Records func() access.Records
	Writer  access.Writer
	Now     func() time.Time

	mu    sync.Mutex
	index noteIndex // guarded by mu
}

// noteIndex is the notes of one revision, the oldest first. It is only read.
type noteIndex struct {
	rev     uint64
	all     []*model.Note
	byGroup map[string][]*model.Note
}

// All returns all notes, the oldest first. The result is shared.
func (s *Notes) All() []*model.Note { return s.current().all }

// Of returns the notes of the group with this why.GroupID, the oldest first. The result is
// shared.
func (s *Notes) Of(group string) []*model.Note { return s.current().byGroup[group] }

func (s *Notes) current() noteIndex {
	s.mu.Lock()
	defer s.mu.Unlock()
	records := s.Records()
	if s.index.rev == records.RecordRev() {
		return s.index
	}
	s.index = noteIndex{rev: records.RecordRev(), byGroup: make(map[string][]*model.Note)}
	for r := range records.Records(model.RecordNote) {
		if n, err := model.NoteOf(r); err == nil { // one that cannot be read expires like the others
			s.index.all = append(s.index.all, n)
		}
	}
	slices.SortStableFunc(s.index.all, func(a, b *model.Note) int { return cmp.Compare(a.At, b.At) })
	for _, n := range s.index.all {
		for _, group := range n.Groups {
			s.index.byGroup[group] = append(s.index.byGroup[group], n)
		}
	}
	return s.index
}

// Add writes one note at the groups that the stories are about. Errors: ErrNote, and those
// of Writer.
func (s *Notes) Add(ctx context.Context, by, text string, at ...*timeline.Story) (*model.Note, error) {
	by, text = strings.TrimSpace(by), strings.TrimSpace(text)
	switch {
	case len(at) == 0:
		return nil, fmt.Errorf("%w: no such group is known", ErrNote)
	case text == "" || utf8.RuneCountInString(text) > maxNoteText:
		return nil, fmt.Errorf("%w: write 1 to %d characters", ErrNote, maxNoteText)
	case by == "" || utf8.RuneCountInString(by) > maxNoteName:
		return nil, fmt.Errorf("%w: say who you are, in at most %d characters", ErrNote, maxNoteName)
	}
	n := &model.Note{
		ID: strings.ToLower(rand.Text()[:10]), By: by, Text: text, At: model.Millis(s.Now().UnixMilli()),
		About: fmt.Sprintf("%.*s", maxNoteName, at[0].Title()), Team: access.TeamName(ctx),
	}
	for _, story := range at {
		if t := access.TeamOf(ctx); t != nil && !t.Matchers.Match(alert.NewLabels(story.Labels)) {
			return nil, foreignAlerts(t)
		}
		group := why.GroupID(story.Receiver, story.Group)
		if len(s.Of(group)) >= maxGroupNotes {
			return nil, fmt.Errorf("%w: the group has %d notes already: remove one first", ErrNote, maxGroupNotes)
		}
		n.Groups = append(n.Groups, group)
	}
	if err := s.Writer.PutRecord(ctx, access.Actor(ctx), n.Record(), model.AuditNote{Action: "note.create", Detail: noteDetail(n)}); err != nil {
		return nil, err
	}
	return n, nil
}

// Remove removes a note from all of its groups. ErrNotFound: none has that ID.
func (s *Notes) Remove(ctx context.Context, id string) error {
	for _, n := range s.All() {
		if n.ID == id {
			if err := madeByTeam(ctx, n.Team); err != nil {
				return err
			}
			r := model.Record{Kind: model.RecordNote, Name: id, Rev: model.AnyRev}
			return s.Writer.DropRecord(ctx, access.Actor(ctx), r, model.AuditNote{Action: "note.remove", Detail: noteDetail(n)})
		}
	}
	return model.ErrNotFound
}

// noteDetail is for the audit. It lacks the text, so that a password which somebody pasted
// goes with its note.
func noteDetail(n *model.Note) string { return "at " + n.About + ", by " + n.By }
