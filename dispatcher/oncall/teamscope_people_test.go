package oncall_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/oncall"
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
