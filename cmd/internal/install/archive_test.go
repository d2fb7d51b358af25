package install_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"tocsin/cmd/internal/install"
	"tocsin/fsm/model"
)

// Each file that the archive lacks is named, even if the installation creates a default for it.
func TestLostFiles(t *testing.T) {
	archive := map[string]string{
		install.ConfigFile: "route: {receiver: a}",
		install.EnvFile:    "TOCSIN_OPTIONS=--web.external-url=https://alerts.example.com\n",
		"/etc/systemd/system/tocsin.service.d/proxy.conf": "[Service]",
	}
	paths := slices.Sorted(maps.Keys(archive))
	for _, leftOut := range append(paths, "") {
		fake := newFakeMachine(t)
		fake.write(install.ConfigDir+"/"+install.ArchiveList, strings.Join(paths, "\r\n")+"\n")
		for path, text := range archive {
			if path != leftOut {
				fake.write(path, text)
			}
		}
		if err := install.Run(t.Context(), &fake.machine, plan(t, fake, threeNodes, nil).Steps, new(outcomes).report); err != nil {
			t.Fatal(err)
		}
		if got := fake.machine.LostFiles(install.ConfigDir, nil); strings.Join(got, " ") != leftOut {
			t.Errorf("without %q: LostFiles() = %q", leftOut, got)
		}
	}
}

// A node may really have run with the defaults, and get its peers later.
func TestDefaultsAreNotLost(t *testing.T) {
	fake := newFakeMachine(t)
	for _, o := range []install.Options{{}, threeNodes} {
		if err := install.Run(t.Context(), &fake.machine, plan(t, fake, o, nil).Steps, new(outcomes).report); err != nil {
			t.Fatal(err)
		}
		fake.write(install.DataDir+"/state.db", "")
		fake.write(install.ConfigDir+"/"+install.ArchiveList, install.ConfigFile+"\n"+install.EnvFile+"\n")
		if got := fake.machine.LostFiles(install.ConfigDir, &model.ConfigVersion{YAML: []byte(fake.read(install.ConfigFile))}); len(got) > 0 {
			t.Errorf("with the peers %q: LostFiles() = %q, want none", o.Peers, got)
		}
	}
}
