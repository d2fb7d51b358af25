package store

import (
	"time"

	"go.etcd.io/bbolt"
)

const (
	// A file is compacted if its free space is at least minFreeBytes, and also at least three
	// quarters of its size.
	minFreeBytes     = 4 << 20
	shrinkRetryDelay = 10 * time.Minute
)

// shrink replaces a mostly free file with a compacted copy, because bbolt never returns space to
// the file system. A failure only wastes space, so it is merely logged.
func (d *database) shrink() {
	d.writeMu.Lock()
	defer d.writeMu.Unlock()
	size, free, err := d.size()
	if err != nil || free < max(minFreeBytes, size/4*3) || time.Now().Before(d.noShrinkBefore) {
		return
	}
	err = d.replace(func(to *bbolt.DB) error {
		return d.use(func(from *bbolt.DB) error { return bbolt.Compact(to, from, copyBatchBytes) })
	})
	if err != nil {
		d.noShrinkBefore = time.Now().Add(shrinkRetryDelay)
		d.o.logger().Warn("Failed to compact file", "file", d.path, "err", err, "retry_in", shrinkRetryDelay)
	}
}

// Shrink compacts the file if three quarters of it are free. It blocks Sync, and logs any failure.
func (s *State) Shrink() { s.db.shrink() }
