//go:build unix

package configdir

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"tocsin/fsm/model"
)

// The pipe stands in for a device, which only root can create.
func TestWriteReplacesOnlyRegularFiles(t *testing.T) {
	dir := t.TempDir()
	main := filepath.Join(dir, "am.yml")
	if err := syscall.Mkfifo(main, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Write(dir, "am.yml", &model.ConfigVersion{YAML: []byte(mainYAML)}, false)
	if info, statErr := os.Lstat(main); err == nil || statErr != nil || info.Mode().Type() != fs.ModeNamedPipe {
		t.Errorf("Write() = %v, and left %v (%v); want an error, and the pipe", err, info, statErr)
	}
}
