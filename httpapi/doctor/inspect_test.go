package doctor_test

import (
	"errors"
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
		t.Errorf("InspectMachine = %+v, want fsync timings, one disk, a file limit and no unsafe modes", m)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("the directory contains %v (%v), want only state.db", files, err)
	}
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	if m := doctor.InspectMachine(t.Context(), dir); !slices.Equal(m.Modes, []doctor.FileMode{{Path: file, Mode: "0644", Want: "0600"}}) {
		t.Errorf("Modes = %+v, want state.db with 0644 instead of 0600", m.Modes)
	}
	if m := doctor.InspectMachine(t.Context(), filepath.Join(dir, "gone")); m.Sync.Error == "" || len(m.Disks) != 1 || m.Disks[0].Error == "" {
		t.Errorf("missing directory: got %+v, want errors for fsync and the disk", m)
	}
}

func TestInspectMachineInPod(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "state.db")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, file} {
		if err := os.Chmod(path, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	loose := []doctor.FileMode{{Path: dir, Mode: "0777", Want: "0700"}, {Path: file, Mode: "0777", Want: "0600"}}
	for host, want := range map[string][]doctor.FileMode{"": loose, "10.96.0.1": loose[1:]} {
		t.Setenv("KUBERNETES_SERVICE_HOST", host)
		if got := doctor.InspectMachine(t.Context(), dir).Modes; !slices.Equal(got, want) {
			t.Errorf("KUBERNETES_SERVICE_HOST=%q: Modes = %+v, want %+v", host, got, want)
		}
	}
}

func TestInspectMachineInAlertmanagersVolume(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	dir := t.TempDir()
	for _, name := range []string{"silences", "nflog", "silences.outdated"} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, 0o644), os.Chmod(dir, 0o775)); err != nil {
			t.Fatal(err)
		}
	}
	if got := doctor.InspectMachine(t.Context(), dir).Modes; len(got) > 0 {
		t.Errorf("Modes = %+v, want none", got)
	}
}
