//go:build system

package machines_test

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"tocsin/cmd/internal/cli"
	"tocsin/cmd/internal/install"
	"tocsin/cmd/internal/test/testkit"
)

func rpmOf(version string) string {
	arch := runtime.GOARCH
	if name, ok := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[arch]; ok {
		arch = name
	}
	return "tocsin-" + version + "-1." + arch + ".rpm"
}

// TestPackagesMatchInstall compares the paths, modes and owners in both packages with the files of
// `tocsin install` and the licenses.
func TestPackagesMatchInstall(t *testing.T) {
	needMachines(t)
	docs, err := cli.Docs()
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{
		"/usr/share/licenses/tocsin/LICENSE": "-rw-r--r-- root/root",
		"/usr/share/licenses/tocsin/NOTICE":  "-rw-r--r-- root/root",
	}
	for _, f := range install.Files(install.PackageLayout(), nil, docs) {
		want[f.Path] = fmt.Sprint(listedMode(f.Mode), " ", orRoot(f.Owner), "/", orRoot(f.Group))
	}
	for name, command := range map[string][]string{
		debOf(oldVersion): {"dpkg-deb", "-c"},
		rpmOf(oldVersion): {"rpm", "-qlvp"},
	} {
		out, err := exec.Command(testkit.NeedTool(t, command[0]), append(command[1:], filepath.Join(os.Getenv(envPackages), name))...).Output()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got := parseListing(string(out))
		for _, path := range slices.Sorted(maps.Keys(want)) {
			if got[path] != want[path] {
				t.Errorf("%s: %s is %q, want %q", name, path, got[path], want[path])
			}
		}
		for path, mode := range got {
			_, known := want[path]
			if isParentDir := strings.HasPrefix(mode, "drwxr-xr-x root/root"); !known && !isParentDir {
				t.Errorf("%s: %s (%s) is not among the files of tocsin install", name, path, mode)
			}
		}
	}
}

// listedMode formats a mode as ls does, which shows the setgid bit in place of the group's x.
func listedMode(mode fs.FileMode) string {
	text := (mode &^ fs.ModeSetgid).String()
	if mode&fs.ModeSetgid != 0 {
		text = text[:6] + "s" + text[7:]
	}
	return text
}

func orRoot(account string) string {
	if account == "" {
		return "root"
	}
	return account
}

// parseListing returns the mode and owner of each path in the output of dpkg-deb -c or rpm -qlv.
func parseListing(text string) map[string]string {
	out := map[string]string{}
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		mode, owner, path := f[0], f[1], f[len(f)-1]
		if !strings.Contains(owner, "/") { // rpm: links, user, group
			owner = f[2] + "/" + f[3]
		}
		path = strings.TrimSuffix(strings.TrimPrefix(path, "."), "/")
		out[path] = strings.TrimSpace(mode) + " " + owner
	}
	return out
}

// rpmLifecycle installs, upgrades and removes the RPM package on a clean machine.
func (s *fixture) rpmLifecycle() {
	// The other nodes still list this machine as a peer. The new node would move to their cluster at
	// some point, and set aside the files that this test looks for.
	for _, other := range s.machines[:2] {
		other.mustRun("systemctl stop tocsin")
	}
	m := s.machines[2]
	for _, version := range []string{oldVersion, newVersion} {
		m.copyIn(rpmOf(version))
	}
	m.mustRun("rpm -i --nodeps /root/" + rpmOf(oldVersion))
	m.mustRun("rpm -V --nodeps tocsin")
	m.mustRun("tocsin install")
	pid := m.property("MainPID")
	m.mustRun("rpm -U --nodeps /root/" + rpmOf(newVersion))
	if newPID := m.property("MainPID"); newPID == pid || m.property("ActiveState") != "active" {
		s.t.Errorf("the upgrade by rpm did not restart the node: process %s, %s", newPID, m.property("ActiveState"))
	}
	if st, err := m.status(); err != nil || st.Build.Version != newVersion {
		s.t.Errorf("version after rpm -U = %q (%v), want %s", st.Build.Version, err, newVersion)
	}
	m.mustRun("rpm -e --nodeps tocsin")
	m.mustRun("test ! -e /usr/bin/tocsin && test -s /var/lib/tocsin/state.db")
	if out, _ := m.run("systemctl is-active tocsin"); strings.TrimSpace(out) == "active" {
		s.t.Error("the node is still running after rpm -e")
	}
}

// TestReadmeCommands checks that the README shows the commands that these tests run.
func TestReadmeCommands(t *testing.T) {
	text, err := os.ReadFile("../../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{installLine, "systemctl reload tocsin", "tocsin uninstall", "tocsin status"} {
		if !strings.Contains(string(text), "\n    "+line) {
			t.Errorf("the README does not contain %q", line)
		}
	}
}
