package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
)

// accountStep creates the user and group that the service runs as.
type accountStep struct {
	// sysusersPath is the path of the sysusers.d file.
	sysusersPath string
}

func (s accountStep) String() string { return "create user and group " + Account }

// Done implements Step.
func (s accountStep) Done(ctx context.Context, m *Machine) (bool, error) {
	_, _, err := m.lookupIDs(Account, Account)
	if errors.Is(err, errNoAccount) {
		return false, nil
	}
	return err == nil, err
}

// Do implements Step. If systemd-sysusers is not installed, it uses groupadd and useradd.
func (s accountStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	if m.hasCommand(ctx, "systemd-sysusers") {
		args := []string{path.Base(s.sysusersPath)} // systemd-sysusers searches its own directories
		if m.Root != "" {
			args = append(args, "--root="+m.Root)
		}
		_, err := m.run(ctx, "systemd-sysusers", args...)
		return s.undo(m), err
	}
	var root []string
	if m.Root != "" {
		root = []string{"--root", m.Root}
	}
	if _, err := m.lookupID("/etc/group", Account); errors.Is(err, errNoAccount) {
		if _, err := m.run(ctx, "groupadd", append(root, "--system", Account)...); err != nil {
			return nil, err
		}
	}
	_, err := m.run(ctx, "useradd", append(root, "--system", "--gid", Account, "--home-dir", DataDir, "--no-create-home",
		"--shell", "/usr/sbin/nologin", "--comment", "Tocsin", Account)...)
	return s.undo(m), err
}

func (s accountStep) undo(m *Machine) func(context.Context) error {
	return func(ctx context.Context) error {
		if _, err := os.Stat(m.Path(DataDir)); err == nil {
			return fmt.Errorf("the account owns %s, and %w", DataDir, errKept)
		}
		return removeAccount(ctx, m)
	}
}

// removeAccount removes the user and then the group. It skips either if it does not exist, because
// userdel may remove the group too.
func removeAccount(ctx context.Context, m *Machine) error {
	var root []string
	if m.Root != "" {
		root = []string{"--root", m.Root}
	}
	for _, c := range []struct{ file, program string }{{"/etc/passwd", "userdel"}, {"/etc/group", "groupdel"}} {
		if _, err := m.lookupID(c.file, Account); errors.Is(err, errNoAccount) {
			continue
		}
		if _, err := m.run(ctx, c.program, append(root, Account)...); err != nil {
			return err
		}
	}
	return nil
}

// removeAccountStep removes the user and group.
type removeAccountStep struct{}

func (removeAccountStep) String() string { return "remove user and group " + Account }

// Done implements Step.
func (removeAccountStep) Done(_ context.Context, m *Machine) (bool, error) {
	for _, file := range []string{"/etc/passwd", "/etc/group"} {
		if _, err := m.lookupID(file, Account); err == nil {
			return false, nil
		} else if !errors.Is(err, errNoAccount) {
			return false, err
		}
	}
	return true, nil
}

// Do implements Step.
func (removeAccountStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	return nil, removeAccount(ctx, m)
}
