package store

import (
	"bytes"
	"math"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// pageCache implements cachedFile. If the kernel does not answer, no page counts as missing.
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
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&part[0])), uintptr(len(part)), uintptr(unsafe.Pointer(&buf)))
		if errno != 0 {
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
