package sim_test

import (
	"sync"
	"time"
)

// hooks are what the patched runtime calls on the goroutines of a process (build/hooks.go). A plain
// test binary calls neither.
type hooks struct {
	// point is called before a goroutine that holds no mutex takes a lock, uses a channel or reads
	// the clock. It is nil while no stall is pending.
	point func()
	// disk is called before a write, and with size -1 before a sync. An offset of -1 is the file's
	// own. An error fails the call.
	disk func(fd int, offset int64, size int) error
}

// process is one life of a member's node, as the operating system sees it.
type process struct {
	hooks
	m *member
	// ended is closed when the process is gone. Its goroutines then run to their end unhindered.
	ended chan struct{}

	mu      sync.Mutex // guards the rest
	stall   stall
	storage storage
}

func (m *member) newProcess() *process {
	p := &process{m: m, ended: make(chan struct{})}
	p.storage.open(m.w.s.has(opPowerCut))
	p.disk = p.beforeDisk
	return p
}

// run calls f as a part of the process. So is every goroutine and timer that f starts.
func (p *process) run(f func()) {
	defer enter(enter(&p.hooks))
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

// end is called once, when the process is gone.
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

// faultyProcess returns the member's process if it runs and the binary can make it stall or break
// its disk, and nil otherwise.
func (m *member) faultyProcess() *process {
	if _, up := m.up(); !up || !exact {
		return nil
	}
	return m.current()
}
