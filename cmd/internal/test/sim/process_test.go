package sim_test

import (
	"sync"
	"time"
)

// hooks are called by the patched runtime on the goroutines of a process (see build/hooks.go). A
// plain test binary never calls them.
type hooks struct {
	// maybeStall is called before a goroutine that holds no mutex takes a lock, uses a channel or
	// reads the clock. It is nil while no stall is pending.
	maybeStall func()
	// beforeDisk is called before a write, and with size -1 before a sync. An offset of -1 means
	// the current file offset. If it returns an error, the write or sync fails with that error.
	beforeDisk func(fd int, offset int64, size int) error
}

// process is one run of a member's node, as the operating system would see it.
type process struct {
	hooks  hooks
	member *member
	// ended is closed when the process has exited. Its goroutines then finish without faults.
	ended chan struct{}

	mu      sync.Mutex // guards the rest
	stall   stall
	storage storage
}

func (m *member) newProcess() *process {
	p := &process{member: m, ended: make(chan struct{})}
	p.storage.init(m.sim.schedule.has(opPowerCut))
	p.hooks.beforeDisk = p.beforeDisk
	return p
}

// run calls f as part of the process. Goroutines and timers that f starts belong to it too.
func (p *process) run(f func()) {
	previous := enter(&p.hooks)
	defer enter(previous)
	f()
}

// sleep waits for d, or until the process has ended.
func (p *process) sleep(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-p.ended:
	}
}

// end marks the process as exited. It must be called only once.
func (p *process) end() {
	close(p.ended)
	p.setDisk(diskFault{})
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// processForFaults returns m's process if it is up and this binary supports stalls and disk faults.
// Otherwise it returns nil.
func (m *member) processForFaults() *process {
	if _, up := m.upNode(); !up || !exact {
		return nil
	}
	return m.currentProcess()
}
