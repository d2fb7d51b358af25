package testkit

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// envInside is set in the process that runs inside the namespaces.
const envInside = "TOCSIN_TEST_INSIDE"

// Namespaces runs a suite in new network and mount namespaces, so that its networks and mounts
// cannot leak or reach the outside.
type Namespaces struct {
	// Prepare does the setup that needs the host's network, such as building the binary. It is
	// called twice: outside the namespaces, and again inside them. The first call must record its
	// result in an environment variable, and the second must do nothing if that variable is set.
	// The returned function is called after the suite.
	Prepare func() (cleanup func(), err error)
	// If PIDNamespace is set, the suite also gets a PID namespace, so that all child processes exit
	// with the suite.
	PIDNamespace bool
}

// RunIsolated prepares the server under test and runs a suite in new network and mount namespaces.
// It returns the exit code.
func RunIsolated(suite func() int) int { return Namespaces{Prepare: prepareServer}.Run(suite) }

// Run re-executes the test binary in the namespaces and returns the exit code. If it cannot create
// them, it runs the suite directly, and each test that needs root fails.
func (n Namespaces) Run(suite func() int) int {
	cleanup, err := n.Prepare()
	if err != nil {
		fmt.Fprintln(os.Stderr, "prepare the suite:", err)
		return 1
	}
	defer cleanup()
	if !canIsolate() {
		return suite()
	}
	if os.Getenv(envInside) == "" {
		return n.reexec()
	}
	if err := checkIsolated(); err != nil {
		fmt.Fprintln(os.Stderr, "refusing to run:", err)
		return 1
	}
	return suite()
}

// NeedRoot fails the test unless it runs as root and can create namespaces.
func NeedRoot(t testing.TB) {
	t.Helper()
	if !canIsolate() {
		t.Fatal("cannot create namespaces: this needs root, unshare, ip and the capability SYS_ADMIN")
	}
}

// canIsolate reports whether this process can create the namespaces. In a container, root often
// cannot.
var canIsolate = sync.OnceValue(func() bool {
	return os.Geteuid() == 0 && exec.Command("unshare", "--net", "--mount", "ip", "link", "set", "lo", "up").Run() == nil
})

// checkIsolated returns an error if this network namespace has a default route.
func checkIsolated() error {
	out, err := exec.Command("ip", "route", "show", "default").CombinedOutput()
	switch {
	case err != nil:
		return fmt.Errorf("ip route show default: %w: %s", err, out)
	case len(strings.TrimSpace(string(out))) > 0:
		return fmt.Errorf("the network namespace has a default route: %s", out)
	default:
		return nil
	}
}

// reexec runs the test binary in the namespaces, with an empty /run.
func (n Namespaces) reexec() int {
	args := []string{"--net", "--mount"}
	run := `exec "$0" "$@"`
	if n.PIDNamespace {
		// Keep the shell as PID 1. It reaps orphans, and its exit kills all other processes.
		args = append(args, "--pid", "--fork", "--kill-child", "--mount-proc")
		run = `"$0" "$@"`
	}
	args = append(args, "sh", "-ec", `mount -t tmpfs tmpfs /run; mkdir /run/netns; ip link set lo up; `+run, os.Args[0])
	cmd := exec.Command("unshare", append(args, os.Args[1:]...)...)
	cmd.Env = append(os.Environ(), envInside+"=1")
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	err := cmd.Run()
	if cmd.ProcessState == nil {
		fmt.Fprintln(os.Stderr, "create namespaces for the tests:", err)
		return 1
	}
	return cmd.ProcessState.ExitCode()
}
