//go:build !linux

package store

import "os"

// pageCache reports no missing pages on this platform, which turns the pageGuard off.
type pageCache struct{ *os.File }

func (*pageCache) cover(int64) {}

func (*pageCache) firstMissing(_, _, _ int) (start, end int) { return 0, 0 }

func (*pageCache) uncover() {}
