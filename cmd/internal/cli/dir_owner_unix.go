//go:build unix

package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// switchToOwnerOf makes a process that runs as root permanently run as the owner of dir. New
// files then belong to the service's user, and a link in dir gives no access that this user lacks.
// It does nothing if dir does not exist.
func switchToOwnerOf(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || owner.Uid == 0 {
		return nil
	}
	if err := errors.Join(syscall.Setgroups(nil), syscall.Setgid(int(owner.Gid)), syscall.Setuid(int(owner.Uid))); err != nil {
		return fmt.Errorf("switch to user %d, who owns %s: %w\nHint: run the command as that user", owner.Uid, dir, err)
	}
	if _, err := os.Stat(dir); err != nil {
		return fmt.Errorf("user %d owns the data directory, but cannot reach it: %w\n"+
			"Hint: change to that directory, and pass `--storage.path .`", owner.Uid, err)
	}
	return nil
}
