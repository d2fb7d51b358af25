package machines_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// address returns the address with the given last byte on the test network.
func address(last int) string { return fmt.Sprint("10.77.0.", last) }

// createBridge creates the test network, with the test at address .1.
func createBridge(t *testing.T) {
	t.Helper()
	ip(t, "link", "add", "lan", "address", "02:00:00:00:00:01", "type", "bridge") // without a fixed MAC address, adding a port could change it
	t.Cleanup(func() { ip(t, "link", "del", "lan") })
	ip(t, "link", "set", "lan", "up")
	ip(t, "addr", "add", address(1)+"/24", "dev", "lan")
}

// connectHost creates a network namespace and connects it to the bridge.
func connectHost(t *testing.T, name, addr string) {
	t.Helper()
	ip(t, "netns", "add", name)
	t.Cleanup(func() { ip(t, "netns", "del", name) })
	ip(t, "link", "add", "to-"+name, "type", "veth", "peer", "name", "eth0", "netns", name)
	ip(t, "link", "set", "to-"+name, "master", "lan", "up")
	ip(t, "-n", name, "link", "set", "lo", "up")
	ip(t, "-n", name, "addr", "add", addr+"/24", "dev", "eth0")
	ip(t, "-n", name, "link", "set", "eth0", "up")
}

func ip(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}
