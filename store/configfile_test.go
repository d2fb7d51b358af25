package store_test

import (
	"path/filepath"
	"testing"
	"time"
)

func TestConfigFileChecksums(t *testing.T) {
	path := filepath.Join(t.TempDir(), "local.db")
	l := openLocal(t, path, time.Unix(1, 0))
	want := func(rev uint64, now, then byte) {
		t.Helper()
		if got, err := l.ConfigFileAt("a.yml", rev, [32]byte{now}); err != nil || got != [32]byte{then} {
			t.Errorf("at version %d: %v, %v, want %d", rev, got[0], err, then)
		}
	}
	want(1, 'a', 'a')
	want(1, 'b', 'a')
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = openLocal(t, path, time.Unix(2, 0))
	want(1, 'c', 'a')
	want(2, 'c', 'c')
	if err := l.SetConfigFileAt("a.yml", 2, [32]byte{'d'}); err != nil {
		t.Fatal(err)
	}
	want(2, 'c', 'd')
}
