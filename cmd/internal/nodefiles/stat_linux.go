package nodefiles

import (
	"io/fs"
	"syscall"
	"time"
)

const noFollow = syscall.O_NOFOLLOW

// changeTime returns the time of a file's last change. Unlike the modification time, `cp -p` and `mv` don't keep it.
func changeTime(info fs.FileInfo) time.Time {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return time.Unix(st.Ctim.Unix())
	}
	return info.ModTime()
}
