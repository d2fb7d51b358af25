package install

import "context"

// This file lets other packages add their own steps to a plan.

// Names of the service and its account.
const (
	Unit    = unitName
	Account = accountName
)

// FileStep returns the step that creates or updates a file or directory.
func FileStep(f File) Step { return fileStep{f} }

// JoinGroupStep returns the step that adds the service's user to a group.
func JoinGroupStep(group string) Step { return memberStep{accountName, group} }

// Command runs a command on the machine, and returns its combined output. If the command fails, the
// error includes the output too.
func (m *Machine) Command(ctx context.Context, name string, args ...string) (string, error) {
	return m.run(ctx, name, args...)
}

// Path converts a path on the machine to one that this process can open.
func (m *Machine) Path(path string) string { return m.hostPath(path) }
