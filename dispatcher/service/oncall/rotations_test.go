package oncall_test

import (
	"errors"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/service/oncall"
	"tocsin/dispatcher/service/servicetest"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// newRotations returns a service with the rotations "ops" and "db/ops". In both, ann is on call for
// the first week of a synctest bubble.
func (n *node) newRotations(t *testing.T) *oncall.Rotations {
	t.Helper()
	c, err := config.Load(&model.ConfigVersion{
		YAML: []byte(`route: {receiver: ops}
receivers:
- {name: ops}
- {name: ann, webhook_configs: [{url: "http://example.com/ann"}]}
- {name: bob, webhook_configs: [{url: "http://example.com/bob"}]}
`),
		Tocsin: []byte("receivers: {ops: {rotation: {members: [ann, bob], start: 2000-01-01 00:00, zone: UTC}}}"),
	}, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	ops := c.Extensions.Receivers["ops"]
	return oncall.NewRotations(oncall.RotationsOptions{
		Policies: func() map[string]config.Policy { return map[string]config.Policy{"ops": ops, "db/ops": ops, "ann": {}} },
		Index:    oncall.NewOverrideIndex(n.Store.AckView, time.Now, slog.New(slog.DiscardHandler)),
		Writer:   n.Store, IsPending: n.Store.IsPending, CatchUp: n.Log.CatchUp, Now: time.Now,
	})
}

func in(d time.Duration) model.Millis { return model.MillisOf(time.Now().Add(d)) }

func mustOverride(t *testing.T, s *oncall.Rotations, caller authz.Caller, name, member string) *model.Override {
	t.Helper()
	o, err := s.AddOverride(t.Context(), caller, model.Override{Rotation: name, Member: member, Until: in(time.Hour)})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestOverrideLifecycle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		s := n.newRotations(t)
		wantOnCall := func(at time.Time, want string) {
			t.Helper()
			r, err := s.Get("ops")
			if got := rotation.At(r.Config, r.Overrides, at); err != nil || got.Member != want {
				t.Errorf("on call at %v: %+v, %v; want %s", at, got, err, want)
			}
		}
		time.Sleep(time.Minute)
		began := time.Now()
		for range 5 { // within one millisecond, the later override still wins
			mustOverride(t, s, ann, "ops", "ann")
		}
		o := mustOverride(t, s, ann, "ops", "bob")
		wantOnCall(began, "bob")
		wantOnCall(began.Add(-time.Second), "ann")

		time.Sleep(time.Minute)
		if _, err := s.EndOverride(t.Context(), ann, o.ID[:8]); err != nil {
			t.Fatal(err)
		}
		wantOnCall(time.Now(), "ann")
		wantOnCall(began, "bob") // the past stays as it was
		for _, id := range []string{o.ID, ""} {
			if _, err := s.EndOverride(t.Context(), ann, id); !errors.Is(err, model.ErrNotFound) {
				t.Errorf("ending %q: %v, want ErrNotFound", id, err)
			}
		}

		for cutoff, want := range []int{6, 5} {
			if _, err := n.Log.ProposeAs(t.Context(), ann.Actor, command.GC{HistoryBefore: in(0) + model.Millis(cutoff)}); err != nil {
				t.Fatal(err)
			}
			if r, _ := s.Get("ops"); len(r.Overrides) != want {
				t.Errorf("%d overrides are left after a collection %d ms past the end of one, want %d", len(r.Overrides), cutoff, want)
			}
		}

		n.LoseQuorum()
		mustOverride(t, s, ann, "ops", "bob")
		if len(n.Offline) != 1 || n.Offline[0].Action != "override.create" {
			t.Errorf("commands without a quorum: %+v, want one override.create", n.Offline)
		}
	})
}

