// Package netaddr takes hosts and IP addresses out of the addresses of package net.
package netaddr

import (
	"net"
	"net/netip"
)

// Host returns an address without its port.
func Host(a net.Addr) string {
	if a == nil {
		return ""
	}
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	return host
}

// InterfaceIPs returns the IP addresses in a result of [net.InterfaceAddrs].
func InterfaceIPs(interfaces []net.Addr) (ips []netip.Addr) {
	for _, a := range interfaces {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			ips = append(ips, p.Addr().Unmap())
		}
	}
	return ips
}
