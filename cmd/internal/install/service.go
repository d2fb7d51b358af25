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

func (enableStep) String() string { return "enable " + Unit }

// Done implements Step.
func (enableStep) Done(ctx context.Context, m *Machine) (bool, error) {
	out, err := m.run(ctx, "systemctl", "is-enabled", Unit)
	return err == nil && strings.TrimSpace(out) == "enabled", nil // systemctl exits non-zero for "disabled"
}

// Do implements Step.
func (enableStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, err := m.run(ctx, "systemctl", "enable", Unit)
	return func(ctx context.Context) error {
		_, err := m.run(ctx, "systemctl", "disable", Unit)
		return err
	}, err
}

// startStep starts the service, or restarts it if its files have changed.
type runStep struct {
	// files lists the paths whose change requires a restart.
	files []string
}

func (s runStep) String() string { return "start or restart " + Unit }

// Done implements Step.
func (s runStep) Done(ctx context.Context, m *Machine) (bool, error) {
	for _, f := range s.files {
		if m.changed[f] {
			return false, nil
		}
	}
	since, ok := runsSince(ctx, m)
	if !ok {
		return false, nil
	}
	for _, f := range s.files {
		if info, err := os.Stat(m.at(f)); err == nil && info.ModTime().After(since) {
			return false, nil
		}
	}
	return true, nil
}

// ServiceStatus returns the status text that the service reports to systemd, or "" if it is not
// running.
func Says(ctx context.Context, m *Machine) string {
	out, err := m.run(ctx, "systemctl", "show", "-p", "StatusText", Unit)
	if err != nil {
		return ""
	}
	_, text, _ := strings.Cut(strings.TrimSpace(out), "=")
	return text
}

