package snapshot

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"filippo.io/age"

	"tocsin/fsm/backup"
	"tocsin/fsm/model"
)

func TestScheduledBackupIsEncrypted(t *testing.T) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	saved, err := newTestNode(t, "c1").service.saveAndPrune(model.BackupSchedule{Recipients: []string{id.Recipient().String()}})
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(saved.Path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Check(bytes.NewReader(file), backup.Key{}); !errors.Is(err, backup.ErrEncrypted) {
		t.Errorf("without a key: Check() = %v, want ErrEncrypted", err)
	}
	if _, err := backup.Check(bytes.NewReader(file), backup.Key{Identities: id.String()}); err != nil {
		t.Errorf("with the recipient's key: Check() = %v, want nil", err)
	}
}

func TestScheduledBackupKeepsNewestFiles(t *testing.T) {
	dir := t.TempDir()
	oldest := filepath.Join(dir, "tocsin-node_1-20200101T000000Z.snapshot")
	previous := filepath.Join(dir, "tocsin-node_1-20200102T000000Z.snapshot")
	ofOtherNode := filepath.Join(dir, "tocsin-node_2-20200101T000000Z.snapshot")
	for _, path := range []string{oldest, previous, ofOtherNode} {
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	saved, err := newTestNode(t, "c1").service.saveAndPrune(model.BackupSchedule{Dir: dir, Keep: 2})
	if err != nil {
		t.Fatal(err)
	}
	got, err := filepath.Glob(filepath.Join(dir, "*"))
	if want := []string{previous, saved.Path, ofOtherNode}; err != nil || !slices.Equal(got, want) {
		t.Errorf("files = %v, %v; want %v", got, err, want)
	}
}
