//go:build system

package machines_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

const (
	bootTimeout    = 60 * time.Second
	commandTimeout = 2 * time.Minute
)

// powerOff (SIGRTMIN+4) asks a container's systemd to shut down.
const powerOff = syscall.Signal(34 + 4)

// machine is a container that runs systemd and is connected to the bridge.
type machine struct {
	t    *testing.T
	lan  *testkit.LAN
	name string
	ip   string
	dir  string
	// console is the file with the output of the boot.
	console string
	boot    *exec.Cmd // systemd-nspawn; nil while it is off
}

// newMachine creates a machine's file system and network, but does not boot it.
// All that the machine writes is stored in dir, including its /tmp.
func newMachine(t *testing.T, lan *testkit.LAN, number int, dir string) *machine {
	t.Helper()
	m := &machine{t: t, lan: lan, name: fmt.Sprint("node", number), ip: lan.Addr(10 + number), dir: dir, console: filepath.Join(t.TempDir(), "console")}
	m.format()
	t.Cleanup(func() { m.must(syscall.Unmount(m.path("/"), syscall.MNT_DETACH)) })
	lan.AddHost(m.name, 10+number)
	t.Cleanup(m.shutdown)
	return m
}

// format gives the machine a fresh copy of the image. It must be off, and its file system unmounted.
func (m *machine) format() {
	m.t.Helper()
	for _, sub := range []string{"upper", "work", "root"} {
		m.must(os.RemoveAll(filepath.Join(m.dir, sub)))
		m.must(os.Mkdir(filepath.Join(m.dir, sub), 0o755))
	}
	layers := fmt.Sprintf("lowerdir=%s,upperdir=%s/upper,workdir=%s/work", image(), m.dir, m.dir)
	m.must(syscall.Mount("overlay", m.path("/"), "overlay", 0, layers))
	m.write("/etc/hostname", m.name+"\n")
	m.must(os.Remove(m.path("/etc/machine-id")))
	m.write("/etc/machine-id", "")
	hosts := "127.0.0.1 localhost\n"
	for i := 1; i <= 3; i++ {
		hosts += fmt.Sprintf("%s node%d\n", m.lan.Addr(10+i), i)
	}
	m.write("/etc/hosts", hosts)
	m.must(os.MkdirAll(m.path("/var/log/journal"), 0o755))
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%s: %v", m.name, err)
	}
}

// id distinguishes the machine from those of other tests, which have the same host names.
func (m *machine) id() string { return m.lan.Namespace(m.name) }

// path returns the host path of a file in the machine.
func (m *machine) path(p string) string { return filepath.Join(m.dir, "root", p) }

func (m *machine) write(p, text string) {
	m.t.Helper()
	m.must(os.WriteFile(m.path(p), []byte(text), 0o644))
}

// copyIn copies a file from the package directory to the machine's /root, and returns its path
// there.
func (m *machine) copyIn(name string) string {
	m.t.Helper()
	text, err := os.ReadFile(filepath.Join(os.Getenv(envPackages), name))
	m.must(err)
	to := filepath.Join("/root", name)
	m.must(os.WriteFile(m.path(to), text, 0o755))
	return to
}

// powerOn starts booting the machine. Call awaitBoot to wait until it is up.
func (m *machine) powerOn() {
	m.t.Helper()
	groups := m.controlGroups()
	script := `for g in $GROUPS_OF_MACHINE; do echo $$ >$g/cgroup.procs; done; exec "$@"`
	console, err := os.OpenFile(m.console, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	m.must(err)
	defer console.Close()
	m.boot = exec.Command("sh", "-ec", script, "boot", "systemd-nspawn", "-q", "--register=no", "--keep-unit", "-M", m.id(), "--hostname", m.name,
		"--network-namespace-path=/run/netns/"+m.lan.Namespace(m.name), "--capability=CAP_NET_ADMIN", "-b", "-D", m.path("/"), "--console=read-only")
	m.boot.Env = append(os.Environ(), "GROUPS_OF_MACHINE="+strings.Join(groups, " "), "SYSTEMD_NSPAWN_TMPFS_TMP=0", "SYSTEMD_NSPAWN_LOCK=0")
	m.boot.Stdout, m.boot.Stderr = console, console
	m.boot.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	m.must(m.boot.Start())
}

// controlGroups creates the machine's cgroups and returns their paths. On a host without systemd,
// the containers would otherwise share the test's cgroup and mix up their units.
func (m *machine) controlGroups() []string {
	m.t.Helper()
	var out []string
	for _, base := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"} {
		if _, err := os.Stat(filepath.Join(base, "cgroup.procs")); err != nil {
			continue
		}
		group := filepath.Join(base, fmt.Sprintf("tocsin-%d-%s", os.Getpid(), m.id()))
		m.must(os.MkdirAll(group, 0o755))
		out = append(out, group)
	}
	return out
}