// serviceStartTime returns when the service's process started, or false if it is not running.
func runsSince(ctx context.Context, m *Machine) (time.Time, bool) {
	out, err := m.run(ctx, "systemctl", "show", "-p", "ActiveState,ExecMainStartTimestampMonotonic", Unit)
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
func (s runStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, ran := runsSince(ctx, m)
	m.after = append(m.after, func(ctx context.Context) error { return asBefore(ctx, m, ran) })
	if _, err := m.run(ctx, "systemctl", "daemon-reload"); err != nil {
		return nil, err
	}
	if _, err := m.run(ctx, "systemctl", "restart", Unit); err != nil {
		return nil, errors.Join(err, s.lastWords(ctx, m))
	}
	return func(context.Context) error { return nil }, nil // restoreService does the rollback
}

// journalTail returns the service's last log lines as an error, or nil if there are none.
func (s runStep) lastWords(ctx context.Context, m *Machine) error {
	out, err := m.run(ctx, "journalctl", "--no-pager", "-q", "-n", "10", "-o", "cat", "-u", Unit)
	if err != nil || strings.TrimSpace(out) == "" {
		return nil
	}
	return fmt.Errorf("last log lines (journalctl -u tocsin):\n%s", strings.TrimRight(out, "\n"))
}

// restoreService returns the service to its previous state once the old files are back.
func asBefore(ctx context.Context, m *Machine, ran bool) error {
	if !ran {
		// Ignore errors: the unit may no longer exist. Stopping it cancels a pending restart.
		_, _ = m.run(ctx, "systemctl", "stop", Unit)
		_, _ = m.run(ctx, "systemctl", "reset-failed", Unit)
	}
	_, err := m.run(ctx, "systemctl", "daemon-reload")
	if ran {
		_, rerr := m.run(ctx, "systemctl", "restart", Unit)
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
	_, _, err := m.ids(Account, Account)
	if errors.Is(err, errNoAccount) {
		return false, nil
	}
	return err == nil, err
}

// Do implements Step. It falls back to groupadd and useradd without systemd-sysusers.
func (s accountStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	if m.has(ctx, "systemd-sysusers") {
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
	if _, err := m.lookUp("/etc/group", Account); errors.Is(err, errNoAccount) {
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
		if _, err := os.Stat(m.at(DataDir)); err == nil {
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
		if _, err := m.lookUp(c.file, Account); errors.Is(err, errNoAccount) {
			continue
		}
		if _, err := m.run(ctx, c.program, append(root, Account)...); err != nil {
			return err
		}
	}
	return nil
}

// UninstallOptions configures an uninstall.
type Removal struct {
	// Purge also removes the configuration, data, logs and account.
	Purge bool
}

// PlanUninstall returns the plan for an uninstall. It skips files that a package owns.
func Unmake(r Removal, f Facts, docs []Doc) Plan {
	p := Plan{}
	if f.Live {
		p.Steps = append(p.Steps, stopStep{})
	}
	if f.Firewall != NoFirewall {
		ips, _ := others(peersOf(clusterFlags(f.Env)), f)
		p.Steps = append(p.Steps, noFirewallStep{firewallStep{f.Firewall, ips}})
	}
	if !f.Layout.Packaged {
		p.removeFiles(f.Layout, docs)
	}
	if f.Live && !f.Layout.Packaged {
		p.Steps = append(p.Steps, forgetStep{})
	}
	switch {
	case r.Purge:
		p.Steps = append(p.Steps,
			goneStep{What: "configuration directory", Path: ConfigDir, all: true},
			goneStep{What: "data directory", Path: DataDir, all: true},
			goneStep{What: "log directory", Path: "/var/log/tocsin", all: true},
			noAccountStep{})
	default:
		p.Notes = append(p.Notes, fmt.Sprintf("%s, %s and the user %s are kept; --purge removes them too", ConfigDir, DataDir, Account))
	}
	if f.Layout.Packaged {
		p.Notes = append(p.Notes, "the binary belongs to a package: remove it with `apt-get remove tocsin` or `dnf remove tocsin`")
	}
	return p
}

func (p *Plan) removeFiles(l Layout, docs []Doc) {
	pages := bundle{text: "remove man pages and shell completion from " + l.share}
	for _, x := range Files(l, nil, docs) {
		switch gone := (goneStep{What: x.What, Path: x.Path}); {
		case x.Theirs:
		case x.doc:
			pages.steps = append(pages.steps, gone)
		default:
			p.Steps = append(p.Steps, gone)
		}
	}
	p.Steps = append(p.Steps, pages)
}

// stopStep stops and disables the service.
type stopStep struct{}

func (stopStep) String() string { return "stop and disable " + Unit }

// Done implements Step.
func (stopStep) Done(ctx context.Context, m *Machine) (bool, error) {
	active, _ := m.run(ctx, "systemctl", "is-active", Unit) // systemctl exits non-zero for "inactive"
	enabled, _ := m.run(ctx, "systemctl", "is-enabled", Unit)
	return strings.TrimSpace(active) != "active" && strings.TrimSpace(enabled) != "enabled", nil
}

// Do implements Step.
func (stopStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, err := m.run(ctx, "systemctl", "disable", "--now", Unit)
	return func(ctx context.Context) error {
		_, err := m.run(ctx, "systemctl", "enable", "--now", Unit)
		return err
	}, err
}

// unloadStep reloads systemd after the unit file has been removed.
type forgetStep struct{}

func (forgetStep) String() string { return "unload " + Unit + " from systemd" }

// Done implements Step.
func (forgetStep) Done(ctx context.Context, m *Machine) (bool, error) {
	out, err := m.run(ctx, "systemctl", "show", "-p", "LoadState", Unit)
	return strings.Contains(out, "=not-found"), err
}

// Do implements Step.
func (forgetStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	reload := func(ctx context.Context) error {
		_, err := m.run(ctx, "systemctl", "daemon-reload")
		return err
	}
	m.after = append(m.after, reload)
	return nil, reload(ctx)
}

// removeStep removes a file or directory.
type goneStep struct {
	What, Path string
	// recursive removes a directory with its contents, which cannot be rolled back.
	all bool
}

func (s goneStep) String() string {
	if s.all {
		return fmt.Sprintf("remove %s %s and its contents", s.What, s.Path)
	}
	return fmt.Sprintf("remove %s %s", s.What, s.Path)
}

// Done implements Step.
func (s goneStep) Done(_ context.Context, m *Machine) (bool, error) {
	_, err := os.Lstat(m.at(s.Path))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// Do implements Step.
func (s goneStep) Do(_ context.Context, m *Machine) (func(context.Context) error, error) {
	path := m.at(s.Path)
	if s.all {
		return nil, os.RemoveAll(path)
	}
	before, err := remember(path)
	if err != nil {
		return nil, err
	}
	return func(context.Context) error { return before.restore(path) }, os.Remove(path)
}

// removeAccountStep removes the user and group.
type noAccountStep struct{}

func (noAccountStep) String() string { return "remove user and group " + Account }

// Done implements Step.
func (noAccountStep) Done(_ context.Context, m *Machine) (bool, error) {
	for _, file := range []string{"/etc/passwd", "/etc/group"} {
		if _, err := m.lookUp(file, Account); err == nil {
			return false, nil
		} else if !errors.Is(err, errNoAccount) {
			return false, err
		}
	}
	return true, nil
}

// Do implements Step.
func (noAccountStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	return nil, removeAccount(ctx, m)
}
