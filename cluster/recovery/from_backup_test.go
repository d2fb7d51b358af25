package recovery_test

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"tocsin/cluster/recovery"
	"tocsin/fsm"
	"tocsin/fsm/model"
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
	if _, err := d.Bootstrap(bytes.NewReader(state), permit); !errors.Is(err, recovery.ErrDirInUse) {
		t.Errorf("in a node's directory: Bootstrap() = %v, want ErrDirInUse", err)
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
