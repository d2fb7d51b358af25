package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
)

// unitIs returns a function for Action.IsDone that tests a service.
func unitIs(name string, test func(*Unit) bool) func(context.Context, *Machine) (bool, error) {
	return func(ctx context.Context, m *Machine) (bool, error) {
		u, err := m.ReadUnit(ctx, name)
		return err == nil && test(u), err
	}
}

// EnableStep makes a service start at boot.
func EnableStep(name string) Step {
	return Action{
		Description: "enable " + name,
		IsDone:      unitIs(name, (*Unit).IsEnabled),
		Apply: func(ctx context.Context, m *Machine) (UndoFunc, error) {
			return func(ctx context.Context) error { return disable(ctx, m, name) }, m.Systemctl(ctx, "enable", name)
		},
	}
}

// DisableStep is the reverse of EnableStep.
func DisableStep(name string) Step {
	return Action{
		Description: "disable " + name,
		IsDone:      unitIs(name, func(u *Unit) bool { return !u.IsEnabled() }),
		Apply: func(ctx context.Context, m *Machine) (UndoFunc, error) {
			return func(ctx context.Context) error { return m.Systemctl(ctx, "enable", name) }, disable(ctx, m, name)
		},
	}
}

// disable keeps a unit file that is a link, such as into /opt. systemctl removes that too, and the service with it.
func disable(ctx context.Context, m *Machine, name string) error {
	link := m.Path(path.Join(UnitDir, name))
	target, _ := os.Readlink(link) // empty unless it is a link
	err := m.Systemctl(ctx, "disable", name)
	if _, statErr := os.Lstat(link); target == "" || statErr == nil {
		return err
	}
	return errors.Join(err, os.Symlink(target, link), m.ReloadUnits(ctx))
}

// StartStep starts a stopped service.
func StartStep(name string) Step {
	return Action{
		Description: "start " + name,
		Apply: func(ctx context.Context, m *Machine) (UndoFunc, error) {
			return func(ctx context.Context) error { return m.Systemctl(ctx, "stop", name) }, start(ctx, m, name)
		},
	}
}

func start(ctx context.Context, m *Machine, name string) error {
	if err := m.restart(ctx, name, systemctlTimeout); err != nil {
		return fmt.Errorf("%w\nHint: see `journalctl -u %s`", err, name)
	}
	return nil
}

// StopStep stops a service. Its rollback starts the service, and then calls restore, unless that is nil.
func StopStep(name string, restore func(context.Context, *Machine) error) Step {
	return Action{
		Description: "stop " + name,
		IsDone:      unitIs(name, (*Unit).IsStopped),
		Apply: func(ctx context.Context, m *Machine) (UndoFunc, error) {
			undo := func(ctx context.Context) error {
				if err := start(ctx, m, name); err != nil || restore == nil {
					return err
				}
				return restore(ctx, m)
			}
			return undo, m.Systemctl(ctx, "stop", name)
		},
	}
}

// ClearStep stops a service that is about to take over. It may be failing to start again and again, because its
// ports are in use, so a rollback leaves it stopped.
func ClearStep(name string) Step {
	return Action{
		Description: "make sure that " + name + " is stopped",
		IsDone:      unitIs(name, (*Unit).IsStopped),
		Apply:       func(ctx context.Context, m *Machine) (UndoFunc, error) { return nil, m.Systemctl(ctx, "stop", name) },
	}
}

// ReloadStep makes systemd read the services' definitions again.
func ReloadStep() Step {
	return Action{
		Description: "reload systemd",
		Apply:       func(ctx context.Context, m *Machine) (UndoFunc, error) { return nil, m.ReloadUnits(ctx) },
	}
}

// unloadStep reloads systemd after the node's unit file has been removed.
func unloadStep() Step {
	return Action{
		Description: "unload " + UnitName + " from systemd",
		IsDone:      unitIs(UnitName, func(u *Unit) bool { return u.Get("LoadState") == "not-found" }),
		Apply: func(ctx context.Context, m *Machine) (UndoFunc, error) {
			m.afterRollback = append(m.afterRollback, m.ReloadUnits)
			return nil, m.ReloadUnits(ctx)
		},
	}
}
