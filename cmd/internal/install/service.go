package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// enableStep enables the service at boot.
type enableStep struct{}

func (enableStep) String() string { return "enable " + UnitName }

// Done implements Step.
func (enableStep) Done(ctx context.Context, m *Machine) (bool, error) {
	out, err := m.run(ctx, "systemctl", "is-enabled", UnitName)
	return err == nil && strings.TrimSpace(out) == "enabled", nil // systemctl exits non-zero for "disabled"
}

// Do implements Step.
func (enableStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, err := m.run(ctx, "systemctl", "enable", UnitName)
	return func(ctx context.Context) error {
		_, err := m.run(ctx, "systemctl", "disable", UnitName)
		return err
	}, err
}

// startStep starts the service, or restarts it if its files have changed.
type startStep struct {
	// files lists the paths whose change requires a restart.
	files []string
}

func (s startStep) String() string { return "start or restart " + UnitName }

// Done implements Step.
func (s startStep) Done(ctx context.Context, m *Machine) (bool, error) {
	for _, f := range s.files {
		if m.changed[f] {
			return false, nil
		}
	}
	since, ok := serviceStartTime(ctx, m)
	if !ok {
		return false, nil
	}
	for _, f := range s.files {
		if info, err := os.Stat(m.hostPath(f)); err == nil && info.ModTime().After(since) {
			return false, nil
		}
	}
	return true, nil
}

// ServiceStatus returns the status text that the service reports to systemd, or "" if it is not
// running.
func ServiceStatus(ctx context.Context, m *Machine) string {
	out, err := m.run(ctx, "systemctl", "show", "-p", "StatusText", UnitName)
	if err != nil {
		return ""
	}
	_, text, _ := strings.Cut(strings.TrimSpace(out), "=")
	return text
}

// serviceStartTime returns when the service's process started, or false if it is not running.
func serviceStartTime(ctx context.Context, m *Machine) (time.Time, bool) {
	out, err := m.run(ctx, "systemctl", "show", "-p", "ActiveState,ExecMainStartTimestampMonotonic", UnitName)
	if err != nil || !strings.Contains(out, "ActiveState=active") {
		return time.Time{}, false
	}
	_, value, _ := strings.Cut(out, "ExecMainStartTimestampMonotonic=")
	value, _, _ = strings.Cut(value, "\n")
	us, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	var now unix.Timespec
	if err != nil || unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) != nil {
		return time.Time{}, false
	}
	return time.Now().Add(time.Duration(us)*time.Microsecond - time.Duration(now.Nano())), true
}

// Do implements Step. systemctl returns once the node is ready.
func (s startStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, wasRunning := serviceStartTime(ctx, m)
	m.afterRollback = append(m.afterRollback, func(ctx context.Context) error { return restoreService(ctx, m, wasRunning) })
	if _, err := m.run(ctx, "systemctl", "daemon-reload"); err != nil {
		return nil, err
	}
	if _, err := m.run(ctx, "systemctl", "restart", UnitName); err != nil {
		return nil, errors.Join(err, s.journalTail(ctx, m))
	}
	return func(context.Context) error { return nil }, nil // restoreService does the rollback
}

// journalTail returns the service's last log lines as an error, or nil if there are none.
func (s startStep) journalTail(ctx context.Context, m *Machine) error {
	out, err := m.run(ctx, "journalctl", "--no-pager", "-q", "-n", "10", "-o", "cat", "-u", UnitName)
	if err != nil || strings.TrimSpace(out) == "" {
		return nil
	}
	return fmt.Errorf("last log lines (journalctl -u tocsin):\n%s", strings.TrimRight(out, "\n"))
}

// restoreService returns the service to its previous state once the old files are back.
func restoreService(ctx context.Context, m *Machine, wasRunning bool) error {
	if !wasRunning {
		// Ignore errors: the unit may no longer exist. Stopping it cancels a pending restart.
		_, _ = m.run(ctx, "systemctl", "stop", UnitName)
		_, _ = m.run(ctx, "systemctl", "reset-failed", UnitName)
	}
	_, err := m.run(ctx, "systemctl", "daemon-reload")
	if wasRunning {
		_, rerr := m.run(ctx, "systemctl", "restart", UnitName)
		err = errors.Join(err, rerr)
	}
	return err
}

