package rollout

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"tocsin/dispatcher/config"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func TestSubmit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		submit := func(c Change) (*model.ConfigVersion, bool, error) {
			return Submit(t.Context(), n.manager, model.Actor{Name: "token:ci"}, c)
		}
		second := &model.ConfigVersion{YAML: []byte(secondYAML)}
		if v, changed, err := submit(Change{Files: second, Author: "ada"}); err != nil || !changed || v.Rev != 2 || v.Author != "ada (token:ci)" {
			t.Fatalf("Submit(new file) = %+v, %v, %v; want version 2 by ada (token:ci)", v, changed, err)
		}
		if rev := n.manager.Running().Rev; rev != 2 {
			t.Errorf("Submit returned while version %d was running", rev)
		}
		if v, changed, err := submit(Change{Files: second}); err != nil || changed || v.Rev != 2 {
			t.Errorf("Submit(same file) = %+v, %v, %v; want version 2, unchanged", v, changed, err)
		}
		if _, _, err := submit(Change{FromRev: 1, BaseRev: 1}); !errors.Is(err, model.ErrConflict) {
			t.Errorf("Submit(outdated base) = %v, want ErrConflict", err)
		}
		if _, _, err := submit(Change{FromRev: 9}); !errors.Is(err, model.ErrNotFound) {
			t.Errorf("Submit(unknown version) = %v, want ErrNotFound", err)
		}
		if _, _, err := submit(Change{Files: &model.ConfigVersion{YAML: []byte("route: {}")}}); !errors.As(err, new(*config.InvalidError)) {
			t.Errorf("Submit(invalid file) = %v, want an InvalidError", err)
		}
		if _, _, err := submit(Change{FromRev: 1, BaseRev: 2}); err != nil {
			t.Errorf("Submit(rollback) = %v, want nil", err)
		}
		n.expectActive(3, firstYAML)
	})
}

// A change to one file keeps a concurrent change to another.
func TestSubmitRebasesAfterConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const teams = "teams: {db: {matchers: [team=db]}}\n"
		n := newTestNode(t, firstYAML)
		n.log.BeforeNext(func() { n.applyElsewhere(secondYAML) })
		if _, _, err := Submit(t.Context(), n.manager, model.Actor{}, Change{Files: &model.ConfigVersion{Tocsin: []byte(teams)}}); err != nil {
			t.Fatal(err)
		}
		n.expectActive(3, secondYAML)
		if got := string(n.manager.active().Tocsin); got != teams {
			t.Errorf("tocsin.yml is %q, want %q", got, teams)
		}
	})
}

func TestRollbackKeepsTeamFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		submit := func(c Change) error {
			_, _, err := Submit(t.Context(), n.manager, model.Actor{}, c)
			return err
		}
		mustSubmit := func(c Change) {
			t.Helper()
			if err := submit(c); err != nil {
				t.Fatalf("Submit(%+v) = %v", c, err)
			}
		}
		teamFile := func(title string) *model.ConfigVersion {
			text := "route: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: 'https://example.com/', title: '" + title + "'}]}]\n"
			return &model.ConfigVersion{Teams: []model.ConfigFile{{Name: "db", Text: []byte(text)}}}
		}
		const glob = "templates: ['*.tmpl']\n"
		withTemplate := &model.ConfigVersion{
			YAML: []byte(secondYAML + glob), Templates: []model.ConfigFile{{Name: "a.tmpl", Text: []byte(`{{ define "a" }}a{{ end }}`)}},
		}
		mustSubmit(Change{Files: &model.ConfigVersion{YAML: []byte(firstYAML + glob), Tocsin: []byte("teams: {db: {matchers: [team=db]}}\n")}})
		mustSubmit(Change{Files: withTemplate})
		mustSubmit(Change{Files: teamFile(`{{ template "a" . }}`)})

		for rev, want := range map[uint64]string{1: "no such team", 2: "template"} {
			invalid, ok := errors.AsType[*config.InvalidError](submit(Change{FromRev: rev}))
			if !ok || invalid.Problems[0].File != "teams/db.yml" || !strings.Contains(invalid.Problems[0].Message, want) {
				t.Fatalf("rollback to %d = %v, want a problem of the team's file with %q", rev, invalid, want)
			}
		}
		plain := teamFile("plain")
		mustSubmit(Change{Files: plain})
		mustSubmit(Change{FromRev: 2})
		n.expectActive(6, firstYAML+glob)
		if got := n.manager.active().Teams; len(got) != 1 || !got[0].Equal(plain.Teams[0]) {
			t.Errorf("the teams' files are %q, want %q", got, plain.Teams)
		}
	})
}

func teamChange(team, receiver string, base uint64) Change {
	text := "route: {receiver: " + receiver + "}\nreceivers: [{name: " + receiver + "}]\n"
	return Change{Team: team, BaseRev: base, Files: &model.ConfigVersion{Teams: []model.ConfigFile{{Name: team, Text: []byte(text)}}}}
}

func TestSubmitWithBaseRev(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		teams := Change{BaseRev: 1, Files: &model.ConfigVersion{Tocsin: []byte("teams: {db: {matchers: [team=db]}, web: {matchers: [team=web]}}")}}
		for _, step := range []struct {
			name   string
			change Change
			rev    uint64 // 0 for a conflict
		}{
			{"first attempt", teams, 2},
			{"repeated", teams, 2},
			{"one team", teamChange("db", "a", 2), 3},
			{"another team", teamChange("web", "a", 2), 4},
			{"repeated by a team", teamChange("db", "a", 2), 4},
			{"the team's file has changed", teamChange("db", "b", 2), 0},
			{"unknown version", teamChange("db", "b", 9), 0},
			{"the main file", Change{BaseRev: 3, Files: &model.ConfigVersion{YAML: []byte(secondYAML)}}, 0},
			{"the team's file is unchanged", teamChange("db", "b", 3), 5},
		} {
			v, _, err := Submit(t.Context(), n.manager, model.Actor{}, step.change)
			if model.RevOf(v) != step.rev || errors.Is(err, model.ErrConflict) != (step.rev == 0) {
				t.Fatalf("%s: Submit() = version %d, %v; want version %d", step.name, model.RevOf(v), err, step.rev)
			}
		}
		n.log.BeforeNext(func() {
			next := (&model.ConfigVersion{YAML: []byte(secondYAML)}).Over(n.manager.active())
			n.log.MustApply(command.PutConfig{Token: newToken(), Version: *next})
		})
		if _, _, err := Submit(t.Context(), n.manager, model.Actor{}, teamChange("db", "c", 5)); err != nil {
			t.Errorf("during a change to another file: Submit() = %v, want nil", err)
		}
		n.expectActive(7, secondYAML)
	})
}
