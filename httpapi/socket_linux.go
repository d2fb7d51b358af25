package httpapi

import (
	"errors"
	"syscall"
)

// setSocketMode sets the mode of a socket before bind creates its file.
func setSocketMode(_, _ string, c syscall.RawConn) error {
	var err error
	cerr := c.Control(func(fd uintptr) { err = syscall.Fchmod(int(fd), socketMode) })
	return errors.Join(cerr, err)
}
