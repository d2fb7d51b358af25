package store

import (
	"bytes"
	"errors"
	"math"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// CheckPageGuard returns an error if the kernel doesn't tell this process which pages are in memory. A hung
// volume can then stop the whole process (I15).
func CheckPageGuard() error {
	untouched, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return os.NewSyscallError("mmap", err)
	}
	var inMemory [1]byte
	err = mincore(untouched, inMemory[:])
	if err == nil && inMemory[0] != 0 {
		err = errors.New("mincore: the kernel reports all pages as cached, as gVisor does")
	}
	return errors.Join(err, unix.Munmap(untouched))
}

// mincore sets a byte of inMemory for each page of mapping.
func mincore(mapping, inMemory []byte) error {
	_, _, errno := unix.Syscall(unix.SYS_MINCORE,
		uintptr(unsafe.Pointer(&mapping[0])), uintptr(len(mapping)), uintptr(unsafe.Pointer(&inMemory[0])))
	if errno != 0 {
		return os.NewSyscallError("mincore", errno)
	}
	return nil
}

// pageCache implements cachedFile. If the kernel does not answer, no page counts as missing; see CheckPageGuard.
type pageCache struct {
	*os.File
	// mapping is never read. bbolt's mapping would not do, because it moves when the file grows.
	mapping []byte
}

func (c *pageCache) cover(size int64) {
	if size <= int64(len(c.mapping)) {
		return
	}
	c.uncover()
	fd := int(c.Fd())
	_ = unix.Fadvise(fd, 0, 0, unix.FADV_RANDOM) // reading ahead would only push other pages out
	c.mapping, _ = unix.Mmap(fd, 0, int(min(2*size+16<<20, math.MaxInt)), unix.PROT_NONE, unix.MAP_SHARED)
}

func (c *pageCache) firstMissing(from, to, maxBytes int) (start, end int) {
	var buf [1024]byte
	page := os.Getpagesize()
	for to = min(to, len(c.mapping)); from < to; from += len(buf) * page {
		part := c.mapping[from:min(to, from+len(buf)*page)]
		if mincore(part, buf[:]) != nil {
			break
		}
		inMemory := buf[:(len(part)+page-1)/page]
		if first := bytes.IndexByte(inMemory, 0); first >= 0 {
			pages := len(inMemory[first:]) - len(bytes.TrimLeft(inMemory[first:], "\x00"))
			start = from + first*page
			return start, min(start+pages*page, start+maxBytes, to)
		}
	}
	return 0, 0
}

func (c *pageCache) uncover() {
	if c.mapping != nil {
		_ = unix.Munmap(c.mapping)
		c.mapping = nil
	}
}
