package install

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
)

// runOnAccounts runs a program that changes the machine's users or groups.
func (m *Machine) runOnAccounts(ctx context.Context, program string, args ...string) error {
	if m.Root != "" {
		args = append([]string{"--root", m.Root}, args...)
	}
	_, err := m.run(ctx, program, args...)
	return err
}

// groupStep creates a group that owns files of an archive.
type groupStep struct{ name string }

func (s groupStep) String() string { return "create group " + s.name }

// Done implements Step.
func (s groupStep) Done(_ context.Context, m *Machine) (bool, error) {
	_, err := m.lookupID("/etc/group", s.name)
	if errors.Is(err, errNoAccount) {
		return false, nil
	}
	return err == nil, err
}

// Do implements Step.
func (s groupStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	if err := m.runOnAccounts(ctx, "groupadd", "--system", "--", s.name); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error { return m.runOnAccounts(ctx, "groupdel", "--", s.name) }, nil
}

// memberStep adds the service's user to a group through which it reads files of an archive.
type memberStep struct{ user, group string }

// JoinGroupStep returns the step that adds the service's user to a group.
func JoinGroupStep(group string) Step { return memberStep{Account, group} }

func (s memberStep) String() string { return "add user " + s.user + " to group " + s.group }

// Done implements Step.
func (s memberStep) Done(_ context.Context, m *Machine) (bool, error) {
	text, err := os.ReadFile(m.Path("/etc/group"))
	for line := range strings.Lines(string(text)) {
		if fields := strings.Split(strings.TrimSpace(line), ":"); len(fields) == 4 && fields[0] == s.group {
			return slices.Contains(strings.Split(fields[3], ","), s.user), nil
		}
	}
	return false, err
}

// Do implements Step.
func (s memberStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	if err := m.runOnAccounts(ctx, "gpasswd", "--add", s.user, "--", s.group); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		return m.runOnAccounts(ctx, "gpasswd", "--delete", s.user, "--", s.group)
	}, nil
}
