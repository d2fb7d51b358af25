package doctor_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tocsin/httpapi/doctor"
)

func TestInspectMachine(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "state.db")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	m := doctor.InspectMachine(t.Context(), dir)
	if m.Sync.Writes == 0 || m.Sync.Median <= 0 || m.Sync.Error != "" || len(m.Modes) != 0 || len(m.Disks) != 1 || m.Disks[0].Size == 0 || m.FilesLimit == 0 {
		t.Errorf("got %+v", m)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("left behind: %v (%v)", left, err)
	}
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	if m := doctor.InspectMachine(t.Context(), dir); !slices.Equal(m.Modes, []doctor.FileMode{{Path: file, Mode: "0644", Want: "0600"}}) {
		t.Errorf("got the modes %+v", m.Modes)
	}
	if m := doctor.InspectMachine(t.Context(), filepath.Join(dir, "gone")); m.Sync.Error == "" || len(m.Disks) != 1 || m.Disks[0].Error == "" {
		t.Errorf("missing directory: %+v", m)
	}
}
