package rollout

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
)

// Settings that are valid but cannot work are logged with their position.
func TestReadNewLogsWarnings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "c.yml")
	if err := os.WriteFile(file, []byte("route: {receiver: r}\nreceivers: [{name: r}]\n---\nroute: {receiver: other}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	if _, err := ReadNew(config.Paths{Main: file}, config.Options{}, new(Candidate), slog.New(slog.NewTextHandler(&log, nil))); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(log.String(), "level=WARN") || !strings.Contains(log.String(), file+":4:1") {
		t.Errorf("log = %q, want a warning with the position 4:1", log.String())
	}
}
