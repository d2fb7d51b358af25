package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestTLSFileIsFollowed: what is told of the file is at most ten seconds old.
func TestTLSFileIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := tlsFile{path: filepath.Join(t.TempDir(), "tls.yml")}
		go f.follow(t.Context())
		expect := func(want string) {
			t.Helper()
			time.Sleep(lookEvery)
			synctest.Wait()
			if got := f.wrong(); !strings.Contains(got, want) {
				t.Errorf("told is %q, want %q", got, want)
			}
		}
		expect("no such file")
		if err := os.WriteFile(f.path, []byte("{}"), 0o600); err != nil {
			t.Fatal(err)
		}
		expect("has no tls_server_config")
	})
}
