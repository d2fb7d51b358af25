package store_test

import (
	"path/filepath"
	"testing"
	"time"

	"tocsin/fsm/model"
)

func TestConfigFileMarks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "local.db")
	l := openLocal(t, path, time.Unix(1, 0))
	want := model.ConfigFileMark{Upstream: model.ConfigFileID{Rev: 2, Sum: [32]byte{'a'}}, Local: [32]byte{'b'}, Matched: true}
	for _, mark := range []model.ConfigFileMark{{Local: [32]byte{'c'}}, want} {
		if err := l.SetConfigFileMark("a.yml", mark); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = openLocal(t, path, time.Unix(2, 0))
	for name, want := range map[string]model.ConfigFileMark{"a.yml": want, "b.yml": {}} {
		if got, err := l.ConfigFileMark(name); err != nil || got != want {
			t.Errorf("ConfigFileMark(%q) = %+v, %v; want %+v", name, got, err, want)
		}
	}
}
