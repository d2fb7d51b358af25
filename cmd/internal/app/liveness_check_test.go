package app

import (
	"context"
	"net"
	"testing"
	"time"
)

// The kernel keeps accepting connections for a stopped process, so a connection alone proves
// nothing.
func TestHungAPIIsNotAlive(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := probeListener(ctx, l.Addr(), ""); err == nil {
		t.Error("an API that does not respond counts as alive")
	}
}
