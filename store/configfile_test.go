package store_test

import (
	"path/filepath"
	"testing"
	"time"
)

func TestConfigFileChecksums(t *testing.T) {
	path := filepath.Join(t.TempDir(), "local.db")
	l := openLocal(t, path, time.Unix(1, 0))
	expect := func(rev uint64, current, recorded byte) {
		t.Helper()
		if got, err := l.ConfigFileAt("a.yml", rev, [32]byte{current}); err != nil || got != [32]byte{recorded} {
			t.Errorf("ConfigFileAt(version %d) = %v, %v; want %d", rev, got[0], err, recorded)
		}
	}
	expect(1, 'a', 'a')
	expect(1, 'b', 'a')
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = openLocal(t, path, time.Unix(2, 0))
	expect(1, 'c', 'a')
	expect(2, 'c', 'c')
	if err := l.SetConfigFileAt("a.yml", 2, [32]byte{'d'}); err != nil {
		t.Fatal(err)
	}
	expect(2, 'c', 'd')
}
