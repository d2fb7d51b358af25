//go:build linux

package fault

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
)

// ErrUnsupported means that the machine or the user's privileges do not allow a fault.
var ErrUnsupported = errors.New("this machine does not allow the fault")

// unsupported wraps ErrUnsupported with the operation and its cause.
func unsupported(operation string, cause error) error {
	return fmt.Errorf("%s: %w: %w", operation, ErrUnsupported, cause)
}

// lookTool returns the path of a program. It also searches the sbin directories, which may not be
// in PATH.
func lookTool(name string) (string, error) {
	path, err := exec.LookPath(name)
	for _, dir := range []string{"/usr/sbin", "/sbin"} {
		if err != nil {
			path, err = exec.LookPath(filepath.Join(dir, name))
		}
	}
	if err != nil {
		return "", unsupported("find "+name, err)
	}
	return path, nil
}
