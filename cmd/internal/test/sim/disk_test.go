package sim_test

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// syncTimes are the durations of a sync on a slow disk. A Raft log entry takes two syncs.
var syncTimes = []time.Duration{20 * time.Millisecond, 100 * time.Millisecond, 400 * time.Millisecond, time.Second}

// leaveRaftTime is how long a node with a broken disk may take to leave Raft (I15).
const leaveRaftTime = 10 * time.Second

// diskFault applies to all files of a process, and ends when the process exits.
type diskFault struct {
	syncTime time.Duration
	hangs    bool  // no write or sync returns
	err      error // returned by every write and sync
}

// storage is the disk of a process.
type storage struct {
	fault diskFault
	// changed is closed when the fault changes. tookEffect is set once the fault has affected a
	// call.
	changed    chan struct{}
	tookEffect bool
	// brokenAt is when the fault first hung or failed a write to the Raft log or the state file.
	brokenAt time.Time
	// unsynced holds the writes that a power cut may lose, by inode. It is nil if the schedule has
	// no power cut.
	unsynced map[uint64][]overwrite
}

// overwrite records the data that a write replaced, and the file's size before the write.
type overwrite struct {
	data         []byte
	offset, size int64
}

func (s *storage) init(powerCuts bool) {
	s.changed = make(chan struct{})
	if powerCuts {
		s.unsynced = make(map[uint64][]overwrite)
	}
}

// doDisk breaks the disk of A.
func (sim *simulation) doDisk(x step, a, _ *member, _ *source) {
	if p := a.processForFaults(); p != nil {
		p.setDisk(map[op]diskFault{
			opDiskSlow: {syncTime: syncTimes[x.N]},
			opDiskHang: {hangs: true},
			opDiskFail: {err: []error{syscall.ENOSPC, syscall.EIO}[x.N%2]},
		}[x.Op])
	}
}

// doRepairDisks repairs all disks.
func (sim *simulation) doRepairDisks(step, *member, *member, *source) {
	for _, m := range sim.members {
		if p := m.currentProcess(); p != nil {
			p.setDisk(diskFault{})
		}
	}
}

func (p *process) setDisk(f diskFault) {
	if f == (diskFault{}) {
		p.member.sim.checker.clearFault(faultDisk, p.member)
	} else {
		p.member.sim.checker.addFault(faultDisk, p.member)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.storage.changed)
	p.storage = storage{fault: f, changed: make(chan struct{}), unsynced: p.storage.unsynced}
}

// beforeDisk implements hooks.beforeDisk.
func (p *process) beforeDisk(fd int, offset int64, size int) error {
	isSync := size < 0
	f, changed := p.hitFault(fd, isSync)
	for f.hangs {
		<-changed
		f, changed = p.hitFault(fd, isSync)
	}
	if f.err != nil {
		return f.err
	}
	if isSync && f.syncTime > 0 {
		p.sleep(f.syncTime)
	}
	p.trackUnsynced(fd, offset, size)
	return nil
}

// hitFault returns the disk's fault and records that it has affected a call.
func (p *process) hitFault(fd int, isSync bool) (diskFault, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, kind := &p.storage, "slow disk"
	switch {
	case s.fault.hangs:
		kind = "hung disk"
	case s.fault.err != nil:
		kind = "failing disk"
	case s.fault.syncTime == 0 || !isSync:
		return s.fault, s.changed
	}
	name, _ := os.Readlink(fdPath(fd))
	name = filepath.Base(name)
	if !s.tookEffect {
		s.tookEffect = true
		p.member.sim.countFault(kind, "%s hits its %s", p.member.name, kind)
	}
	if s.fault.syncTime == 0 && s.brokenAt.IsZero() && (name == "raft.db" || name == "state.db") {
		s.brokenAt = time.Now()
	}
	return s.fault, s.changed
}

func fdPath(fd int) string { return fmt.Sprintf("/proc/self/fd/%d", fd) }

// checkI15 checks that a node whose disk fails or hangs leaves Raft within 10 s (I15). checkI1Now
// checks that it still notifies.
func (sim *simulation) checkI15(m *member) {
	node, up := m.upNode()
	if !up || sim.checker.stalledWithin(m, leaveRaftTime) {
		return
	}
	p := m.currentProcess()
	p.mu.Lock()
	broken := p.storage.brokenAt
	p.mu.Unlock()
	if !broken.IsZero() && time.Since(broken) > leaveRaftTime && node.Cluster().Peers.Quorum().Held {
		sim.violateOnce("I15", "%s still takes part in Raft, although its disk has been broken since %v", m.name, broken.Sub(sim.startTime))
	}
}

// trackUnsynced records the data that a write is about to replace. A sync clears the file's
// records.
func (p *process) trackUnsynced(fd int, offset int64, size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var stat syscall.Stat_t
	if p.storage.unsynced == nil || p.hasEnded() || syscall.Fstat(fd, &stat) != nil {
		return
	}
	if size < 0 {
		delete(p.storage.unsynced, stat.Ino)
		return
	}
	if offset < 0 {
		offset, _ = syscall.Seek(fd, 0, io.SeekCurrent)
	}
	f, err := os.Open(fdPath(fd)) // fd may be open for writing only
	if err != nil {
		panic(err)
	}
	defer f.Close()
	old := make([]byte, size)
	n, _ := f.ReadAt(old, offset) // a short read means end of file
	p.storage.unsynced[stat.Ino] = append(p.storage.unsynced[stat.Ino], overwrite{old[:n], offset, stat.Size})
}

// doPowerCut kills A, or all nodes if N is 3. Each file loses a random suffix of its unsynced
// writes.
func (sim *simulation) doPowerCut(x step, a, _ *member, _ *source) {
	victims := []*member{a}
	if x.N == 3 {
		sim.recordOutage()
		victims = sim.members
	}
	for _, m := range victims {
		p, from := m.currentProcess(), m.host.dataDir()
		m.kill()
		if m.host.dataDir() != from {
			p.loseUnsynced(from, m.host.dataDir())
		}
	}
}

// loseUnsynced reverts a random suffix of each file's unsynced writes. It changes newDir, which is
// a copy of the process's directory oldDir.
func (p *process) loseUnsynced(oldDir, newDir string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	err := filepath.Walk(oldDir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		writes := p.storage.unsynced[info.Sys().(*syscall.Stat_t).Ino]
		if len(writes) == 0 {
			return nil
		}
		lost, name := writes[p.member.sim.draw(len(writes)):], path[len(oldDir):]
		p.member.sim.countFault("lost writes", "%s loses %d of %d unsynced writes to %s", p.member.name, len(lost), len(writes), name)
		return undoWrites(newDir+name, lost)
	})
	if err != nil {
		panic(err)
	}
}

func undoWrites(path string, writes []overwrite) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	for _, x := range slices.Backward(writes) {
		if _, err := f.WriteAt(x.data, x.offset); err != nil {
			return err
		}
	}
	return f.Truncate(writes[0].size)
}
