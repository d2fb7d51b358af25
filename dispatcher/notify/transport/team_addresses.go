package transport

import (
	"errors"
	"net/netip"
	"slices"
	"syscall"
)

var errForbiddenAddress = errors.New("a team's receiver cannot connect to the node's own machine or to a cloud's metadata service; " +
	"for the machine, see local_receivers in `tocsin help teams`")

// metadataServices lists the addresses at which cloud providers serve credentials. Link-local
// addresses are omitted, because checkTeamAddress rejects all of them.
var metadataServices = []netip.Prefix{
	netip.MustParsePrefix("fd00:ec2::/32"),          // AWS
	netip.MustParsePrefix("fd20:ce::254/128"),       // Google Cloud
	netip.MustParsePrefix("168.63.129.16/32"),       // Azure
	netip.MustParsePrefix("100.100.100.200/32"),     // Alibaba Cloud
	netip.MustParsePrefix("192.0.0.192/32"),         // Oracle Cloud
	netip.MustParsePrefix("fd00:c1::a9fe:a9fe/128"), // Oracle Cloud
	netip.MustParsePrefix("fd00:42::42/128"),        // Scaleway
	netip.MustParsePrefix("fd00:a9fe:a9fe::1/128"),  // Akamai
}

// nat64 is the prefix of IPv6 addresses that embed an IPv4 address in their last four bytes (RFC
// 6052).
var nat64 = netip.MustParsePrefix("64:ff9b::/96")

// checkTeamAddress rejects the addresses that a team's receiver may not connect to, such as
// metadata services and loopback. Loopback is dangerous because services often trust every caller
// on it. The check runs after name resolution, for each address that is dialed.
func checkTeamAddress(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	ip := to.Addr().WithZone("").Unmap()
	if nat64.Contains(ip) {
		ip = netip.AddrFrom4([4]byte(ip.AsSlice()[12:]))
	}
	if err != nil || !ip.IsGlobalUnicast() || slices.ContainsFunc(metadataServices, func(p netip.Prefix) bool { return p.Contains(ip) }) {
		return errForbiddenAddress
	}
	return nil
}
