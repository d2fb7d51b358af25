package app

import (
	"log/slog"
	"testing"

	"tocsin/fsm/model"
)

func TestLoadGuard(t *testing.T) {
	dir := t.TempDir()
	start := func() *loadGuard { return openLoadGuard(dir, slog.New(slog.DiscardHandler)) }
	web, db := model.ConfigFile{Name: "web", Text: []byte("a")}, model.ConfigFile{Name: "db", Text: []byte("b")}
	deadly := model.ConfigFile{Name: "db", Text: []byte("c")}
	version := func(rev uint64, db model.ConfigFile) *model.ConfigVersion {
		return &model.ConfigVersion{Rev: rev, Teams: []model.ConfigFile{db, web}}
	}
	for crashes := range maxLoadCrashes + 2 {
		g := start()
		// The state on disk may be one version behind the log.
		g.begin(version(1, db))(true)
		leftOut := g.leaveOut(deadly) != ""
		if leftOut != (crashes >= maxLoadCrashes) || g.leaveOut(web) != "" || g.leaveOut(db) != "" {
			t.Fatalf("at start %d the state is %+v", crashes+1, g.state)
		}
		if end := g.begin(version(2, deadly)); leftOut {
			end(true)
		}
	}
	start().begin(version(3, db))(true)
	if why := start().leaveOut(deadly); why != "" {
		t.Errorf("after a rollback the file cannot be tried again: %s", why)
	}
}
