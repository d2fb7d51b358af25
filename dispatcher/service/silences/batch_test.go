package silences_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/service/servicetest"
	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

func keyed(key, job string, ttl time.Duration) model.Silence {
	s := newSilence("job", job, ttl)
	s.Annotations = []model.Pair{{Name: model.SilenceKey, Value: key}}
	return s
}

func batchOf(all ...model.Silence) (b silences.Batch) {
	for i, s := range all {
		b.Put = append(b.Put, silences.Entry{Source: fmt.Sprint("file:", i+1), Silence: s})
	}
	return b
}

// wantOutcomes applies b, and compares the action and the key of each outcome.
func (n *node) wantOutcomes(t *testing.T, caller authz.Caller, b silences.Batch, want ...string) {
	t.Helper()
	outcomes, err := n.silences.Apply(t.Context(), caller, b)
	var got []string
	for _, o := range outcomes {
		got = append(got, strings.TrimSpace(string(o.Action)+" "+o.Silence.Key()))
	}
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("Apply() = %q, %v; want %q", got, err, want)
	}
}

// wantLive compares the keys and matchers of the silences that are not over.
func (n *node) wantLive(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for s := range n.silences.Silences() {
		if !s.IsOver(model.MillisOf(time.Now())) {
			got = append(got, s.Key()+"{"+strings.ReplaceAll(s.MatcherText(), `"`, "")+"}")
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Fatalf("the silences are %q, want %q", got, want)
	}
}

func TestKeyNamesOneSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		first := n.mustPut(t, ann, keyed("k", "db", time.Hour))
		if want := "27b09277-76e9-5b87-ab7a-92b6203b73fc"; first.ID != want {
			t.Errorf("ID = %s, want %s, as in every release", first.ID, want)
		}
		time.Sleep(time.Minute)
		if got := n.mustPut(t, ann, keyed("k", "db", 3*time.Hour)); got.StartsAt != first.StartsAt || got.EndsAt <= first.EndsAt {
			t.Errorf("the retry left %+v, want the start of %+v and a later end", got, first)
		}
		edit := newSilence("job", "web", time.Hour) // from a client that drops annotations
		edit.ID = first.ID
		if got := n.mustPut(t, ann, edit); got.StartsAt != edit.StartsAt {
			t.Errorf("with other matchers, the silence starts at %d, want %d", got.StartsAt, edit.StartsAt)
		}
		n.wantLive(t, "k{job=web}")
		end := silences.Batch{ExpireKeys: []string{"k", "unknown"}}
		n.wantOutcomes(t, ann, end, "expired k")
		n.wantOutcomes(t, ann, end)
		n.wantOutcomes(t, ann, batchOf(keyed("k", "mail", time.Hour)), "created k")
		n.wantLive(t, "k{job=mail}")

		adopted := keyed("other", "dns", time.Hour)
		adopted.ID = n.mustPut(t, ann, newSilence("job", "dns", time.Hour)).ID
		n.wantOutcomes(t, ann, batchOf(adopted), "updated other")
		n.wantOutcomes(t, ann, batchOf(adopted), "unchanged other")
		n.wantLive(t, "k{job=mail}", "other{job=dns}")
	})
}

func TestImportPrunes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		kept, lapsed, weekly := keyed("git/a", "a", 3*time.Hour), keyed("git/b", "b", time.Hour), keyed("git/w", "w", time.Hour)
		weekly.Annotations = append(weekly.Annotations, model.Pair{Name: model.SilenceRepeat, Value: "sat 00:00"})
		weekly.EndsAt = kept.EndsAt
		n.wantOutcomes(t, ann, batchOf(kept, lapsed, weekly, keyed("git/c", "c", 3*time.Hour), keyed("deploy", "d", 3*time.Hour), newSilence("job", "e", 3*time.Hour)),
			"created git/a", "created git/b", "created git/w", "created git/c", "created deploy", "created")
		time.Sleep(2 * time.Hour)

		b, index := batchOf(kept, lapsed, weekly), n.Log.Machine.View().Index()
		b.Prune, b.DryRun = "git/", true
		want := []string{"unchanged git/a", "skipped git/b", "unchanged git/w", "expired git/c"}
		n.wantOutcomes(t, ann, b, want...)
		if n.Log.Machine.View().Index() != index {
			t.Error("the dry run has written")
		}
		b.DryRun = false
		n.wantOutcomes(t, ann, b, want...)
		n.wantLive(t, "deploy{job=d}", "git/a{job=a}", "git/w{job=w}", "{job=e}")

		kept.EndsAt = lapsed.EndsAt
		n.wantOutcomes(t, ann, batchOf(kept), "expired git/a")
	})
}

