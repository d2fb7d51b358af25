package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/cmd/internal/install"
	"tocsin/httpapi/doctor"
)

func TestDoctorUsesServicePaths(t *testing.T) {
	for _, c := range []struct {
		file string
		args []string
		want bool
	}{
		{install.PackageLayout().UnitPath(), nil, true},
		{install.LocalLayout().UnitPath(), nil, true},
		{install.LocalLayout().UnitPath(), []string{"--storage.path=data"}, false},
		{install.LocalLayout().UnitPath(), []string{"--config.file=a.yml"}, false},
		{"/etc/systemd/system/other.service", nil, false},
	} {
		root, cmd := t.TempDir(), newDoctorCmd(Streams{})
		if err := os.MkdirAll(filepath.Join(root, c.file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := cmd.ParseFlags(c.args); err != nil {
			t.Fatal(err)
		}
		var f doctorFlags
		f.useServicePaths(cmd, root)
		if (f.dataDir == install.DataDir) != c.want || (f.files.Main == install.ConfigFile) != c.want {
			t.Errorf("with %s and %q: paths = %q and %q, want the service's = %v", c.file, c.args, f.dataDir, f.files.Main, c.want)
		}
	}
}

func TestCleanDoctorPrintsNoTable(t *testing.T) {
	var out strings.Builder
	con := &console{stdout: &out}
	if err := con.printChecks([]doctor.Check{{Name: doctor.CheckNode, Result: doctor.OK}}, false); err != nil {
		t.Fatal(err)
	}
	if got, want := out.String(), "1 check passed (show them with --all).\n"; got != want {
		t.Errorf("output = %q, want %q", got, want)
	}
}
