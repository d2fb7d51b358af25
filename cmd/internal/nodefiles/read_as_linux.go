package nodefiles

import (
	"errors"
	"os"
	"os/user"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"

	"tocsin/dispatcher/config"
)

// ReadAs returns an error if u cannot read a file. Only root can ask for another user. For other callers,
// or if u is nil, the result is the caller's own.
func ReadAs(u *user.User, path string) error {
	if u == nil || os.Geteuid() != 0 {
		return config.CheckReadable(path)
	}
	names, err := u.GroupIds()
	number := func(id string) int { n, _ := strconv.Atoi(id); return n } // Linux has numeric IDs
	var groups []int
	for _, id := range names {
		groups = append(groups, number(id))
	}
	result := make(chan error)
	go func() {
		// The kernel judges, so that ACLs count. The IDs change only for this thread, which ends with the goroutine.
		runtime.LockOSThread()
		result <- errors.Join(err, unix.Setgroups(groups), unix.Setfsgid(number(u.Gid)), unix.Setfsuid(number(u.Uid)), config.CheckReadable(path))
	}()
	return <-result
}

// OwnerOf returns the user that owns a file, or nil if that is unknown.
func OwnerOf(path string) *user.User {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return nil
	}
	u, _ := user.LookupId(strconv.Itoa(int(st.Uid)))
	return u
}
