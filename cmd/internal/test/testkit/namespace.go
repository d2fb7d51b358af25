package testkit

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// envInside is set in the process that runs in its own namespaces.
const envInside = "TOCSIN_TEST_INSIDE"

// Namespaces are those that a suite gets which makes networks and mounts: nothing
// that the tests make can be left behind or reach the outside.
type Namespaces struct {
	// Prepare makes what the suite needs and the namespaces have not: the module's
	// files, the proxy of the Go modules. It leaves word of it in the environment;
	// as it is called inside, too, it does nothing where that word is there. What
	// it returns is called when the suite has ended.
	Prepare func() (cleanup func(), err error)
	// Processes gives the suite a process namespace, too: what it started ends with it.
	Processes bool
}

// RunIsolated runs a suite in network and mount namespaces of its own, with the server
// under test prepared. It returns the exit code for the process.
func RunIsolated(suite func() int) int { return Namespaces{Prepare: Prepare}.Run(suite) }

// Run runs a suite, as root in the namespaces, by running this program again
// there. Without root the suite runs as it is, and its tests say that they need
// it. It returns the exit code for the process.
func (n Namespaces) Run(suite func() int) int {
	cleanup, err := n.Prepare()
	if err != nil {
		fmt.Fprintln(os.Stderr, "prepare what is under test:", err)
		return 1
	}
	defer cleanup()
	if os.Geteuid() != 0 {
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

// checkIsolated reports why this network namespace is not one for the tests.
func checkIsolated() error {
	out, err := exec.Command("ip", "route", "show", "default").CombinedOutput()
	switch {
	case err != nil:
		return fmt.Errorf("ip route show default: %w: %s", err, out)
	case len(strings.TrimSpace(string(out))) > 0:
		return fmt.Errorf("this network leads somewhere: %s", out)
	default:
		return nil
	}
}

// reexec runs this program again in the namespaces, with an empty /run.
func (n Namespaces) reexec() int {
	args := []string{"--net", "--mount"}
	run := `exec "$0" "$@"`
	if n.Processes {
		// The shell stays: the first process of a process namespace is who reaps in
		// it, and at its end the others end.
		args = append(args, "--pid", "--fork", "--kill-child", "--mount-proc")
		run = `"$0" "$@"`
	}
	args = append(args, "sh", "-ec", `mount -t tmpfs tmpfs /run; mkdir /run/netns; ip link set lo up; `+run, os.Args[0])
	cmd := exec.Command("unshare", append(args, os.Args[1:]...)...)
	cmd.Env = append(os.Environ(), envInside+"=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	err := cmd.Run()
	if cmd.ProcessState == nil {
		fmt.Fprintln(os.Stderr, "make namespaces for the tests:", err)
		return 1
	}
	return cmd.ProcessState.ExitCode()
}
