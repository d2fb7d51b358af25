package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"tocsin/cmd/internal/test/testkit"
)

// CPU returns the processor time that the process has used so far.
func (s *Server) CPU() (time.Duration, error) {
	var t unix.Timespec
	clock := int32(^s.pid()<<3 | 2) // the clock ID that clock_getcpuclockid(3) computes on Linux
	if err := errors.Join(s.Err(), unix.ClockGettime(clock, &t)); err != nil {
		return 0, fmt.Errorf("read processor time: %w", err)
	}
	return time.Duration(t.Nano()), nil
}

// Resident returns the resident memory, in bytes.
func (s *Server) Resident() (int64, error) { return s.memory("VmRSS:") }

// Anonymous returns the resident memory without file pages, which the kernel can reclaim, in bytes.
func (s *Server) Anonymous() (int64, error) { return s.memory("RssAnon:") }

// Written returns the bytes that the process has written to disk so far. The kernel counts whole
// pages, and leaves out the file system's journal.
func (s *Server) Written() (int64, error) {
	counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", s.pid()))
	if err != nil {
		return 0, fmt.Errorf("read disk writes: %w", err)
	}
	return numberAfter(counters, "write_bytes:")
}

// LoopbackBytes returns the traffic on the loopback interface so far, with packet headers. It
// includes that of all other processes in the network namespace.
func LoopbackBytes() (int64, error) {
	counters, err := os.ReadFile("/proc/net/dev")
	if err != nil {
		return 0, fmt.Errorf("read network traffic: %w", err)
	}
	return numberAfter(counters, "    lo:")
}

// memory returns a field of the process's status, in bytes.
func (s *Server) memory(field string) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.pid()))
	if err != nil {
		return 0, fmt.Errorf("read memory: %w", err)
	}
	kib, err := numberAfter(status, field)
	return kib << 10, err
}

// Metric returns the sum of the series that the selector matches, such as name or name{a="b"}.
func (s *Server) Metric(selector string) (float64, error) {
	api := testkit.NewClient(s.URL)
	defer api.Close()
	sum, ok := api.Metric(selector)
	if !ok {
		return 0, errors.Join(fmt.Errorf("%s did not report %s", s.URL, selector), s.Err())
	}
	return sum, nil
}

// TimeDiskSync appends a block to a file in the data directory, and returns how long its fsync took.
func (s *Server) TimeDiskSync() (time.Duration, error) {
	f, err := os.OpenFile(filepath.Join(s.Dir, "data", "sync-test"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	if _, err := f.Write(make([]byte, 4096)); err != nil {
		return 0, err
	}
	began := time.Now()
	err = f.Sync()
	return time.Since(began), err
}

// Usage holds the resources that a server uses.
type Usage struct {
	// Files is the number of open file descriptors.
	Goroutines, Files int64
	// Disk holds the allocated bytes of each file, by base name. If several files have the same
	// name, it holds the largest size.
	Disk map[string]int64
	// DiskTotal is the allocated bytes of all files.
	DiskTotal int64
	// PeakResident is the highest resident memory so far, in bytes.
	PeakResident int64
}

// Usage reads the server's metrics and scans its directory.
func (s *Server) Usage(ctx context.Context) (u Usage, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+"/metrics", nil)
	if err != nil {
		return u, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return u, err
	}
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	var errs [4]error
	u.Goroutines, errs[0] = numberAfter(metrics, "go_goroutines ")
	u.Files, errs[1] = numberAfter(metrics, "process_open_fds ")
	u.PeakResident, errs[2] = s.memory("VmHWM:")
	u.Disk = make(map[string]int64)
	errs[3] = filepath.WalkDir(s.Dir, func(path string, _ fs.DirEntry, _ error) error {
		var stat unix.Stat_t
		if unix.Stat(path, &stat) == nil { // the file may have been removed meanwhile
			name := filepath.Base(path)
			u.Disk[name] = max(u.Disk[name], stat.Blocks*512) // not stat.Size, because bbolt's files are sparse
			u.DiskTotal += stat.Blocks * 512
		}
		return nil
	})
	return u, errors.Join(append(errs[:], err)...)
}

// numberAfter returns the number in the line that begins with name.
func numberAfter(text []byte, name string) (n int64, err error) {
	_, rest, _ := strings.Cut(string(text), "\n"+name)
	if _, err := fmt.Sscan(rest, &n); err != nil {
		return 0, fmt.Errorf("find %q: %w", name, err)
	}
	return n, nil
}
