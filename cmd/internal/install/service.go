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

// enableStep has the service started when the machine starts.
type enableStep struct{}

func (enableStep) String() string { return "start " + Unit + " when the machine starts" }

// Done implements Step.
func (enableStep) Done(ctx context.Context, m *Machine) (bool, error) {
	out, err := m.run(ctx, "systemctl", "is-enabled", Unit)
	return err == nil && strings.TrimSpace(out) == "enabled", nil // a "no" is an error, too
}

// Do implements Step.
func (enableStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, err := m.run(ctx, "systemctl", "enable", Unit)
	return func(ctx context.Context) error {
		_, err := m.run(ctx, "systemctl", "disable", Unit)
		return err
	}, err
}

// runStep has the service run with what is on the disk.
type runStep struct {
	// files make a service old that runs since before they changed.
	files []string
}

func (s runStep) String() string { return Unit + " runs, with all of this" }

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

// Says is the status that the service reports to systemd; empty if it does not run.
func Says(ctx context.Context, m *Machine) string {
	out, err := m.run(ctx, "systemctl", "show", "-p", "StatusText", Unit)
	if err != nil {
		return ""
	}
	_, text, _ := strings.Cut(strings.TrimSpace(out), "=")
	return text
}

// runsSince is when the service's process was started; false if it does not
// run.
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

// Do implements Step. systemctl comes back when the node serves.
func (s runStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	_, ran := runsSince(ctx, m)
	m.after = append(m.after, func(ctx context.Context) error { return asBefore(ctx, m, ran) })
	if _, err := m.run(ctx, "systemctl", "daemon-reload"); err != nil {
		return nil, err
	}
	if _, err := m.run(ctx, "systemctl", "restart", Unit); err != nil {
		return nil, errors.Join(err, s.lastWords(ctx, m))
	}
	return func(context.Context) error { return nil }, nil // asBefore does
}

// lastWords is what the service said before it failed.
func (s runStep) lastWords(ctx context.Context, m *Machine) error {
	out, err := m.run(ctx, "journalctl", "--no-pager", "-q", "-n", "10", "-o", "cat", "-u", Unit)
	if err != nil || strings.TrimSpace(out) == "" {
		return nil
	}
	return fmt.Errorf("the end of its log (journalctl -u tocsin):\n%s", strings.TrimRight(out, "\n"))
}

// asBefore has the service run again with the files of before, or not at all.
func asBefore(ctx context.Context, m *Machine, ran bool) error {
	if !ran {
		// It may be about to be started again, or not be known any more.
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

// accountStep brings the user and the group about that a node runs as.
type accountStep struct {
	// sysusers is the path of the description for systemd-sysusers.
	sysusers string
}

func (s accountStep) String() string { return "user and group " + Account }

// Done implements Step.
func (s accountStep) Done(ctx context.Context, m *Machine) (bool, error) {
	_, _, err := m.ids(Account, Account)
	if errors.Is(err, errNoAccount) {
		return false, nil
	}
	return err == nil, err
}

// Do implements Step. Where systemd-sysusers is not there, shadow's programs are.
func (s accountStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	if m.has(ctx, "systemd-sysusers") {
		args := []string{path.Base(s.sysusers)} // it looks in its folders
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
			return fmt.Errorf("%w, which belongs to this account: %s", errKept, DataDir)
		}
		return removeAccount(ctx, m)
	}
}

// removeAccount removes the user, and the group if that is still there.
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

// Removal says what an uninstall takes away besides the program's own files.
type Removal struct {
	// Purge also removes what people wrote and what the node remembers, and the
	// account.
	Purge bool
}

// Unmake plans an uninstall. A package's files are left to the package.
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
			goneStep{What: "configuration folder", Path: ConfigDir, all: true},
			goneStep{What: "data folder", Path: DataDir, all: true},
			goneStep{What: "log folder", Path: "/var/log/tocsin", all: true},
			noAccountStep{})
	default:
		p.Notes = append(p.Notes, fmt.Sprintf("%s, %s and the user %s stay; --purge removes them, too", ConfigDir, DataDir, Account))
	}
	if f.Layout.Packaged {
		p.Notes = append(p.Notes, "the program belongs to a package: remove that with `apt-get remove tocsin` or `dnf remove tocsin`")
	}
	return p
}

func (p *Plan) removeFiles(l Layout, docs []Doc) {
	pages := bundle{text: "no manual pages and shell completion below " + l.share}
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

// stopStep stops the service for good.
type stopStep struct{}

func (stopStep) String() string { return Unit + " is stopped, and not started with the machine" }

// Done implements Step.
func (stopStep) Done(ctx context.Context, m *Machine) (bool, error) {
	active, _ := m.run(ctx, "systemctl", "is-active", Unit) // a "no" is an error, too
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

// forgetStep has systemd know that the unit file is gone.
type forgetStep struct{}

func (forgetStep) String() string { return "systemd does not know " + Unit }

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

// goneStep removes a file, or a folder with all that is in it.
type goneStep struct {
	What, Path string
	// all: it is a folder, and goes with what is in it. That cannot be taken
	// back.
	all bool
}

func (s goneStep) String() string {
	if s.all {
		return fmt.Sprintf("no %s %s, nor anything in it", s.What, s.Path)
	}
	return fmt.Sprintf("no %s %s", s.What, s.Path)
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

// noAccountStep removes the user and the group.
type noAccountStep struct{}

func (noAccountStep) String() string { return "no user and group " + Account }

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
