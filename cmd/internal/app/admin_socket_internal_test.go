package app

import (
	"net"
	"os"
	"testing"
)

func TestAdminSocketIsInTheRuntimeDirectory(t *testing.T) {
	t.Chdir(t.TempDir()) // a socket's path must be short
	if err := os.Mkdir("run", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"moved.sock", "missing/admin.sock", "moved.sock", "run/admin.sock"} {
		l, err := listenAdminSocket(path, "run")
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		if c, err := net.Dial("unix", "run/admin.sock"); err != nil {
			t.Errorf("%s: the socket is not in the runtime directory: %v", path, err)
		} else {
			c.Close()
		}
		l.Close()
	}
}