// accountStep creates the user and group that the service runs as.
type accountStep struct {
	// sysusers is the path of the sysusers.d file.
	sysusers string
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

// Do implements Step. It falls back to groupadd and useradd without systemd-sysusers.
func (s accountStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	if m.hasCommand(ctx, "systemd-sysusers") {
		args := []string{path.Base(s.sysusers)} // systemd-sysusers searches its own directories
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
		if _, err := os.Stat(m.hostPath(DataDir)); err == nil {
			return fmt.Errorf("the account owns %s, and %w", DataDir, errKept)
		}
		return removeAccount(ctx, m)
	}
}

// removeAccount removes the user, and the group unless userdel has already done so.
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

// UninstallOptions configures an uninstall.
type UninstallOptions struct {
	// Purge also removes the configuration, data, logs and account.
	Purge bool
}

// PlanUninstall returns the plan for an uninstall. It skips files that a package owns.
func PlanUninstall(r UninstallOptions, f Facts, docs []Doc) Plan {
	p := Plan{}
	if f.HasSystemd {
		p.Steps = append(p.Steps, stopStep{})
	}
	if f.Firewall != NoFirewall {
		ips, _ := remotePeerIPs(peersOf(clusterFlags(f.Env)), f)
		p.Steps = append(p.Steps, removeFirewallStep{firewallStep{f.Firewall, ips}})
	}
	if !f.Layout.Packaged {
		p.removeFiles(f.Layout, docs)
	}
	if f.HasSystemd && !f.Layout.Packaged {
		p.Steps = append(p.Steps, unloadStep{})
	}
	switch {
	case r.Purge:
		p.Steps = append(p.Steps,
			removeStep{description: "configuration directory", path: ConfigDir, recursive: true},
			removeStep{description: "data directory", path: DataDir, recursive: true},
			removeStep{description: "log directory", path: "/var/log/tocsin", recursive: true},
			removeAccountStep{})
	default:
		p.Notes = append(p.Notes, fmt.Sprintf("%s, %s and the user %s are kept; --purge removes them too", ConfigDir, DataDir, Account))
	}
	if f.Layout.Packaged {
		p.Notes = append(p.Notes, "the binary belongs to a package: remove it with `apt-get remove tocsin` or `dnf remove tocsin`")
	}
	return p
}

func (p *Plan) removeFiles(l Layout, docs []Doc) {
	docSteps := stepGroup{text: "remove man pages and shell completion from " + l.share}
	for _, file := range Files(l, nil, docs) {
		switch step := (removeStep{description: file.Description, path: file.Path}); {
		case file.Preserve:
		case file.doc:
			docSteps.steps = append(docSteps.steps, step)
		default:
			p.Steps = append(p.Steps, step)
		}
	}
	p.Steps = append(p.Steps, docSteps)
}

// stopStep stops and disables the service.
type stopStep struct{}

func (stopStep) String() string { return "stop and disable " + UnitName }

// Done implements Step.
func (stopStep) Done(ctx context.Context, m *Machine) (bool, error) {
	active, _ := m.run(ctx, "systemctl", "is-active", UnitName) // systemctl exits non-zero for "inactive"
	enabled, _ := m.run(ctx, "systemctl", "is-enabled", UnitName)
	return strings.TrimSpace(active) != "active" && strings.TrimSpace(enabled) != "enabled", nil
}

// Do implements Step.
func (stopStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, err := m.run(ctx, "systemctl", "disable", "--now", UnitName)
	return func(ctx context.Context) error {
		_, err := m.run(ctx, "systemctl", "enable", "--now", UnitName)
		return err
	}, err
}

// unloadStep reloads systemd after the unit file has been removed.
type unloadStep struct{}

func (unloadStep) String() string { return "unload " + UnitName + " from systemd" }

// Done implements Step.
func (unloadStep) Done(ctx context.Context, m *Machine) (bool, error) {
	out, err := m.run(ctx, "systemctl", "show", "-p", "LoadState", UnitName)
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

// removeStep removes a file or directory.
type removeStep struct {
	description, path string
	// recursive removes a directory with its contents, which cannot be rolled back.
	recursive bool
}

func (s removeStep) String() string {
	if s.recursive {
		return fmt.Sprintf("remove %s %s and its contents", s.description, s.path)
	}
	return fmt.Sprintf("remove %s %s", s.description, s.path)
}

// Done implements Step.
func (s removeStep) Done(_ context.Context, m *Machine) (bool, error) {
	_, err := os.Lstat(m.hostPath(s.path))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// Do implements Step.
func (s removeStep) Do(_ context.Context, m *Machine) (func(context.Context) error, error) {
	path := m.hostPath(s.path)
	if s.recursive {
		return nil, os.RemoveAll(path)
	}
	before, err := saveFile(path)
	if err != nil {
		return nil, err
	}
	return func(context.Context) error { return before.restore(path) }, os.Remove(path)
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
