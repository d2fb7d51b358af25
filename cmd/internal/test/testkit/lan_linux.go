package testkit

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// LAN is a private network that connects hosts through a bridge. Each host is a network namespace.
// The test itself has the address that ends in .1.
type LAN struct {
	t      testing.TB
	name   string // at most three characters, because interface names are limited in length
	prefix string // the first three bytes of its addresses, such as 203.0.113
}

// NewLAN creates a network without hosts, and removes it when the test ends. It needs root.
func NewLAN(t testing.TB, name, prefix string) *LAN {
	t.Helper()
	NeedRoot(t)
	NeedTool(t, "ip")
	l := &LAN{t: t, name: name, prefix: prefix}
	// A bridge without a fixed MAC address uses the lowest address of its ports. Adding a host could
	// then change it, and other hosts would use the old address until their ARP entries expire.
	l.RunIP("link", "add", l.Bridge(), "address", "02:00:00:00:00:01", "type", "bridge")
	l.RunIP("link", "set", l.Bridge(), "up")
	l.RunIP("addr", "add", l.Addr(1)+"/24", "dev", l.Bridge())
	t.Cleanup(func() { l.RunIP("link", "del", l.Bridge()) })
	return l
}

// Name returns the network's name, which is also the name of the nftables table that Heal deletes.
func (l *LAN) Name() string { return l.name }

// Bridge returns the name of the bridge interface.
func (l *LAN) Bridge() string { return "br-" + l.name }

// Port returns the name of the bridge port that a host is connected to.
func (l *LAN) Port(host string) string { return l.name + "-p" + host }

// Namespace returns the name of a host's network namespace.
func (l *LAN) Namespace(host string) string { return l.name + "-" + host }

// Addr returns the address with the given last byte.
func (l *LAN) Addr(lastOctet int) string { return fmt.Sprintf("%s.%d", l.prefix, lastOctet) }

// AddHost creates a host. It returns a command prefix that runs a command on that host.
func (l *LAN) AddHost(name string, lastOctet int) []string {
	l.t.Helper()
	ns, port := l.Namespace(name), l.Port(name)
	l.RunIP("netns", "add", ns)
	l.t.Cleanup(func() { l.RunIP("netns", "del", ns) })
	l.RunIP("link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", ns)
	l.t.Cleanup(func() { l.RunIP("link", "del", port) }) // the link briefly outlives the namespace, and -count reuses its name
	l.RunIP("link", "set", port, "master", l.Bridge(), "up")
	l.RunIP("-n", ns, "link", "set", "lo", "up")
	l.RunIP("-n", ns, "addr", "add", l.Addr(lastOctet)+"/24", "dev", "eth0")
	l.RunIP("-n", ns, "link", "set", "eth0", "up")
	return []string{"ip", "netns", "exec", ns}
}

// RunIP runs the ip command, and fails the test on error.
func (l *LAN) RunIP(args ...string) {
	l.t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		l.t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// Partition drops all packets between two hosts, in both directions.
func (l *LAN) Partition(a, b string) {
	l.t.Helper()
	l.RunNFT(fmt.Sprintf("add table bridge %[1]s\n"+
		"add chain bridge %[1]s cut { type filter hook forward priority 0; }\n"+
		"add rule bridge %[1]s cut iifname %[2]s oifname %[3]s drop\n"+
		"add rule bridge %[1]s cut iifname %[3]s oifname %[2]s drop\n", l.name, l.Port(a), l.Port(b)))
}

// Heal removes all packet filters.
func (l *LAN) Heal() {
	l.t.Helper()
	l.RunNFT("delete table bridge " + l.name + "\n")
}

// RunNFT runs an nftables script, and fails the test on error.
func (l *LAN) RunNFT(script string) {
	l.t.Helper()
	cmd := exec.Command(NeedTool(l.t, "nft"), "-f", "-")
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		l.t.Fatalf("nft: %v: %s\n%s", err, out, script)
	}
}
