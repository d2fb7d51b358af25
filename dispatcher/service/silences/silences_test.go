package silences_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/service/servicetest"
	"tocsin/dispatcher/service/silences"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func TestPutRetriesAfterConcurrentChange(t *testing.T) {
	n := newNode(t)
	s := n.mustPut(t, ann, newSilence("job", "db", time.Hour))
	theirs := s
	theirs.Comment, theirs.Rev = "theirs", 0
	n.Log.BeforeNext(func() { n.Log.MustApply(command.PutSilence{Silence: theirs, BaseRev: s.Rev}) })
	s.Comment = "mine"
	if got := n.mustPut(t, ann, s); got.ID != s.ID || got.Comment != "mine" {
		t.Errorf("got %+v, want the same silence with the new comment", got)
	}
}

func TestUpdateKeepsConcurrentChange(t *testing.T) {
	n := newNode(t)
	s := n.mustPut(t, ann, newSilence("job", "db", time.Hour))
	theirs := s
	theirs.Comment, theirs.Rev, theirs.UpdatedAt = "theirs", 0, s.UpdatedAt+1
	n.Log.BeforeNext(func() { n.Log.MustApply(command.PutSilence{Silence: theirs, BaseRev: s.Rev}) })
	s.Comment = "mine"
	_, err := n.silences.Update(t.Context(), ann, s, s.UpdatedAt)
	if got, _ := n.silences.Silence(s.ID); !errors.Is(err, silences.ErrChanged) || got.Comment != "theirs" {
		t.Errorf("got %v and the comment %q, want ErrChanged and theirs", err, got.Comment)
	}
	if _, err := n.silences.Update(t.Context(), ann, s, theirs.UpdatedAt); err != nil {
		t.Errorf("updating the latest version: %v", err)
	}
}

func TestPutRejectsLargeSilence(t *testing.T) {
	s := newSilence("job", "db", time.Hour)
	s.Comment = strings.Repeat("x", 1000)
	if _, err := newNode(t).silences.Put(t.Context(), ann, s, false); !errors.Is(err, silences.ErrTooLarge) {
		t.Errorf("err = %v, want ErrTooLarge", err)
	}
}

func TestTeamSilencesOnlyItsOwnAlerts(t *testing.T) {
	n, db := newNode(t), servicetest.TeamCaller(t, "db")
	teamSilence := n.mustPut(t, db, newSilence("job", "backup", time.Hour))
	if set := teamSilence.MatcherSets[0]; len(set) != 2 || set[1].Name != "team" || set[1].Value != "db" {
		t.Errorf("matchers = %v, want team=db to be added", set)
	}
	if _, err := n.silences.Put(t.Context(), db, newSilence("team", "web", time.Hour), false); !errors.Is(err, model.ErrPermissionDenied) {
		t.Errorf("silencing another team: err = %v, want ErrPermissionDenied", err)
	}
	global := n.mustPut(t, ann, newSilence("job", "backup", time.Hour))
	if _, err := n.silences.Put(t.Context(), db, global, false); !errors.Is(err, model.ErrPermissionDenied) {
		t.Errorf("changing a global silence: err = %v, want ErrPermissionDenied", err)
	}
	if err := n.silences.Expire(t.Context(), db, global.ID); !errors.Is(err, model.ErrPermissionDenied) {
		t.Errorf("expiring a global silence: err = %v, want ErrPermissionDenied", err)
	}
	if err := n.silences.Expire(t.Context(), db, teamSilence.ID); err != nil {
		t.Errorf("expiring its own silence: %v", err)
	}
}

func TestPersonInSeveralTeams(t *testing.T) {
	n := newNode(t)
	ann := authz.Caller{
		Actor: model.Actor{Name: "user:ann", Person: true},
		Scope: slices.Concat(servicetest.TeamCaller(t, "db").Scope, servicetest.TeamCaller(t, "web").Scope),
	}
	for _, team := range []string{"db", "web"} {
		s := newSilence("team", team, time.Hour)
		s.CreatedBy = "the boss"
		stored := n.mustPut(t, ann, s)
		if stored.CreatedBy != "the boss" || len(stored.MatcherSets[0]) != 1 {
			t.Errorf("silence for %s = %+v, want one matcher and the given author", team, stored)
		}
		if err := n.silences.Expire(t.Context(), ann, stored.ID); err != nil {
			t.Errorf("expire the silence for %s: %v", team, err)
		}
	}
	for _, s := range []model.Silence{newSilence("team", "payments", time.Hour), newSilence("alertname", "Down", time.Hour)} {
		if _, err := n.silences.Put(t.Context(), ann, s, false); !errors.Is(err, model.ErrPermissionDenied) {
			t.Errorf("silence %v: got %v, want ErrPermissionDenied", s.MatcherSets, err)
		}
		if err := n.silences.Expire(t.Context(), ann, n.mustPut(t, authz.Caller{Actor: model.Actor{Name: "token:root"}}, s).ID); !errors.Is(err, model.ErrPermissionDenied) {
			t.Errorf("expire %v: got %v, want ErrPermissionDenied", s.MatcherSets, err)
		}
	}
}

// A controller behind a proxy counts as a person, and finds its silences by their author.
func TestAuthorIsKeptAndCallerIsAudited(t *testing.T) {
	n := newNode(t)
	s := newSilence("job", "db", time.Hour)
	s.CreatedBy = "controller"
	if got := n.mustPut(t, authz.Caller{Actor: model.Actor{Name: "user:robot", Person: true}}, s); got.CreatedBy != "controller" {
		t.Errorf("CreatedBy = %q, want controller", got.CreatedBy)
	}
	if entries, err := n.Log.Machine.Audit(model.AuditQuery{Limit: 1}); err != nil || entries[0].Who.Name != "user:robot" {
		t.Errorf("Audit() = %+v, %v; want an entry of user:robot", entries, err)
	}
}
