package fsm_test

import (
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

func silenceOf(id string, from, to model.Millis, comment string) model.Silence {
	return model.Silence{
		ID: id, StartsAt: from, EndsAt: to, UpdatedAt: from, CreatedBy: "ann", Comment: comment,
		MatcherSets: [][]model.Matcher{{{Name: "a", Value: "b"}}},
	}
}

func TestPutSilence(t *testing.T) {
	r := newReplica(t)
	put := func(s model.Silence, base uint64, limit uint32) command.Result {
		return r.applyCommands(100, command.PutSilence{Silence: s, BaseRev: base, MaxSilences: limit})[0]
	}
	expect := func(desc string, got command.Result, code command.Code, rev uint64) {
		t.Helper()
		if got.Code != code || got.Rev != rev {
			t.Errorf("%s: %v at %d, want %v at %d", desc, got.Code, got.Rev, code, rev)
		}
	}
	a := silenceOf("a", 100, 200, "first")
	expect("creation", put(a, 0, 2), command.CodeOK, 1)
	expect("creation repeated", put(a, 0, 2), command.CodeOK, 1)
	longer := a
	longer.EndsAt = 300
	expect("creation with an existing ID", put(longer, 0, 2), command.CodeConflict, 1)
	expect("update with a wrong base", put(longer, 7, 2), command.CodeConflict, 1)
	expect("update", put(longer, 1, 2), command.CodeOK, 5)
	expect("update repeated", put(longer, 1, 2), command.CodeOK, 5)
	later := longer
	later.UpdatedAt = 150
	expect("update of UpdatedAt only", put(later, 5, 2), command.CodeOK, 5)
	expect("update of a missing silence", put(silenceOf("z", 1, 2, ""), 3, 2), command.CodeNotFound, 0)
	expect("second silence, with a limit of two", put(silenceOf("b", 1, 2, "over already"), 0, 2), command.CodeOK, 9)
	expect("third silence, with a limit of two", put(silenceOf("c", 1, 2, ""), 0, 2), command.CodeLimit, 0)
	longer.Comment = "changed"
	expect("update at the limit", put(longer, 5, 2), command.CodeOK, 11)
	expect("third silence, without a limit", put(silenceOf("c", 1, 2, ""), 0, 0), command.CodeOK, 12)
	got, ok := r.View().Silence("a")
	longer.Rev = 11
	if !ok || !silencesEqual(*got, longer) {
		t.Errorf("silence = %+v, want %+v", got, longer)
	}
	if v := r.View(); v.SilenceRev() != 12 || v.SilenceCount() != 3 {
		t.Errorf("SilenceCount = %d, SilenceRev = %d; want 3 and 12", v.SilenceCount(), v.SilenceRev())
	}
}

func silencesEqual(a, b model.Silence) bool {
	return string(wire.Encode(&a)) == string(wire.Encode(&b))
}

func TestExpireSilence(t *testing.T) {
	for _, f := range []struct {
		name     string
		at       model.Millis
		from, to model.Millis
		before   string
	}{
		{"active", 150, 100, 150, "active"},
		{"pending", 50, 50, 50, "pending"},
		{"at its start", 100, 100, 100, "active"},
		{"already expired", 201, 100, 200, "expired"},
	} {
		t.Run(f.name, func(t *testing.T) {
			r := newReplica(t)
			r.mustApply(1, command.PutSilence{Silence: silenceOf("a", 100, 200, "")})
			s, _ := r.View().Silence("a")
			if got := s.State(f.at).String(); got != f.before {
				t.Errorf("state before ExpireSilence = %s, want %s", got, f.before)
			}
			first := r.mustApply(f.at, command.ExpireSilence{ID: "a", At: f.at})
			s, _ = r.View().Silence("a")
			if s.StartsAt != f.from || s.EndsAt != f.to {
				t.Errorf("silence lasts from %d to %d, want from %d to %d", s.StartsAt, s.EndsAt, f.from, f.to)
			}
			if got := s.State(f.at).String(); got != "expired" {
				t.Errorf("state after ExpireSilence = %s, want expired", got)
			}
			if again := r.mustApply(f.at, command.ExpireSilence{ID: "a", At: f.at}); again.Rev != first.Rev {
				t.Error("repeating ExpireSilence changed the silence")
			}
			if later := r.mustApply(f.at, command.ExpireSilence{ID: "a", At: f.at + 10}); later.Rev != first.Rev {
				t.Error("a second ExpireSilence with a later time changed the silence")
			}
		})
	}
	r := newReplica(t)
	if got := r.applyCommands(1, command.ExpireSilence{ID: "a", At: 5})[0].Code; got != command.CodeNotFound {
		t.Errorf("ExpireSilence of a missing silence = %v, want CodeNotFound", got)
	}
}
