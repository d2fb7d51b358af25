package oncall_test

import (
	"errors"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// As in Alertmanager, a silence is stored as it was requested, whether or not the other nodes are up.
func TestSilenceIsUnchangedWithoutQuorum(t *testing.T) {
	n := newNode(t)
	existing := n.mustPut(t, ann, newSilence("job", "db", 24*time.Hour))
	n.loseQuorum()

	extended, otherMatchers, tomorrow := existing, existing, newSilence("job", "mail", 32*time.Hour)
	extended.EndsAt += model.Millis(time.Hour.Milliseconds())
	otherMatchers.MatcherSets = newSilence("job", "web", time.Hour).MatcherSets
	tomorrow.StartsAt = existing.EndsAt
	for name, want := range map[string]model.Silence{
		"new": newSilence("job", "dns", 8*time.Hour), "extended": extended, "other matchers": otherMatchers, "tomorrow": tomorrow,
	} {
		n.offline = nil
		if _, err := n.silences.Put(t.Context(), ann, want, false); err != nil || len(n.offline) == 0 {
			t.Fatalf("%s: err = %v, %d offline writes; want an offline write", name, err, len(n.offline))
		}
		if got := n.offline[0].Command.(command.PutSilence).Silence; got.EndsAt != want.EndsAt || got.Comment != want.Comment {
			t.Errorf("%s: got %+v, want the end and the comment of %+v", name, got, want)
		}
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
