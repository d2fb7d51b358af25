package testkit

import "syscall"

// childAttributes returns the attributes of a child process that cannot outlive the test.
//
// The kernel sends the death signal when the parent thread exits. The Go runtime keeps its
// threads, so in practice that happens only when this process exits.
//
// The child gets its own process group, because the kernel resumes stopped processes if their
// group becomes orphaned. The new group is never orphaned, so a test can suspend the child.
//
// The child stays in the test's session, because the kernel divides CPU time between sessions.
// In a session of its own, it would compete with running compilers regardless of their
// priority.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
