package backup_test

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"testing"

	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// releaseBackup is a backup from release 1, with the hash of its state. It is written once, with
// -update, and never changed.
const releaseBackup = "../../testdata/backups/v1.snapshot"

func writeRelease(t *testing.T) {
	t.Helper()
	m := populatedMachine(t)
	apply(t, m, command.SignedBy(model.Actor{Name: "local"}, "n1", model.Token{9}, command.PutRecord{
		Record: model.RecordAPIToken, Name: "ci", Body: []byte("secret"),
	}))
	if err := os.WriteFile(releaseBackup, backupBytes(t, m), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Every later release restores an earlier release's backup to the same state.
func TestBackupOfARelease(t *testing.T) {
	if *update {
		writeRelease(t)
	}
	b, err := os.ReadFile(releaseBackup)
	if err != nil {
		t.Fatal(err)
	}
	manifest, err := backup.Check(bytes.NewReader(b), backup.Key{})
	if err != nil {
		t.Fatal(err)
	}
	m, _ := newMachine(t)
	_, err = backup.Read(bytes.NewReader(b), backup.Key{}, func(_ backup.Manifest, in io.Reader) error { return m.Restore(in) })
	v := m.View()
	if err != nil || fmt.Sprintf("%016x", v.StateHash()) != manifest.StateHash || v.SilenceCount() != 20 || v.EntryCount() != 1 || v.AuditCount() != 1 {
		t.Errorf("restored to index %d with hash %016x (error: %v), want the state of manifest %+v", v.Index(), v.StateHash(), err, manifest)
	}
	if r, ok := v.Record(model.RecordAPIToken, "ci"); !ok || string(r.Body) != "secret" {
		t.Errorf("restored API token = %v, want the body \"secret\"", r)
	}
}