func TestBadBatchAppliesNothing(t *testing.T) {
	n := newLimitedNode(t, 3)
	n.mustPut(t, ann, keyed("git/old", "old", time.Hour))
	endless := keyed("git/b", "b", time.Hour)
	endless.EndsAt = 0
	huge := keyed("git/b", "b", time.Hour)
	huge.Comment = strings.Repeat("x", 1<<20)
	for want, bad := range map[string][]model.Silence{
		"file:2: invalid silence: the key git/a also appears at file:1": {keyed("git/a", "b", time.Hour)},
		"file:2: invalid silence: a key has":                            {keyed("git/b ", "b", time.Hour)},
		"file:2: invalid silence: endsAt is missing":                    {endless},
		"file:2: invalid silence: endsAt must be after":                 {keyed("git/b", "b", -time.Hour)},
		"file:3: invalid silence: matcher set 0":                        {keyed("git/b", "b", time.Hour), keyed("git/c", "", time.Hour)},
		"file:2: invalid silence: it has no key":                        {newSilence("job", "b", time.Hour)},
		"file:2: invalid silence: its key b doesn't begin with git/":    {keyed("b", "b", time.Hour)},
		"file:2: silence exceeded maximum size":                         {huge},
		"too many silences":                                             {keyed("git/b", "b", time.Hour), keyed("git/c", "c", time.Hour)},
	} {
		b := batchOf(append([]model.Silence{keyed("git/a", "a", time.Hour)}, bad...)...)
		b.Prune = "git/"
		for _, b.DryRun = range []bool{true, false} {
			if _, err := n.silences.Apply(t.Context(), ann, b); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("dry run %t: Apply() = %v, want %q", b.DryRun, err, want)
			}
		}
		n.wantLive(t, "git/old{job=old}")
	}
}

func TestKeysOfTeams(t *testing.T) {
	n := newNode(t)
	db, web := servicetest.TeamCaller(t, "db"), servicetest.TeamCaller(t, "web")
	for _, caller := range []authz.Caller{db, web, ann} {
		n.mustPut(t, caller, keyed("deploy", "a", time.Hour))
	}
	n.wantOutcomes(t, db, batchOf(keyed("web/deploy", "b", time.Hour)), "created db/web/deploy")
	n.wantOutcomes(t, db, silences.Batch{ExpireKeys: []string{"web/deploy"}}, "expired db/web/deploy")
	pruning := batchOf(keyed("deploy", "a", time.Hour), keyed("db/depot", "a", time.Hour))
	pruning.Prune, pruning.DryRun = "dep", true
	if _, err := n.silences.Apply(t.Context(), db, pruning); err != nil {
		t.Errorf("keys with and without the team's name: Apply() = %v, want both to have the prefix", err)
	}
	n.wantOutcomes(t, db, silences.Batch{Prune: "dep"}, "expired db/deploy")

	n.mustPut(t, ann, keyed("db/all", "a", time.Hour))
	byID := keyed("mine", "b", time.Hour)
	byID.ID = silence.KeyID("web/deploy")
	for name, b := range map[string]silences.Batch{
		"put": batchOf(keyed("all", "b", time.Hour)), "put by ID": batchOf(byID), "prune": {Prune: "db/"},
		"expire": {ExpireKeys: []string{"all"}}, "expire by ID": {ExpireIDs: []string{byID.ID}},
	} {
		if _, err := n.silences.Apply(t.Context(), db, b); !errors.Is(err, model.ErrPermissionDenied) {
			t.Errorf("%s: Apply() = %v, want it denied", name, err)
		}
	}
	both := authz.Caller{Actor: db.Actor, Scope: slices.Concat(db.Scope, web.Scope)}
	if _, err := n.silences.Apply(t.Context(), both, silences.Batch{ExpireKeys: []string{"deploy"}}); !errors.Is(err, model.ErrPermissionDenied) {
		t.Errorf("with two teams: Apply() = %v, want it denied", err)
	}
	n.wantLive(t, "db/all{job=a}", "deploy{job=a}", "web/deploy{job=a, team=web}")
}

