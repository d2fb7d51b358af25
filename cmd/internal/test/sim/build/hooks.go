package main

import "runtime"

// hooks let the simulation stall a node's goroutines and break its disk, even inside libraries.
// Each goroutine inherits the simulated process of the goroutine or timer that started it. The
// simulation's side is in ../process_test.go.
var hooks = []patch{
	{"go/runtime/runtime2.go", "	bubble  *synctestBubble\n", "	bubble  *synctestBubble\n	simProcess *simProcess\n	simLocks int\n"},
	{"go/runtime/proc.go", "		newg.bubble = callergp.bubble\n", "		newg.bubble = callergp.bubble\n		newg.simProcess = callergp.simProcess\n"},
	{"go/runtime/proc.go", "	gp.bubble = nil\n", "	gp.bubble = nil\n	gp.simProcess, gp.simLocks = nil, 0\n"},
	{"go/time/sleep.go", "func AfterFunc(d Duration, f func()) *Timer {\n", afterFuncSource},

	// A goroutine can stall before it takes a lock, uses a channel or reads the clock.
	{"go/runtime/chan.go", "func chansend(c *hchan, ep unsafe.Pointer, block bool, callerpc uintptr) bool {\n", "func chansend(c *hchan, ep unsafe.Pointer, block bool, callerpc uintptr) bool {\n	simPoint()\n"},
	{"go/runtime/chan.go", "func chanrecv(c *hchan, ep unsafe.Pointer, block bool) (selected, received bool) {\n", "func chanrecv(c *hchan, ep unsafe.Pointer, block bool) (selected, received bool) {\n	simPoint()\n"},
	{"go/runtime/select.go", "nsends, nrecvs int, block bool) (int, bool) {\n", "nsends, nrecvs int, block bool) (int, bool) {\n	simPoint()\n"},
	{"go/time/time.go", "// Now returns the current local time.\nfunc Now() Time {\n", "//go:linkname simPoint runtime.simPoint\nfunc simPoint()\n\nfunc Now() Time {\n	simPoint()\n"},
	{"go/sync/rwmutex.go", "func (rw *RWMutex) RLock() {\n", "//go:linkname simPoint runtime.simPoint\nfunc simPoint()\n\nfunc (rw *RWMutex) RLock() {\n	simPoint()\n"},
	{"go/internal/sync/mutex.go", "func (m *Mutex) Lock() {\n", "//go:linkname simPoint runtime.simPoint\nfunc simPoint()\n\n//go:linkname simHold runtime.simHold\nfunc simHold(int)\n\nfunc (m *Mutex) Lock() {\n	simPoint()\n	simHold(1)\n"},
	{"go/internal/sync/mutex.go", "	return true\n}\n\nfunc (m *Mutex) lockSlow() {\n", "	simHold(1)\n	return true\n}\n\nfunc (m *Mutex) lockSlow() {\n"},
	{"go/internal/sync/mutex.go", "func (m *Mutex) Unlock() {\n", "func (m *Mutex) Unlock() {\n	simHold(-1)\n"},

	// Call the disk hook before each write and sync.
	{"go/syscall/syscall_unix.go", "func Write(fd int, p []byte) (n int, err error) {\n", "//go:linkname simDisk runtime.simDisk\nfunc simDisk(fd int, offset int64, size int) error\n\nfunc Write(fd int, p []byte) (n int, err error) {\n	if err := simDisk(fd, -1, len(p)); err != nil {\n		return -1, err\n	}\n"},
	{"go/syscall/syscall_unix.go", "func Pwrite(fd int, p []byte, offset int64) (n int, err error) {\n", "func Pwrite(fd int, p []byte, offset int64) (n int, err error) {\n	if err := simDisk(fd, offset, len(p)); err != nil {\n		return -1, err\n	}\n"},
	{syscalls, "func Fsync(fd int) (err error) {\n", "func Fsync(fd int) (err error) {\n" + beforeSync},
	{syscalls, "func Fdatasync(fd int) (err error) {\n", "func Fdatasync(fd int) (err error) {\n" + beforeSync},

	// Virtual time passes while goroutines wait for a mutex, because its holder may wait for the disk.
	{"go/runtime/runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{\n", "var isIdleInSynctest = [len(waitReasonStrings)]bool{\n	waitReasonSyncMutexLock: true,\n	waitReasonSyncRWMutexRLock: true,\n	waitReasonSyncRWMutexLock: true,\n"},
	{"go/runtime/rand.go", "var simState uint64\n", "var simState uint64\n" + processSource},
}

const (
	syscalls   = "go/syscall/zsyscall_linux_" + runtime.GOARCH + ".go"
	beforeSync = "	if err := simDisk(fd, -1, -1); err != nil {\n		return err\n	}\n"
)

// processSource has the runtime's side of the hooks. Type simProcess must have the layout of type
// hooks in process_test.go.
const processSource = `
type simProcess struct {
	point func()
	disk  func(fd int, offset int64, size int) error
}

// simEnter assigns the calling goroutine to p and returns its previous process.
//
//go:linkname simEnter
func simEnter(p *simProcess) (old *simProcess) {
	gp := getg()
	old, gp.simProcess = gp.simProcess, p
	return old
}

//go:linkname simHold
func simHold(locks int) {
	gp := getg()
	gp.simLocks = max(0, gp.simLocks+locks)
}

//go:linkname simPoint
func simPoint() {
	gp := getg()
	if p := gp.simProcess; p != nil && p.point != nil && gp.simLocks == 0 && gp.m.locks == 0 {
		gp.simProcess = nil
		p.point()
		gp.simProcess = p
	}
}

//go:linkname simDisk
func simDisk(fd int, offset int64, size int) (err error) {
	gp := getg()
	if p := gp.simProcess; p != nil && p.disk != nil {
		gp.simProcess = nil
		err = p.disk(fd, offset, size)
		gp.simProcess = p
	}
	return err
}
`

// afterFuncSource replaces the start of time.AfterFunc, so that f runs in the caller's process.
const afterFuncSource = `
//go:linkname simEnter runtime.simEnter
func simEnter(unsafe.Pointer) unsafe.Pointer

func AfterFunc(d Duration, f func()) *Timer {
	if p, plain := simEnter(nil), f; p != nil {
		simEnter(p)
		f = func() {
			simEnter(p)
			plain()
		}
	}
`
