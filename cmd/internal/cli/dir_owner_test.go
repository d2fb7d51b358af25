//go:build unix

package cli_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The service's user plants a link to another service's directory. A recovery that root runs must
// not take that service's files.
func TestRecoverRunsAsTheOwner(t *testing.T) {
	const childVariable, serviceUser = "TEST_RECOVER_CHILD", 65534
	if os.Getenv(childVariable) != "" {
		// The switch cannot be undone, so the command gets a process of its own.
		r := run("", "raft", "recover", "--lead", "--storage.path", ".")
		if uid := os.Getuid(); uid != serviceUser {
			t.Errorf("ran as user %d with the result %+v, want user %d", uid, r, serviceUser)
		}
		return
	}
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	data, other := t.TempDir(), t.TempDir()
	private, pending := filepath.Join(other, "raft"), filepath.Join(data, "before-recovery-1.pending")
	if err := errors.Join(
		os.Mkdir(private, 0o700),
		os.Mkdir(pending, 0o755),
		os.Symlink(other, filepath.Join(pending, "incoming")),
		os.Chown(data, serviceUser, serviceUser),
	); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Dir, cmd.Env = data, append(os.Environ(), childVariable+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	if _, err := os.Stat(private); err != nil {
		t.Errorf("the other service lost its directory: %v", err)
	}
}
