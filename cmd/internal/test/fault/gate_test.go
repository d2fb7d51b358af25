//go:build system

package fault_test

import (
	"net"
	"testing"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

// TestGate checks that a dial to a shut gate hangs and is visible to Dialing, and that it completes
// after Open even if its process is paused.
func TestGate(t *testing.T) {
	t.Parallel()
	c, other := startChild(t), startChild(t)
	g, err := fault.NewGate("127.0.0.1:0")
	noError(t, err)
	t.Cleanup(func() { _ = g.Close() })
	if pid, err := g.Dialing(other.pid(), c.pid()); pid != 0 || err != nil {
		t.Errorf("Dialing() = %d, %v before any dial, want 0", pid, err)
	}
	c.send("dial %s", g.Addr())
	var pid int
	testkit.Eventually(5*time.Second, time.Millisecond, func() bool {
		pid, err = g.Dialing(other.pid(), c.pid())
		return pid != 0 || err != nil
	})
	if pid != c.pid() || err != nil {
		t.Fatalf("Dialing() = %d, %v; want %d", pid, err, c.pid())
	}
	if got, ok := c.receive(1500 * time.Millisecond); ok {
		t.Fatalf("a dial to a shut gate returned %q, want it to block", got)
	}
	noError(t, fault.Pause(c.pid()))
	g.Open()
	arrived := make(chan net.Addr)
	go func() {
		defer close(arrived)
		for {
			conn, err := g.Accept()
			if err != nil {
				return
			}
			arrived <- conn.RemoteAddr()
			_ = conn.Close()
		}
	}()
	// The first connections are those that filled the backlog. The last connection is from the
	// paused process, because the kernel keeps retransmitting its SYN.
	quiet := false
	for n := 0; !quiet; {
		select {
		case <-arrived:
			n++
		case <-time.After(5 * time.Second):
			quiet = true
			if n < 2 {
				t.Errorf("accepted %d connections, want at least 2: those that filled the backlog, and one from the paused process", n)
			}
		}
	}
	check(t, fault.Resume(c.pid()))
	if got, _ := c.receive(10 * time.Second); got != responseFor(nil) {
		t.Errorf("after Open, the dial returned %q, want success", got)
	}
	check(t, g.Close())
	for range arrived {
	}
}

func TestGateNeedsAnAddress(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"", "localhost:1", "203.0.113.1:1"} {
		if g, err := fault.NewGate(address); err == nil {
			t.Errorf("NewGate(%q) succeeded", address)
			_ = g.Close()
		}
	}
}