func TestAuditEntryUndoesExpiry(t *testing.T) {
	n := newNode(t)
	first, second := n.mustPut(t, ann, newSilence("job", "db", time.Hour)), n.mustPut(t, ann, newSilence("job", "web", time.Hour))
	check := func(detail string, s model.Silence) {
		t.Helper()
		undo := fmt.Sprintf("tocsin silence update %s --start %s --end %s", s.ID, s.StartsAt.Time().Format(time.RFC3339), s.EndsAt.Time().Format(time.RFC3339))
		if !strings.Contains(detail, undo) || !strings.Contains(detail, s.MatcherText()) {
			t.Errorf("detail = %q, want %q and the matchers", detail, undo)
		}
	}
	if err := n.silences.Expire(t.Context(), ann, first.ID); err != nil {
		t.Fatal(err)
	}
	entries, err := n.Log.Machine.Audit(model.AuditQuery{Limit: 1})
	if err != nil {
		t.Fatal(err)
	}
	check(entries[0].Detail, first)
	n.LoseQuorum()
	if err := n.silences.Expire(t.Context(), ann, second.ID); err != nil {
		t.Fatal(err)
	}
	check(n.Offline[0].Detail, second)
}

func TestRecurringEntryWithoutAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		entry := func(rule ...model.Pair) silences.Batch {
			s := keyed("k", "db", time.Hour)
			s.StartsAt, s.Annotations = model.MillisOf(time.Time{}), append(s.Annotations, rule...)
			return batchOf(s)
		}
		length, repeat := model.Pair{Name: model.SilenceLength, Value: "2h"}, model.Pair{Name: model.SilenceRepeat, Value: "tue 22:00"}
		since := model.Pair{Name: model.SilenceSince, Value: "2000-01-01T00:00:00Z"}
		for _, b := range []silences.Batch{entry(repeat), entry(length, repeat), entry(repeat, since)} {
			if _, err := n.silences.Apply(t.Context(), ann, b); err == nil || !strings.Contains(err.Error(), "file:1: invalid silence: startsAt is missing") {
				t.Errorf("Apply(%v) = %v, want an error about startsAt", b.Put[0].Silence.Annotations, err)
			}
		}
		n.wantOutcomes(t, ann, entry(length, repeat, since), "created k")
		n.wantOutcomes(t, ann, entry(), "updated k")
	})
}

func TestImportKeepsSkipAndExtensionOfWindow(t *testing.T) {
	extend := func(s model.Silence, _ time.Time) (model.Silence, error) {
		s.EndsAt += model.Millis(time.Hour.Milliseconds())
		return s, nil
	}
	repeat := model.Pair{Name: model.SilenceRepeat, Value: "day 00:00"}
	for name, edit := range map[string]func(model.Silence, time.Time) (model.Silence, error){"skip": silence.Skip, "extend": extend} {
		for _, rule := range [][]model.Pair{
			{repeat}, {{Name: model.SilenceLength, Value: "2h"}, repeat, {Name: model.SilenceSince, Value: "2000-01-01T00:00:00Z"}},
		} {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t)
				entry := keyed("k", "db", 2*time.Hour)
				entry.Annotations = append(entry.Annotations, rule...)
				time.Sleep(time.Minute)
				n.wantOutcomes(t, ann, batchOf(entry), "created k")
				stored, _ := n.silences.Silence(silence.KeyID("k"))
				edited, err := edit(*stored, time.Now())
				if err != nil {
					t.Fatal(err)
				}
				n.mustPut(t, ann, edited)
				n.wantOutcomes(t, ann, batchOf(entry), "unchanged k")
				entry.Comment = "reworded"
				n.wantOutcomes(t, ann, batchOf(entry), "updated k")
				if got, _ := n.silences.Silence(stored.ID); got.EndsAt != edited.EndsAt {
					t.Errorf("%s, rule %v: the window ends at %v, want %v", name, rule, got.EndsAt.Time(), edited.EndsAt.Time())
				}
				entry.MatcherSets = newSilence("job", "web", 0).MatcherSets
				n.wantOutcomes(t, ann, batchOf(entry), "updated k")
				if got, _ := n.silences.Silence(stored.ID); got.EndsAt != entry.EndsAt {
					t.Errorf("%s, rule %v: with other matchers, the window ends at %v, want %v", name, rule, got.EndsAt.Time(), entry.EndsAt.Time())
				}
			})
		}
	}
}

func TestImportKeepsExtensionUntilTheFileChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, db := newNode(t), servicetest.TeamCaller(t, "db")
		entry := keyed("k", "db", time.Hour)
		moveEnd := func(by time.Duration) {
			stored, _ := n.silences.Silence(silence.KeyID("db/k"))
			edited := *stored
			edited.Annotations, edited.EndsAt = nil, model.MillisOf(stored.EndsAt.Time().Add(by))
			n.mustPut(t, ann, edited)
		}
		n.wantOutcomes(t, db, batchOf(entry), "created db/k")
		moveEnd(-time.Minute)
		n.wantOutcomes(t, db, batchOf(entry), "updated db/k")
		moveEnd(time.Hour)
		moveEnd(time.Hour)
		n.wantOutcomes(t, db, batchOf(entry), "unchanged db/k")
		time.Sleep(2 * time.Hour)
		n.wantOutcomes(t, db, batchOf(entry), "unchanged db/k")
		entry.EndsAt++
		n.wantOutcomes(t, db, batchOf(entry), "expired db/k")
	})
}

func TestImportKeepsExtensionOfAnExportedExtension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		extend := func() model.Silence {
			stored, _ := n.silences.Silence(silence.KeyID("k"))
			edited := *stored
			edited.EndsAt += model.Millis(time.Hour.Milliseconds())
			n.mustPut(t, ann, edited)
			stored, _ = n.silences.Silence(stored.ID)
			return *stored
		}
		n.wantOutcomes(t, ann, batchOf(keyed("k", "db", time.Hour)), "created k")
		exported := extend()
		n.wantOutcomes(t, ann, batchOf(exported), "updated k")
		extend()
		n.wantOutcomes(t, ann, batchOf(exported), "unchanged k")
		exported.EndsAt--
		n.wantOutcomes(t, ann, batchOf(exported), "updated k")
	})
}

// A pull request and a merge have different tokens, whose names are the default authors.
func TestDefaultAuthorIsNoChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		b := batchOf(keyed("k", "db", time.Hour))
		b.Put[0].Silence.CreatedBy, b.DefaultAuthor = "", "merge"
		n.wantOutcomes(t, ann, b, "created k")
		b.DefaultAuthor = "plan"
		n.wantOutcomes(t, ann, b, "unchanged k")
		if got, _ := n.silences.Silence(silence.KeyID("k")); got.CreatedBy != "merge" {
			t.Errorf("CreatedBy = %q, want merge", got.CreatedBy)
		}
		b.Put[0].Silence.CreatedBy = "plan"
		n.wantOutcomes(t, ann, b, "updated k")
	})
}

// largeImport returns an import of count silences, each with a comment of the given size.
func largeImport(count, commentBytes int) silences.Batch {
	all := make([]model.Silence, count)
	for i := range all {
		all[i] = keyed(fmt.Sprint("git/", i), "db", time.Hour)
		all[i].Comment = strings.Repeat("x", commentBytes)
	}
	b := batchOf(all...)
	b.Prune = "git/"
	return b
}

func TestIncompleteImportSaysToRepeatIt(t *testing.T) {
	behind := model.Errorf(model.ErrUnknownOutcome, "the cluster applied the write")
	for _, c := range []struct {
		count int
		err   error
		want  string
	}{
		{2, behind, ""},
		{2049, behind, "step 1 of 2 failed"},
		{2049, model.Errorf(model.ErrUnavailable, "nothing was written"), ""},
	} {
		n := newNode(t)
		n.Log.Fail(c.err)
		_, err := n.silences.Apply(t.Context(), ann, largeImport(c.count, 1))
		e, _ := model.AsError(err)
		if !errors.Is(err, c.err) || !strings.Contains(e.Message, c.want) || strings.Contains(e.Hint, "repeat the import") != (c.want != "") {
			t.Errorf("%d silences, %v: Apply() = %+v, want %q", c.count, c.err, e, c.want)
		}
	}
}
