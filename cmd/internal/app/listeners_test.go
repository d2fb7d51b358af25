package app

import (
	"errors"
	"testing"
)

func TestListenWebFailsIfAnyAddressFails(t *testing.T) {
	t.Parallel()
	taken, err := listenOne("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, bad := range []string{taken.Addr().String(), "vsock://", "vsock://:x"} {
		if _, err := listenWeb(WebSettings{ListenAddresses: []string{"127.0.0.1:0", bad}}); err == nil {
			t.Errorf("listenWeb with the address %s succeeded, want an error", bad)
		}
	}
	if _, err := listenWeb(WebSettings{SystemdSocket: true}); !errors.Is(err, errNoSystemdSockets) {
		t.Errorf("listenWeb without sockets from systemd = %v, want errNoSystemdSockets", err)
	}
}
