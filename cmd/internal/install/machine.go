package install

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// Machine is the target of an installation: this machine, or the root directory of an image. It is
// not safe for concurrent use.
type Machine struct {
	// Root is the image's root directory, or empty for this machine.
	Root string
	// Exec, if not nil, is called instead of running an external command. Tests use it.
	Exec func(ctx context.Context, name string, args ...string) (string, error)

	// changed holds the paths that this run has written or, in a dry run, would write.
	changed map[string]bool
	// afterRollback holds functions to call once all steps have been rolled back.
	afterRollback []func(context.Context) error
}

// errNoAccount means that a user or group does not exist.
var errNoAccount = errors.New("no such user or group")

// Path converts a path on the target machine to one that this process can open, by prefixing it
// with Root.
func (m *Machine) Path(path string) string { return filepath.Join(m.Root, path) }

// canChown reports whether this process may change the owner of files.
func (m *Machine) canChown() bool { return os.Geteuid() == 0 }

func (m *Machine) markChanged(path string) {
	if m.changed == nil {
		m.changed = map[string]bool{}
	}
	m.changed[path] = true
}

// run runs a command and returns its combined output. If the command fails, the error includes the
// output too.
func (m *Machine) run(ctx context.Context, name string, args ...string) (string, error) {
	if m.Exec != nil {
		return m.Exec(ctx, name, args...)
	}
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return string(out), err
}

// hasCommand reports whether name is in PATH.
func (m *Machine) hasCommand(ctx context.Context, name string) bool {
	_, err := m.run(ctx, "sh", "-c", "command -v "+name)
	return err == nil
}

// lookupIDs returns the IDs of a user and a group, where an empty name means root. The error wraps
// errNoAccount if either does not exist.
func (m *Machine) lookupIDs(owner, group string) (uid, gid int, err error) {
	if uid, err = m.lookupID("/etc/passwd", owner); err != nil {
		return 0, 0, err
	}
	gid, err = m.lookupID("/etc/group", group)
	return uid, gid, err
}

// lookupID returns the numeric ID of the named user or group. file is /etc/passwd or /etc/group.
func (m *Machine) lookupID(file, name string) (int, error) {
	if name == "" {
		return 0, nil
	}
	text, err := os.ReadFile(m.Path(file))
	if err != nil {
		return 0, err
	}
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		if f := strings.Split(lines.Text(), ":"); len(f) > 2 && f[0] == name {
			return strconv.Atoi(f[2])
		}
	}
	return 0, fmt.Errorf("%w: %s in %s", errNoAccount, name, file)
}
