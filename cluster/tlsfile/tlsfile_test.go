package tlsfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRunRefreshesProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := New(filepath.Join(t.TempDir(), "tls.yml"))
		go f.Run(t.Context())
		expect := func(want string) {
			t.Helper()
			time.Sleep(checkInterval)
			synctest.Wait()
			if got := f.Problem(); !strings.Contains(got, want) {
				t.Errorf("Problem() = %q, want %q", got, want)
			}
		}
		expect("no such file")
		if err := os.WriteFile(f.path, []byte("{}"), 0o600); err != nil {
			t.Fatal(err)
		}
		expect("has no tls_server_config")
	})
}
