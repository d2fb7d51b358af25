package oncall_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/oncall"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
)

func TestPersonInSeveralTeams(t *testing.T) {
	n := newNode(t)
	ann := oncall.Caller{
		Actor: model.Actor{Name: "user:ann", Person: true},
		Scope: slices.Concat(teamCaller(t, "db").Scope, teamCaller(t, "web").Scope),
	}
	for _, team := range []string{"db", "web"} {
		s := newSilence("team", team, time.Hour)
		s.CreatedBy = "the boss"
		stored := n.mustPut(t, ann, s)
		if stored.CreatedBy != "ann" || len(stored.MatcherSets[0]) != 1 {
			t.Errorf("silence for %s = %+v, want one matcher and the author ann", team, stored)
		}
		if err := n.silences.Expire(t.Context(), ann, stored.ID); err != nil {
			t.Errorf("expire the silence for %s: %v", team, err)
		}
	}
	for _, s := range []model.Silence{newSilence("team", "payments", time.Hour), newSilence("alertname", "Down", time.Hour)} {
		if _, err := n.silences.Put(t.Context(), ann, s, false); !errors.Is(err, model.ErrPermissionDenied) {
			t.Errorf("silence %v: got %v, want ErrPermissionDenied", s.MatcherSets, err)
		}
		if err := n.silences.Expire(t.Context(), ann, n.mustPut(t, oncall.Caller{Actor: model.Actor{Name: "token:root"}}, s).ID); !errors.Is(err, model.ErrPermissionDenied) {
			t.Errorf("expire %v: got %v, want ErrPermissionDenied", s.MatcherSets, err)
		}
	}
}

// Only someone who has the role in all of its teams may remove an acknowledgement or a note.
func TestRecordOfSeveralTeams(t *testing.T) {
	n := newNode(t)
	db, web := teamCaller(t, "db"), teamCaller(t, "web")
	ann := oncall.Caller{Actor: model.Actor{Name: "user:ann", Person: true}, Scope: slices.Concat(db.Scope, web.Scope)}
	for _, c := range []struct {
		teams   []string
		denied  []oncall.Caller
		allowed oncall.Caller
	}{
		{[]string{"db", "web", "db"}, []oncall.Caller{db, web}, ann},
		{[]string{"web"}, []oncall.Caller{db}, web},
	} {
		var alerts []*alert.Alert
		var groups []*timeline.Story
		for _, team := range c.teams {
			labels := map[string]string{"team": team}
			alerts, groups = append(alerts, &alert.Alert{Labels: alert.NewLabels(labels)}), append(groups, &timeline.Story{Labels: labels})
		}
		a, ackErr := n.acks.Add(t.Context(), ann, "", "", alerts, 0)
		note, noteErr := n.notes.Add(t.Context(), ann, "", "it was DNS", groups...)
		if err := errors.Join(ackErr, noteErr); err != nil {
			t.Fatal(err)
		}
		for _, caller := range c.denied {
			for _, err := range []error{n.acks.End(t.Context(), caller, a.ID), n.notes.Remove(t.Context(), caller, note.ID)} {
				if !errors.Is(err, model.ErrPermissionDenied) {
					t.Errorf("%s removes a record of %s: got %v, want ErrPermissionDenied", caller.Actor.Name, c.teams, err)
				}
			}
		}
		if err := errors.Join(n.acks.End(t.Context(), c.allowed, a.ID), n.notes.Remove(t.Context(), c.allowed, note.ID)); err != nil {
			t.Errorf("%s removes the records of %s: %v", c.allowed.Actor.Name, c.teams, err)
		}
	}
}
