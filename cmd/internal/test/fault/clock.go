//go:build linux

package fault

import (
	"bytes"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Clock controls the wall clock of one process. Go programs read the time through the vDSO, and a
// Clock patches the process's private copy of that code. The monotonic clock, timers and other
// processes are unaffected, so the process sees the equivalent of an NTP step. A Clock is not safe
// for concurrent use.
type Clock struct {
	pid    int
	addr   int64 // of clock_gettime in the process
	lo, hi int64 // the address range of the vDSO
}

// OpenClock finds the clock of a running process.
func OpenClock(pid int) (*Clock, error) {
	if machineCode == nil {
		return nil, unsupported("move a clock", errors.New("unsupported architecture"))
	}
	lo, hi, err := vdso(pid)
	if err != nil {
		return nil, err
	}
	image := make([]byte, hi-lo)
	c := &Clock{pid: pid, lo: lo, hi: hi}
	if err := c.withMemory(os.O_RDONLY, func(f *os.File) error {
		_, err := io.ReadFull(io.NewSectionReader(f, lo, hi-lo), image)
		return err
	}); err != nil {
		return nil, err
	}
	offset, size, err := clockGettime(image)
	if err != nil {
		return nil, unsupported(fmt.Sprintf("find the clock of process %d", pid), err)
	}
	if need := len(machineCode(0)); size < need {
		return nil, unsupported("move a clock", fmt.Errorf("clock_gettime in the vDSO has %d bytes, but the patch needs %d", size, need))
	}
	c.addr = lo + int64(offset)
	return c, nil
}

// Step sets the offset of the process's wall clock from the machine's. Zero restores the real time.
// The process is paused for a few milliseconds.
func (c *Clock) Step(offset time.Duration) error {
	// The original code is never put back. A thread that is handling a signal may still return into
	// the patch, and all patches have the same instructions at the same addresses.
	code := machineCode(offset)
	for range 100 {
		done, err := c.write(code)
		if done || err != nil {
			return err
		}
	}
	return fmt.Errorf("step the clock of process %d: a thread was in clock_gettime on every attempt", c.pid)
}

// write pauses the process and replaces the code of clock_gettime. If a thread may return into
// that function, replacing it would be unsafe, so write changes nothing and returns false.
func (c *Clock) write(code []byte) (done bool, err error) {
	if err := Pause(c.pid); err != nil {
		return false, errors.Join(err, Resume(c.pid))
	}
	defer func() { err = errors.Join(err, Resume(c.pid)) }()
	outside, err := allThreads(c.pid, c.isOutsideCode)
	if err != nil || !outside {
		return false, err
	}
	err = c.withMemory(os.O_RDWR, func(f *os.File) error {
		_, err := f.WriteAt(code, c.addr)
		return err
	})
	return err == nil, err
}

// isOutsideCode reports whether a stopped thread is outside clock_gettime and the functions that it
// calls. A thread in a signal handler counts as inside, since the signal may have interrupted it
// there.
func (c *Clock) isOutsideCode(dir string) (bool, error) {
	if handling, err := isInSignalHandler(dir); handling || err != nil {
		return false, err
	}
	data, err := os.ReadFile(dir + "/syscall")
	if err != nil {
		return false, err
	}
	words := strings.Fields(string(data))
	if len(words) < 3 {
		return false, nil // the file contains just "running"
	}
	pc, err := strconv.ParseUint(strings.TrimPrefix(words[len(words)-1], "0x"), 16, 64)
	if err != nil {
		return false, fmt.Errorf("%s/syscall: %w", dir, err)
	}
	return pc < uint64(c.lo) || pc >= uint64(c.hi), nil
}

// isInSignalHandler reports whether a thread of a Go program may be handling a signal. The runtime
// blocks all signals during a handler, and never blocks SIGSEGV for long otherwise.
func isInSignalHandler(dir string) (bool, error) {
	status, err := os.ReadFile(dir + "/status")
	if err != nil {
		return false, err
	}
	_, rest, _ := strings.Cut(string(status), "SigBlk:")
	var blocked uint64
	if _, err := fmt.Sscanf(rest, "%x", &blocked); err != nil {
		return false, fmt.Errorf("%s/status: SigBlk: %w", dir, err)
	}
	return blocked&(1<<(syscall.SIGSEGV-1)) != 0, nil
}

// withMemory opens /proc/PID/mem and passes it to the given function.
func (c *Clock) withMemory(flag int, do func(*os.File) error) error {
	operation := fmt.Sprintf("write into process %d", c.pid)
	f, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", c.pid), flag, 0)
	if err != nil {
		return unsupported(operation, err)
	}
	defer f.Close()
	if err := do(f); err != nil {
		return unsupported(operation, err)
	}
	return nil
}

// vdso returns the address range of the vDSO in a process.
func vdso(pid int) (lo, hi int64, err error) {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return 0, 0, fmt.Errorf("read the memory map of process %d: %w", pid, err)
	}
	for line := range strings.Lines(string(maps)) {
		if strings.HasSuffix(strings.TrimSpace(line), "[vdso]") {
			_, err := fmt.Sscanf(line, "%x-%x", &lo, &hi)
			return lo, hi, err
		}
	}
	return 0, 0, unsupported(fmt.Sprintf("find the clock of process %d", pid), errors.New("no vDSO is mapped"))
}

// clockGettime locates clock_gettime in a vDSO image.
func clockGettime(image []byte) (offset, size int, err error) {
	f, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return 0, 0, err
	}
	symbols, err := f.DynamicSymbols()
	if err != nil {
		return 0, 0, err
	}
	for _, s := range symbols {
		if s.Name == "__vdso_clock_gettime" && s.Value+s.Size <= uint64(len(image)) {
			return int(s.Value), int(s.Size), nil
		}
	}
	return 0, 0, errors.New("the vDSO has no __vdso_clock_gettime")
}
