package recovery_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"tocsin/cluster/datadir"
	"tocsin/cluster/recovery"
	"tocsin/fsm"
	"tocsin/fsm/model"
	"tocsin/store"
)

func stateOf(t *testing.T, dir string) []byte {
	t.Helper()
	var b bytes.Buffer
	withMachine(t, dir, func(m *fsm.Machine) {
		snapshot, err := m.Snapshot()
		must(t, err)
		defer snapshot.Release()
		_, err = snapshot.WriteTo(&b)
		must(t, err)
	})
	return b.Bytes()
}

func TestBootstrap(t *testing.T) {
	d := newMemberDir(t)
	state := stateOf(t, d.Path)
	permit := func(v *fsm.View, members []recovery.Member) error {
		if v.Cluster() != "old" || len(members) != 2 {
			t.Errorf("permit got cluster %s with the members %v, want those of the backup", v.Cluster(), members)
		}
		return nil
	}
	d.Path = t.TempDir()
	for name, c := range map[string]struct {
		state  []byte
		permit func(*fsm.View, []recovery.Member) error
	}{
		"not permitted": {state, func(*fsm.View, []recovery.Member) error { return os.ErrPermission }},
		"truncated":     {state[:len(state)/2], permit},
		"no cluster":    {stateOf(t, t.TempDir()), permit},
	} {
		_, err := d.Bootstrap(bytes.NewReader(c.state), c.permit)
		if entries, _ := os.ReadDir(d.Path); err == nil || len(entries) > 0 {
			t.Errorf("%s: Bootstrap() = %v, and the directory contains %v; want an error and no files", name, err, entries)
		}
	}

	result, err := d.Bootstrap(bytes.NewReader(state), permit)
	must(t, err)
	if forks := expectNewCluster(t, d, result); len(forks) != 1 || forks[0].Reason != model.ForkBackup || result.KeptIn != "" {
		t.Errorf("got the forks %+v and KeptIn %q, want one from a backup, and nothing kept", forks, result.KeptIn)
	}
}

func TestBootstrapSetsOldDataAside(t *testing.T) {
	d := newMemberDir(t)
	state := stateOf(t, d.Path)
	before, err := d.Inspect()
	must(t, err)
	permit := func(*fsm.View, []recovery.Member) error { return nil }
	withMachine(t, d.Path, func(*fsm.Machine) {
		if _, err := d.Bootstrap(bytes.NewReader(state), permit); !errors.Is(err, store.ErrLocked) {
			t.Errorf("running node: Bootstrap() = %v, want ErrLocked", err)
		}
	})
	if _, err := d.Bootstrap(bytes.NewReader(state[:len(state)/2]), permit); err == nil {
		t.Error("a truncated backup was accepted")
	}
	if after, err := d.Inspect(); err != nil || !reflect.DeepEqual(after, before) {
		t.Errorf("after two failures, Inspect() = %+v, %v; want %+v", after, err, before)
	}

	result, err := d.Bootstrap(bytes.NewReader(state), permit)
	must(t, err)
	expectNewCluster(t, d, result)
	if kept, err := (recovery.DataDir{Path: result.KeptIn}).Inspect(); err != nil || !reflect.DeepEqual(kept, before) {
		t.Errorf("the kept directory holds %+v (%v), want %+v", kept, err, before)
	}
	if _, err := os.Stat(filepath.Join(d.Path, datadir.LocalFile)); err == nil {
		t.Errorf("the restored node has the old node's %s", datadir.LocalFile)
	}
}
