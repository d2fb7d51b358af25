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
	m := filled(t)
	apply(t, m, command.SignedBy(model.Actor{Name: "local"}, "n1", model.Token{9}, command.PutRecord{
		Record: model.RecordAPIToken, Name: "ci", Body: []byte("secret"),
	}))
	if err := os.WriteFile(releaseBackup, write(t, m), 0o644); err != nil {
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
	man, err := backup.Check(bytes.NewReader(b), backup.Key{})
	if err != nil {
		t.Fatal(err)
	}
	m, _ := machine(t)
	_, err = backup.Read(bytes.NewReader(b), backup.Key{}, func(_ backup.Manifest, in io.Reader) error { return m.Restore(in) })
	v := m.View()
	if err != nil || fmt.Sprintf("%016x", v.StateHash()) != man.StateHash || v.SilenceCount() != 20 || v.EntryCount() != 1 || v.AuditCount() != 1 {
		t.Errorf("restored at %d with hash %016x, %v; the backup says %+v", v.Index(), v.StateHash(), err, man)
	}
	if r, ok := v.Record(model.RecordAPIToken, "ci"); !ok || string(r.Body) != "secret" {
		t.Errorf("the record is %v", r)
	}
}
