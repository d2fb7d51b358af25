package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// enableStep enables the service at boot.
type enableStep struct{}

func (enableStep) String() string { return "enable " + unitName }

// Done implements Step.
func (enableStep) Done(ctx context.Context, m *Machine) (bool, error) {
	out, err := m.run(ctx, "systemctl", "is-enabled", unitName)
	return err == nil && strings.TrimSpace(out) == "enabled", nil // systemctl exits non-zero for "disabled"
}

// Do implements Step.
func (enableStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, err := m.run(ctx, "systemctl", "enable", unitName)
	return func(ctx context.Context) error {
		_, err := m.run(ctx, "systemctl", "disable", unitName)
		return err
	}, err
}

// startStep starts the service, or restarts it if its files have changed.
type startStep struct {
	// files lists the files that the service reads at startup. If one changes, the service must be
	// restarted.
	files []string
}

func (s startStep) String() string { return "start or restart " + unitName }

// Done implements Step.
func (s startStep) Done(ctx context.Context, m *Machine) (bool, error) {
	for _, f := range s.files {
		if m.changed[f] {
			return false, nil
		}
	}
	startedAt, ok := serviceStartTime(ctx, m)
	if !ok {
		return false, nil
	}
	for _, f := range s.files {
		if info, err := os.Stat(m.hostPath(f)); err == nil && info.ModTime().After(startedAt) {
			return false, nil
		}
	}
	return true, nil
}

// ServiceStatus returns the status text that the service reports to systemd, or "" if it is not
// running.
func ServiceStatus(ctx context.Context, m *Machine) string {
	out, err := m.run(ctx, "systemctl", "show", "-p", "StatusText", unitName)
	if err != nil {
		return ""
	}
	_, text, _ := strings.Cut(strings.TrimSpace(out), "=")
	return text
}

// IsServiceRunning reports whether the service has started, and has not stopped since.
func IsServiceRunning(ctx context.Context, m *Machine) bool {
	_, ok := serviceStartTime(ctx, m)
	return ok
}

// serviceStartTime returns when the service's process started, or false if it is not running.
func serviceStartTime(ctx context.Context, m *Machine) (time.Time, bool) {
	out, err := m.run(ctx, "systemctl", "show", "-p", "ActiveState,ExecMainStartTimestampMonotonic", unitName)
	if err != nil || !strings.Contains(out, "ActiveState=active") {
		return time.Time{}, false
	}
	_, value, _ := strings.Cut(out, "ExecMainStartTimestampMonotonic=")
	value, _, _ = strings.Cut(value, "\n")
	us, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	now, ok := monotonicTime()
	if err != nil || !ok {
		return time.Time{}, false
	}
	return time.Now().Add(time.Duration(us)*time.Microsecond - now), true
}

// Do implements Step. It blocks until the node is ready, because systemctl does.
func (s startStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, wasRunning := serviceStartTime(ctx, m)
	m.afterRollback = append(m.afterRollback, func(ctx context.Context) error { return restoreService(ctx, m, wasRunning) })
	if _, err := m.run(ctx, "systemctl", "daemon-reload"); err != nil {
		return nil, err
	}
	if _, err := m.run(ctx, "systemctl", "restart", unitName); err != nil {
		return nil, errors.Join(err, s.journalTail(ctx, m))
	}
	return func(context.Context) error { return nil }, nil // restoreService does the rollback
}

// journalTail returns the service's last log lines as an error, or nil if there are none.
func (s startStep) journalTail(ctx context.Context, m *Machine) error {
	out, err := m.run(ctx, "journalctl", "--no-pager", "-q", "-n", "10", "-o", "cat", "-u", unitName)
	if err != nil || strings.TrimSpace(out) == "" {
		return nil
	}
	return fmt.Errorf("last log lines (journalctl -u tocsin):\n%s", strings.TrimRight(out, "\n"))
}

// restoreService restarts the service if it was running before the installation, and stops it
// otherwise. It must be called after the old files have been restored.
func restoreService(ctx context.Context, m *Machine, wasRunning bool) error {
	if !wasRunning {
		// Stopping the unit cancels a pending restart. Ignore errors, because the unit may no
		// longer exist.
		_, _ = m.run(ctx, "systemctl", "stop", unitName)
		_, _ = m.run(ctx, "systemctl", "reset-failed", unitName)
	}
	_, err := m.run(ctx, "systemctl", "daemon-reload")
	if wasRunning {
		_, rerr := m.run(ctx, "systemctl", "restart", unitName)
		err = errors.Join(err, rerr)
	}
	return err
}

// stopStep stops and disables the service.
type stopStep struct{}

func (stopStep) String() string { return "stop and disable " + unitName }

// Done implements Step.
func (stopStep) Done(ctx context.Context, m *Machine) (bool, error) {
	active, _ := m.run(ctx, "systemctl", "is-active", unitName) // systemctl exits non-zero for "inactive"
	enabled, _ := m.run(ctx, "systemctl", "is-enabled", unitName)
	return strings.TrimSpace(active) != "active" && strings.TrimSpace(enabled) != "enabled", nil
}

// Do implements Step.
func (stopStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, err := m.run(ctx, "systemctl", "disable", "--now", unitName)
	return func(ctx context.Context) error {
		_, err := m.run(ctx, "systemctl", "enable", "--now", unitName)
		return err
	}, err
}

// unloadStep reloads systemd after the unit file has been removed.
type unloadStep struct{}

func (unloadStep) String() string { return "unload " + unitName + " from systemd" }

// Done implements Step.
func (unloadStep) Done(ctx context.Context, m *Machine) (bool, error) {
	out, err := m.run(ctx, "systemctl", "show", "-p", "LoadState", unitName)
	return strings.Contains(out, "=not-found"), err
}

// Do implements Step.
func (unloadStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	reload := func(ctx context.Context) error {
		_, err := m.run(ctx, "systemctl", "daemon-reload")
		return err
	}
	m.afterRollback = append(m.afterRollback, reload)
	return nil, reload(ctx)
}
