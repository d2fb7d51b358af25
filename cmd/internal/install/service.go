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

// readyTimeout exceeds the time that the unit gives a node to stop, and to load a large state.
const readyTimeout = 12 * time.Minute

// restartStep starts the service, or restarts it if its files have changed.
type restartStep struct {
	// files lists the files that the service reads at startup. If one changes, the service must be
	// restarted.
	files []string
}

func (s restartStep) String() string { return "start or restart " + UnitName }

// Done implements Step.
func (s restartStep) Done(ctx context.Context, m *Machine) (bool, error) {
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
		if info, err := os.Stat(m.Path(f)); err == nil && info.ModTime().After(startedAt) {
			return false, nil
		}
	}
	return true, nil
}

// ServiceStatus returns the status text that the service reports to systemd, or "" if it is not
// running.
func ServiceStatus(ctx context.Context, m *Machine) string {
	u, _ := m.ReadUnit(ctx, UnitName) // an error leaves no status
	return u.Get("StatusText")
}

// IsServiceRunning reports whether the service has started, and has not stopped since.
func IsServiceRunning(ctx context.Context, m *Machine) bool {
	_, ok := serviceStartTime(ctx, m)
	return ok
}

// serviceStartTime returns when the service's process started, or false if it is not running.
func serviceStartTime(ctx context.Context, m *Machine) (time.Time, bool) {
	u, err := m.ReadUnit(ctx, UnitName)
	if err != nil || !u.IsRunning() {
		return time.Time{}, false
	}
	us, err := strconv.ParseInt(u.Get("ExecMainStartTimestampMonotonic"), 10, 64)
	now, ok := monotonicTime()
	if err != nil || !ok {
		return time.Time{}, false
	}
	return time.Now().Add(time.Duration(us)*time.Microsecond - now), true
}

// Do implements Step. It blocks until the node is ready, because systemctl does.
func (s restartStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, wasRunning := serviceStartTime(ctx, m)
	m.afterRollback = append(m.afterRollback, func(ctx context.Context) error { return restoreService(ctx, m, wasRunning) })
	if err := m.ReloadUnits(ctx); err != nil {
		return nil, err
	}
	undo := func(ctx context.Context) error {
		if wasRunning {
			return nil // restoreService restarts it
		}
		// This also cancels a pending restart, which would create the data directory again.
		return m.Systemctl(ctx, "stop", UnitName)
	}
	if err := m.restart(ctx, UnitName, readyTimeout); err != nil {
		return undo, errors.Join(err, s.journalTail(ctx, m))
	}
	return undo, nil
}

// journalTail returns the service's last log lines as an error, or nil if there are none.
func (s restartStep) journalTail(ctx context.Context, m *Machine) error {
	out, err := m.run(ctx, "journalctl", "--no-pager", "-q", "-n", "10", "-o", "cat", "-u", UnitName)
	if err != nil || strings.TrimSpace(out) == "" {
		return nil
	}
	return fmt.Errorf("last log lines (journalctl -u tocsin):\n%s", strings.TrimRight(out, "\n"))
}

// restoreService restarts the service if it was running before the installation, and clears
// its failure otherwise. It must be called after the old files have been restored.
func restoreService(ctx context.Context, m *Machine, wasRunning bool) error {
	if !wasRunning {
		_ = m.Systemctl(ctx, "reset-failed", UnitName) // the unit may no longer exist
	}
	err := m.ReloadUnits(ctx)
	if wasRunning {
		err = errors.Join(err, m.restart(ctx, UnitName, readyTimeout))
	}
	return err
}
