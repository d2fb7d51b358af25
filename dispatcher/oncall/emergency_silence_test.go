package oncall_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func TestEmergencySilenceLastsAtMostAnHour(t *testing.T) {
	n := newNode(t)
	n.loseQuorum()
	if _, err := n.silences.Put(t.Context(), ann, newSilence("job", "db", 24*time.Hour), false); err != nil || len(n.offline) != 1 {
		t.Fatalf("err = %v, %d offline writes; want one offline write", err, len(n.offline))
	}
	got := n.offline[0].Command.(command.PutSilence).Silence
	if time.Until(got.EndsAt.Time()) > time.Hour || !strings.Contains(got.Comment, "emergency silence") {
		t.Errorf("silence ends at %v with comment %q, want at most an hour and the emergency note", got.EndsAt.Time(), got.Comment)
	}
}

func TestLongSilenceCannotBeExtendedWithoutQuorum(t *testing.T) {
	n := newNode(t)
	s := n.mustPut(t, ann, newSilence("job", "db", 24*time.Hour))
	n.loseQuorum()
	longer := s
	longer.EndsAt += 1000
	if _, err := n.silences.Put(t.Context(), ann, longer, false); !errors.Is(err, model.ErrUnavailable) || len(n.offline) != 0 {
		t.Fatalf("extending: err = %v, %d offline writes; want ErrUnavailable and no write", err, len(n.offline))
	}
	replaced := s
	replaced.MatcherSets = newSilence("job", "web", time.Hour).MatcherSets
	if _, err := n.silences.Put(t.Context(), ann, replaced, false); !errors.Is(err, model.ErrUnavailable) || len(n.offline) != 0 {
		t.Fatalf("changing the matchers: err = %v, %d offline writes; want ErrUnavailable and no write", err, len(n.offline))
	}
	s.Comment = "edited"
	if _, err := n.silences.Put(t.Context(), ann, s, false); err != nil {
		t.Fatalf("editing: %v", err)
	}
	if got := n.offline[0].Command.(command.PutSilence).Silence; got.EndsAt != s.EndsAt || got.Comment != "edited" {
		t.Errorf("got %+v, want the same end and the new comment", got)
	}
}

func TestAcksNeedNoQuorumButNotesDo(t *testing.T) {
	n := newNode(t)
	n.loseQuorum()
	firing := &alert.Alert{Labels: alert.NewLabels(map[string]string{"alertname": "Disk"})}
	if _, err := n.acks.Add(t.Context(), ann, "ann", "", []*alert.Alert{firing}, 0); err != nil {
		t.Errorf("acknowledging: %v", err)
	}
	group := &timeline.Story{Labels: map[string]string{"alertname": "Disk"}}
	if _, err := n.notes.Add(t.Context(), ann, "ann", "old WAL files", group); !errors.Is(err, noQuorumError{}) {
		t.Errorf("adding a note: err = %v, want no quorum", err)
	}
	if len(n.offline) != 1 || n.offline[0].Action != "ack.create" {
		t.Errorf("offline writes = %+v, want only the acknowledgement", n.offline)
	}
}
