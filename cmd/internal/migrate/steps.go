package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tocsin/cmd/internal/install"
)

// systemctlTimeout exceeds the time that systemd gives either program to stop.
const systemctlTimeout = 2 * time.Minute

// undoFunc reverts a step.
type undoFunc = func(context.Context) error

// step is an install.Step that is made of functions.
type step struct {
	description string
	// isDone is nil for a step that always runs.
	isDone func(context.Context, *install.Machine) (bool, error)
	do     func(context.Context, *install.Machine) (undoFunc, error)
}

func (s step) String() string { return s.description }

// Done implements install.Step.
func (s step) Done(ctx context.Context, m *install.Machine) (bool, error) {
	if s.isDone == nil {
		return false, nil
	}
	return s.isDone(ctx, m)
}

// Do implements install.Step.
func (s step) Do(ctx context.Context, m *install.Machine) (func(context.Context) error, error) {
	return s.do(ctx, m)
}

func systemctl(ctx context.Context, m *install.Machine, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, systemctlTimeout)
	defer cancel()
	return m.Command(ctx, "systemctl", args...)
}

// control applies a verb of systemctl to a service.
func control(ctx context.Context, m *install.Machine, verb, name string) error {
	_, err := systemctl(ctx, m, verb, "--", name)
	return err
}

// startUnit starts or restarts a service, even one that systemd has given up on.
func startUnit(ctx context.Context, m *install.Machine, name string) error {
	_ = control(ctx, m, "reset-failed", name) // it fails for a service that has not run yet
	if err := control(ctx, m, "restart", name); err != nil {
		return fmt.Errorf("%w\nHint: see `journalctl -u %s`", err, name)
	}
	return nil
}

// unitIs returns a step's isDone function that tests a service.
func unitIs(name string, test func(*unit) bool) func(context.Context, *install.Machine) (bool, error) {
	return func(ctx context.Context, m *install.Machine) (bool, error) {
		u, err := readUnit(ctx, m, name)
		return err == nil && test(u), err
	}
}

// stopStep stops a service. Its rollback starts the service, and then calls restore, unless that is nil.
func stopStep(name string, restore func(context.Context, *install.Machine) error) install.Step {
	return step{
		description: "stop " + name,
		isDone:      unitIs(name, (*unit).isStopped),
		do: func(ctx context.Context, m *install.Machine) (undoFunc, error) {
			undo := func(ctx context.Context) error {
				if err := startUnit(ctx, m, name); err != nil || restore == nil {
					return err
				}
				return restore(ctx, m)
			}
			return undo, control(ctx, m, "stop", name)
		},
	}
}

// clearStep stops the service that is about to take over. It may be failing to start again and again, because its
// ports are in use, so a rollback leaves it stopped.
func clearStep(name string) install.Step {
	return step{
		description: "make sure that " + name + " is stopped",
		isDone:      unitIs(name, (*unit).isStopped),
		do: func(ctx context.Context, m *install.Machine) (undoFunc, error) {
			return nil, control(ctx, m, "stop", name)
		},
	}
}

// startStep starts a stopped service.
func startStep(name string) install.Step {
	return step{
		description: "start " + name,
		do: func(ctx context.Context, m *install.Machine) (undoFunc, error) {
			undo := func(ctx context.Context) error { return control(ctx, m, "stop", name) }
			return undo, startUnit(ctx, m, name)
		},
	}
}

// reloadStep makes systemd read the services' definitions again.
func reloadStep() install.Step {
	return step{
		description: "reload systemd",
		do: func(ctx context.Context, m *install.Machine) (undoFunc, error) {
			_, err := systemctl(ctx, m, "daemon-reload")
			return nil, err
		},
	}
}

// bootSteps make one service start at boot instead of another, whose name may be empty.
func bootSteps(enable, disable string) []install.Step {
	change := func(verb, reverse, name string, isDone func(*unit) bool) install.Step {
		return step{
			description: verb + " " + name,
			isDone:      unitIs(name, isDone),
			do: func(ctx context.Context, m *install.Machine) (undoFunc, error) {
				undo := func(ctx context.Context) error { return control(ctx, m, reverse, name) }
				return undo, control(ctx, m, verb, name)
			},
		}
	}
	steps := []install.Step{change("enable", "disable", enable, (*unit).isEnabled)}
	if disable != "" {
		steps = append(steps, change("disable", "enable", disable, func(u *unit) bool { return !u.isEnabled() }))
	}
	return steps
}

// writeStep writes a file whose text is known only once the earlier steps have run.
func writeStep(description string, file install.File, text func(*install.Machine) ([]byte, error)) install.Step {
	return step{
		description: description,
		do: func(ctx context.Context, m *install.Machine) (undo undoFunc, err error) {
			if file.Text, err = text(m); err != nil {
				return nil, err
			}
			write := install.FileStep(file)
			if isDone, err := write.Done(ctx, m); isDone || err != nil { // it refuses a link
				return nil, err
			}
			return write.Do(ctx, m)
		},
	}
}

// errNotYet makes poll try again.
var errNotYet = errors.New("timed out")

// poll calls try until its result does not wrap errNotYet, or the timeout has passed.
func poll(ctx context.Context, timeout, interval time.Duration, try func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := try(limited)
		if !errors.Is(err, errNotYet) {
			return err
		}
		select {
		case <-time.After(interval):
		case <-limited.Done():
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return err
		}
	}
}
