//go:build !linux

package store

import (
	"errors"
	"os"
)

// CheckPageGuard returns an error, because the pageGuard needs Linux.
func CheckPageGuard() error { return errors.ErrUnsupported }

// pageCache reports no missing pages on this platform, which turns the pageGuard off.
type pageCache struct{ *os.File }

func (*pageCache) cover(int64) {}

func (*pageCache) firstMissing(_, _, _ int) (start, end int) { return 0, 0 }

func (*pageCache) uncover() {}
