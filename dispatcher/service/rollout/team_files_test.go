package rollout

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func TestReloadNamesASkippedTeamFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		files := &model.ConfigVersion{
			Tocsin: []byte("teams: {db: {matchers: [team=db]}}\n"),
			Teams:  []model.ConfigFile{{Name: "db", Text: []byte(secondYAML)}},
		}
		path := filepath.Join(filepath.Dir(n.file), config.TeamFile("db"))
		_, _, err := Submit(t.Context(), n.manager, model.Actor{}, Change{Files: files})
		if err := errors.Join(err, os.Mkdir(filepath.Dir(path), 0o700)); err != nil {
			t.Fatal(err)
		}
		for text, isNamed := range map[string]bool{secondYAML: false, "# a comment\n" + secondYAML: false, thirdYAML: true, "": true} {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			messages, err := n.manager.Reload(t.Context(), model.Actor{})
			if err != nil || strings.Contains(strings.Join(messages, "\n"), "`tocsin config apply --team db "+path+"`") != isNamed {
				t.Errorf("with %q in the team's file, Reload returned %q, %v; want the file named: %v", text, messages, err, isNamed)
			}
		}
		n.expectActive(2, firstYAML)
	})
}
