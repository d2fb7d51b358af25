package datadir_test

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"tocsin/cluster/datadir"
)

// After a rollback, the file may have fields that this release does not know.
func TestIdentityOfNewerRelease(t *testing.T) {
	const fields = `{"id":"n1","member":true,"added_later":7`
	dir := t.TempDir()
	text := fmt.Appendf(nil, `%s,"sum":"%08x"}`, fields, crc32.ChecksumIEEE([]byte(fields+"}")))
	if err := os.WriteFile(filepath.Join(dir, datadir.IdentityFile), text, 0o600); err != nil {
		t.Fatal(err)
	}
	want := datadir.Identity{ID: "n1", Member: true}
	if got, err := datadir.LoadIdentity(dir); err != nil || got != want {
		t.Errorf("LoadIdentity = %+v, %v; want %+v", got, err, want)
	}
}
