//go:build linux

package store

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"tocsin/fsm/model"
)

// fakeCache is a cachedFile whose pages can be dropped, on a disk that can hang.
type fakeCache struct {
	hung     chan struct{} // if set, reads wait until it is closed
	err      error
	uncached bool // reads do not bring pages into memory

	mu        sync.Mutex // guards the fields below
	missing   []bool
	readBytes int
}

func installFakeCache(g *pageGuard) *fakeCache {
	c := &fakeCache{}
	g.file.uncover()
	g.file = c
	c.cover(g.size.Load())
	return c
}

// drop waits until no earlier check is trusted, and drops all pages.
func (c *fakeCache) drop() {
	time.Sleep(time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.missing = slices.Repeat([]bool{true}, len(c.missing))
}

func (c *fakeCache) ReadAt(b []byte, offset int64) (int, error) {
	if c.hung != nil {
		<-c.hung
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readBytes += len(b)
	if c.err == nil && !c.uncached {
		clear(c.missing[int(offset)/os.Getpagesize():][:len(b)/os.Getpagesize()])
	}
	return len(b), c.err
}

func (c *fakeCache) cover(size int64) {
	c.missing = append(c.missing, make([]bool, int(size)/os.Getpagesize()-len(c.missing))...)
}

func (*fakeCache) uncover() {}

func (c *fakeCache) firstMissing(from, to, maxBytes int) (start, end int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	page := os.Getpagesize()
	start = from
	for start < to && !c.missing[start/page] {
		start += page
	}
	end = start
	for end < to && end-start < maxBytes && c.missing[end/page] {
		end += page
	}
	return start, end
}

func readNothing(*raftboltdb.BoltStore) error { return nil }

func readMeta(s *State) error {
	return s.View(func(tx *Tx) error {
		_, err := tx.Meta()
		return err
	})
}

func TestReadersOfAHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stateAt(t, 1, 5)
		c := installFakeCache(s.db.live.Load().pages)
		c.hung = make(chan struct{})
		if err := readMeta(s); err != nil {
			t.Errorf("View of a file in memory = %v, want success", err)
		}
		c.drop()
		start := time.Now()
		_, snapErr := s.Snapshot()
		for name, err := range map[string]error{
			"Snapshot": snapErr, "View": readMeta(s), "view": s.db.view(func(*bbolt.Tx) error { return nil }),
		} {
			if !errors.Is(err, ErrDiskHung) {
				t.Errorf("%s = %v, want ErrDiskHung", name, err)
			}
		}
		if size, _, err := s.Size(); err != nil || size < 500_000 {
			t.Errorf("Size = %d, %v; want at least 500000", size, err)
		}
		if took := time.Since(start); took != forReader.timeout {
			t.Errorf("the readers waited for %v in all, want %v", took, forReader.timeout)
		}
		close(c.hung)
		synctest.Wait()
		if err := readMeta(s); err != nil || slices.Contains(c.missing, true) {
			t.Errorf("View after the hang = %v (pages missing: %v), want success and none missing", err, c.missing)
		}
	})
}

func TestWritersWaitForAHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		putNode := func(tx *Tx) error { return tx.PutNode(model.Node{ID: "n1"}) }
		s, free := stateAt(t, 1, 0), mostlyFreeState(t)
		log, err := OpenRaftDB(filepath.Join(t.TempDir(), "raft.db"), impatient)
		must(t, err)
		defer log.Close()
		putLarge := func(db *raftboltdb.BoltStore) error { return db.Set([]byte("a"), make([]byte, 1<<20)) }
		must(t, errors.Join(s.Update(putNode), log.Write(putLarge)))
		if size := log.pages.size.Load(); size < 1<<20 || size > 1<<20+20*int64(os.Getpagesize()) {
			t.Errorf("the guard covers %d bytes of the log, want just over 1 MiB", size)
		}
		hung := make(chan struct{})
		for _, g := range []*pageGuard{s.db.live.Load().pages, free.db.live.Load().pages, log.pages} {
			c := installFakeCache(g)
			c.hung = hung
			c.drop()
		}
		var isBack atomic.Bool
		var all sync.WaitGroup
		for name, op := range map[string]func() error{
			"Update": func() error { return s.Update(putNode) },
			"Sync":   s.Sync,
			"Shrink": func() error { free.Shrink(); return nil },
			"Write":  func() error { return log.Write(putLarge) },
			"Read":   func() error { return log.Read(readNothing) },
		} {
			all.Go(func() {
				if err := op(); err != nil || !isBack.Load() {
					t.Errorf("%s = %v (the disk is back: %t), want success once it is back", name, err, isBack.Load())
				}
			})
		}
		time.Sleep(time.Hour)
		isBack.Store(true)
		close(hung)
		all.Wait()
	})
}

