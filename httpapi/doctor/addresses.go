package doctor

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// checkAdvertisedAddress reports advertised addresses that other nodes cannot use.
func checkAdvertisedAddress(rep *report, n *Facts, all []*Facts) {
	if !n.Cluster.Enabled {
		return
	}
	name := n.name()
	ip, err := netip.ParseAddrPort(n.Self.Gossip)
	if err != nil {
		return
	}
	reason := ""
	switch host := ip.Addr(); {
	case host.IsUnspecified():
		reason = "which is not the address of any machine"
	case host.IsLoopback() && !allLoopback(all):
		reason = "which is a loopback address"
	case host.IsLinkLocalUnicast():
		reason = "which is a link-local address"
	case host.IsMulticast():
		reason = "which is a multicast address"
	}
	if reason != "" {
		rep.fail(CheckAddress, name, fmt.Sprintf("the node advertises %s, %s", n.Self.Gossip, reason),
			fmt.Sprintf("start it with --cluster.advertise-address=IP:PORT, "+
				"using an address that the other nodes can reach (its machine has %s)", strings.Join(routableAddresses(n.OwnAddresses), ", ")))
		return
	}
	if !slices.Contains(n.OwnAddresses, ip.Addr().String()) && unreachableFromAll(n, all) {
		rep.fail(CheckAddress, name,
			fmt.Sprintf("the node advertises %s, which is not an address of its machine, and the other nodes cannot reach it there", n.Self.Gossip),
			fmt.Sprintf("restart it to detect its machine's address again (%s); "+
				"if the address is set by a flag, or the node is behind NAT, correct --cluster.advertise-address",
				strings.Join(routableAddresses(n.OwnAddresses), ", ")))
	}
	rep.okIfUnreported(CheckAddress, name, n.Self.Gossip)
}

// allLoopback reports whether every node advertises a loopback address. That is normal for a
// cluster on a single machine.
func allLoopback(all []*Facts) bool {
	for _, n := range all {
		for _, p := range n.Peers {
			if ip, err := netip.ParseAddrPort(p.Gossip); err != nil || !ip.Addr().IsLoopback() {
				return false
			}
		}
		if ip, err := netip.ParseAddrPort(n.Self.Gossip); err != nil || !ip.Addr().IsLoopback() {
			return false
		}
	}
	return true
}

// routableAddresses returns the addresses that other machines may be able to reach, for use in a
// message.
func routableAddresses(addresses []string) []string {
	var out []string
	for _, s := range addresses {
		if ip, err := netip.ParseAddr(s); err == nil && !ip.IsLoopback() && !ip.IsLinkLocalUnicast() {
			out = append(out, s)
		}
	}
	if len(out) == 0 {
		return []string{"only loopback addresses"}
	}
	return out
}

// unreachableFromAll reports whether n's cluster port was probed at least once, and every probe
// failed.
func unreachableFromAll(n *Facts, all []*Facts) bool {
	probed := false
	for _, prober := range all {
		for _, p := range prober.Peers {
			if p.ID != string(n.Node.ID) {
				continue
			}
			if p.TCP == "" {
				return false
			}
			probed = true
		}
	}
	return probed
}

// OwnAddresses returns the IP addresses of this machine, sorted.
func OwnAddresses() []string {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	var out []string
	for _, a := range addresses {
		ip, _, _ := strings.Cut(a.String(), "/")
		out = append(out, ip)
	}
	slices.Sort(out)
	return out
}