func TestInvalidOverrides(t *testing.T) {
	n := newNode(t)
	s := n.newRotations(t)
	for range 100 {
		mustOverride(t, s, ann, "ops", "bob")
	}
	for want, o := range map[string]model.Override{
		`"opps"; did you mean ops?`: {Rotation: "opps"},
		`no such rotation: "ann"`:   {Rotation: "ann"},
		"did you mean bob?":         {Rotation: "ops", Member: "bop"},
		"would end at":              {Rotation: "ops", Member: "bob", From: in(2 * time.Hour), Until: in(time.Hour)},
		"but it begins at":          {Rotation: "ops", Member: "bob", From: in(-2 * time.Hour), Until: in(-time.Hour)},
		"within a year":             {Rotation: "ops", Member: "bob", Until: in(10000 * time.Hour)},
		"than 1000 characters":      {Rotation: "ops", Member: "bob", Until: in(time.Hour), Comment: strings.Repeat("x", 1000)},
		"already has 100 overrides": {Rotation: "ops", Member: "bob", Until: in(time.Hour)},
	} {
		if _, err := s.AddOverride(t.Context(), ann, o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	if count := n.Log.Machine.View().RecordCount(model.RecordOverride); count != 100 {
		t.Errorf("there are %d overrides, want 100", count)
	}
}

func TestTeamOverridesOnlyItsRotations(t *testing.T) {
	s, db := newNode(t).newRotations(t), servicetest.TeamCaller(t, "db")
	if _, err := s.AddOverride(t.Context(), db, model.Override{Rotation: "ops", Member: "bob", Until: in(time.Hour)}); !errors.Is(err, model.ErrPermissionDenied) {
		t.Errorf("overriding a foreign rotation: %v, want ErrPermissionDenied", err)
	}
	if _, err := s.EndOverride(t.Context(), db, mustOverride(t, s, ann, "ops", "bob").ID); !errors.Is(err, model.ErrPermissionDenied) {
		t.Errorf("ending an override of a foreign rotation: %v, want ErrPermissionDenied", err)
	}
	for _, author := range []authz.Caller{ann, db} {
		if _, err := s.EndOverride(t.Context(), db, mustOverride(t, s, author, "db/ops", "bob").ID); err != nil {
			t.Errorf("ending the override by %s of the team's rotation: %v", author.Actor.Name, err)
		}
	}
}

// fixedRecords is a view whose records never change.
type fixedRecords []model.Record

func (fixedRecords) RecordRev() uint64 { return 1 }

func (r fixedRecords) Records(model.RecordKind) iter.Seq[model.Record] { return slices.Values(r) }

func TestOverrideEndedByClockThatIsAhead(t *testing.T) {
	for name, c := range map[string]struct {
		endedBy     string
		stamp, want model.Millis
	}{
		"ends when the end is committed": {"ann", 2000, 2000},
		"committed after a partition":    {"ann", 9000, 5000},
		"not committed yet":              {"ann", 0, 5000},
		"not ended":                      {"", 2000, 5000},
	} {
		r := (&model.Override{ID: "a", Rotation: "ops", Member: "bob", From: 1000, Until: 5000, EndedBy: c.endedBy}).Record()
		r.Stamp = c.stamp
		index := oncall.NewOverrideIndex(func() ack.RecordView { return fixedRecords{r} }, time.Now, slog.New(slog.DiscardHandler))
		if got := index.Of("ops")[0].Until; got != c.want {
			t.Errorf("%s: the override ends at %d, want %d", name, got, c.want)
		}
	}
}

// changingRecords is a view that has a new revision at every query.
type changingRecords struct {
	fixedRecords
	rev uint64
}

func (r *changingRecords) RecordRev() uint64 {
	r.rev++
	return r.rev
}

func TestOverrideEndedUnderLeaderWhoseClockIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, skew := time.Now(), time.Duration(0)
		at := func(d time.Duration) model.Millis { return model.MillisOf(start.Add(d)) }
		endedAt := func(d time.Duration) fixedRecords {
			r := (&model.Override{ID: "a", Rotation: "ops", Member: "bob", From: at(-time.Hour), Until: at(d), EndedBy: "ann"}).Record()
			r.Stamp = at(d)
			return fixedRecords{r}
		}
		newIndex := func(v ack.RecordView) *oncall.OverrideIndex {
			return oncall.NewOverrideIndex(func() ack.RecordView { return v }, func() time.Time { return time.Now().Add(skew) }, slog.New(slog.DiscardHandler))
		}
		expect := func(name string, index *oncall.OverrideIndex, want time.Duration) {
			t.Helper()
			if o := index.Of("ops")[0]; o.From != at(-time.Hour) || o.Until != at(want) {
				t.Errorf("%s: the override lasts from %d until %d, want from %d until %d", name, o.From, o.Until, at(-time.Hour), at(want))
			}
		}
		expect("a small skew", newIndex(endedAt(time.Second)), time.Second)

		index := newIndex(endedAt(3 * time.Minute))
		skew = 3 * time.Minute
		expect("this clock is ahead, too", index, 3*time.Minute)
		skew = 0
		expect("this clock is corrected", index, 0)

		index = newIndex(endedAt(-time.Minute))
		skew = -3 * time.Minute
		expect("this clock is behind", index, -3*time.Minute)
		skew = 0
		expect("this clock is no longer behind", index, -time.Minute)

		index = newIndex(&changingRecords{fixedRecords: endedAt(3 * time.Minute)})
		for range 4 {
			expect("the end stays where it was seen", index, 0)
			time.Sleep(2 * time.Minute)
		}
	})
}