func TestDiskHangsDuringALongTransaction(t *testing.T) {
	for name, read := range map[string]func(t *testing.T, s *State, hang func()) error{
		"snapshot": func(t *testing.T, s *State, hang func()) error {
			snap, err := s.Snapshot()
			must(t, err)
			defer snap.Release()
			_, err = snap.WriteTo(writerFunc(func(b []byte) (int, error) { hang(); return len(b), nil }))
			return err
		},
		"query": func(_ *testing.T, s *State, hang func()) error {
			return s.View(func(tx *Tx) error {
				for range tx.Configs() {
					hang()
				}
				return nil
			})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := stateAt(t, 1, 5)
			c := installFakeCache(s.db.live.Load().pages)
			c.hung = make(chan struct{})
			defer close(c.hung)
			steps := 0
			if err := read(t, s, func() { steps++; c.drop() }); !errors.Is(err, ErrDiskHung) || steps != 1 {
				t.Errorf("%s = %v after %d steps, want ErrDiskHung after 1", name, err, steps)
			}
		})
	}
}

func TestHowMuchTheGuardReads(t *testing.T) {
	const small, large = 1 << 20, 2 * maxRefillBytes
	for name, c := range map[string]struct {
		size, want int
		uncached   bool
		wait       func(*pageGuard, waitPolicy) error
	}{
		"small file":                  {small, small, false, (*pageGuard).await},
		"large file":                  {large, metaPagesBytes, false, (*pageGuard).await},
		"snapshot of a large file":    {large, large, false, (*pageGuard).load},
		"no page cache":               {small, metaPagesBytes, true, (*pageGuard).await},
		"snapshot with no page cache": {large, maxReadBytes, true, (*pageGuard).load},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := &fakeCache{uncached: c.uncached}
			g := &pageGuard{file: disk}
			g.resize(int64(c.size))
			disk.drop()
			if err := c.wait(g, forReader); err != nil || disk.readBytes != c.want {
				t.Errorf("%s: read %d bytes (error: %v), want %d", name, disk.readBytes, err, c.want)
			}
		})
	}
}

// In a page fault, the error would be a fatal signal. It must not count as damage, which would
// discard the file.
func TestReadErrorFailsTheTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stateAt(t, 1, 0)
		snap, err := s.Snapshot()
		must(t, err)
		defer snap.Release()
		log, err := OpenRaftDB(filepath.Join(t.TempDir(), "raft.db"), impatient)
		must(t, err)
		defer log.Close()
		for _, g := range []*pageGuard{s.db.live.Load().pages, log.pages} {
			c := installFakeCache(g)
			c.err = syscall.ESTALE
			c.drop()
		}
		_, snapErr := snap.WriteTo(io.Discard)
		for name, err := range map[string]error{"View": readMeta(s), "WriteTo": snapErr, "Read": log.Read(readNothing)} {
			if !errors.Is(err, syscall.ESTALE) || errors.Is(err, ErrDamaged) {
				t.Errorf("%s = %v, want ESTALE and no damage", name, err)
			}
		}
	})
}

// A hole that has never been read stands in for dropped pages.
func TestPageCacheFindsMissingPages(t *testing.T) {
	const written, size = 5 << 20, 8 << 20
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	must(t, err)
	defer f.Close()
	_, err = f.Write(make([]byte, written))
	must(t, errors.Join(err, f.Truncate(size)))
	c := &pageCache{File: f}
	c.cover(size)
	defer c.uncover()
	if from, to := c.firstMissing(0, written, maxReadBytes); from != to {
		t.Skip("this file system does not keep written pages in the page cache")
	}
	// A huge page may extend into the hole.
	if from, to := c.firstMissing(0, size, maxReadBytes); from < written || to != from+maxReadBytes {
		t.Errorf("firstMissing = %d to %d, want %d bytes of the hole at %d", from, to, maxReadBytes, written)
	}
}

func TestKernelSupportsThePageGuard(t *testing.T) {
	if err := CheckPageGuard(); err != nil {
		t.Errorf("CheckPageGuard() = %v, want nil", err)
	}
}
