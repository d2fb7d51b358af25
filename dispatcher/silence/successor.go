package silence

import (
	"github.com/google/uuid"

	"tocsin/fsm/model"
)

// successorSpace is the namespace of the IDs that SuccessorID derives. All releases must use the same value.
var successorSpace = uuid.MustParse("b3a7e6c4-51d8-4f02-8e9b-7c2d40f6a915")

// SuccessorID returns the ID of the silence that replaces the one with the given ID, or brings it back. The
// old ID thus leads to the new one without a stored link, which Alertmanager's clients would have to keep.
func SuccessorID(id string) string { return uuid.NewSHA1(successorSpace, []byte(id)).String() }

// ReminderLabel is the label in which an alert about a silence has that silence's ID from before any edit.
const ReminderLabel = "silence_first_id"

// leadsTo reports whether id is first, or one of its first hundred successors.
func leadsTo(first, id string) bool {
	for edits := 0; first != "" && first != id && edits < 100; edits++ {
		first = SuccessorID(first)
	}
	return first != "" && first == id
}

// Latest returns the last of the successors of s, or s if it has none. find looks up a silence by its ID.
func Latest(s *model.Silence, find func(id string) (*model.Silence, bool)) *model.Silence {
	for {
		next, ok := find(SuccessorID(s.ID))
		if !ok {
			return s
		}
		s = next
	}
}

// CheckReplaced returns a *ReplacedError if s is over, but lives on in a successor.
func CheckReplaced(s *model.Silence, find func(id string) (*model.Silence, bool), now model.Millis) error {
	if latest := Latest(s, find); s.IsOver(now) && !latest.IsOver(now) {
		return &ReplacedError{ID: s.ID, Successor: latest}
	}
	return nil
}

// ReplacedError is returned for an action on a silence whose successor would not be affected by it.
type ReplacedError struct {
	ID        string
	Successor *model.Silence
}

// Error names both silences.
func (e *ReplacedError) Error() string {
	return "silence " + e.ID + " was replaced by " + e.Successor.ID + ", which has not expired"
}