// initPID returns the host PID of the machine's init process, or 0 if the machine is off.
func (m *machine) initPID() int {
	if m.boot == nil {
		return 0
	}
	pid := m.boot.Process.Pid
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
	fields := strings.Fields(string(text))
	if err != nil || len(fields) == 0 {
		return 0
	}
	initPID, err := strconv.Atoi(fields[0])
	m.must(err)
	return initPID
}

// awaitBoot waits until the machine's systemd has started everything.
func (m *machine) awaitBoot() {
	m.t.Helper()
	var state string
	if !testkit.Eventually(bootTimeout, 100*time.Millisecond, func() bool {
		out, err := m.run("systemctl is-system-running --wait")
		state = strings.TrimSpace(out)
		return err == nil || state == "degraded" // some units of the image fail in a container
	}) {
		console, _ := os.ReadFile(m.console)
		m.t.Fatalf("%s has not booted: %q\n%s", m.name, state, console)
	}
}

// cutPower kills all processes of the machine at once.
func (m *machine) cutPower() {
	m.t.Helper()
	m.must(syscall.Kill(m.initPID(), syscall.SIGKILL))
	_ = m.boot.Wait() // reports the kill
	m.boot = nil
}

// shutdown powers off the machine and removes its cgroups. If the test failed, it logs the end of
// the journal.
func (m *machine) shutdown() {
	if m.boot == nil {
		return
	}
	if m.t.Failed() {
		out, _ := m.run("journalctl --no-pager -q -n 40 -o short-precise -u tocsin; cat /etc/tocsin/tocsin.env")
		m.t.Logf("the end of %s's log:\n%s", m.name, out)
	}
	initPID := m.initPID()
	if initPID != 0 {
		_ = syscall.Kill(initPID, powerOff)
	}
	off := make(chan struct{})
	go func() { _ = m.boot.Wait(); close(off) }()
	select {
	case <-off:
	case <-time.After(20 * time.Second):
		m.t.Errorf("%s does not shut down", m.name)
		_ = syscall.Kill(initPID, syscall.SIGKILL)
		<-off
	}
	for _, g := range m.controlGroups() {
		removeGroups(g)
	}
}

// removeGroups removes an empty cgroup and its descendants.
func removeGroups(g string) {
	entries, err := os.ReadDir(g)
	if err != nil {
		return
	}
	for _, e := range entries {
		if e.IsDir() {
			removeGroups(filepath.Join(g, e.Name()))
		}
	}
	_ = os.Remove(g)
}

// run runs a shell command on the machine and returns its combined output.
func (m *machine) run(line string) (string, error) {
	initPID := m.initPID()
	if initPID == 0 {
		return "", fmt.Errorf("%s is off", m.name)
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "-t", strconv.Itoa(initPID), "-m", "-u", "-i", "-n", "-p", "--",
		"/usr/bin/env", "-i", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "sh", "-c", line)
	cmd.Dir = "/"
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// mustRun runs a shell command that must succeed, and returns its trimmed output.
func (m *machine) mustRun(line string) string {
	m.t.Helper()
	out, err := m.run(line)
	if err != nil {
		m.t.Fatalf("%s# %s: %v\n%s", m.name, line, err, out)
	}
	return strings.TrimSpace(out)
}
