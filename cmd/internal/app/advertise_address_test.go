package app

import (
	"net"
	"net/netip"
	"testing"
)

func TestAdvertisedHost(t *testing.T) {
	cidr := func(texts ...string) (out []net.Addr) {
		for _, text := range texts {
			ip, n, err := net.ParseCIDR(text)
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, &net.IPNet{IP: ip, Mask: n.Mask})
		}
		return out
	}
	machine := cidr("127.0.0.1/8", "::1/128", "203.0.113.7/24", "fd00::7/64", "10.1.2.3/8")
	for _, c := range []struct {
		advertise, bind string
		interfaces      []net.Addr
		want            string
	}{
		{"10.9.9.9:9094", "0.0.0.0:9093", machine, "10.9.9.9"},
		{":9094", "0.0.0.0:9093", machine, "10.1.2.3"},
		{"", "127.0.0.1:9093", machine, "127.0.0.1"},
		{"", "alerts.example.com:9093", machine, "alerts.example.com"},
		{"", ":9093", machine, "10.1.2.3"},
		{"", "[::]:9093", machine, "10.1.2.3"},
		{"", "0.0.0.0:9093", cidr("203.0.113.7/24", "fd00::7/64"), "fd00::7"},
		{"", "0.0.0.0:9093", cidr("127.0.0.1/8", "203.0.113.7/24"), "127.0.0.1"},
		{"", "0.0.0.0:9093", nil, ""},
	} {
		if got := advertisedHost(c.advertise, c.bind, c.interfaces); got != c.want {
			t.Errorf("advertisedHost(%q, %q, %v) = %q, want %q", c.advertise, c.bind, c.interfaces, got, c.want)
		}
	}
}

func TestAddressFacingPeers(t *testing.T) {
	ips := func(texts ...string) (out []netip.Addr) {
		for _, text := range texts {
			out = append(out, netip.MustParseAddr(text))
		}
		return out
	}
	localIPs := ips("127.0.0.1", "172.17.0.1", "10.1.2.3", "203.0.113.7")
	source := func(to netip.Addr) netip.Addr {
		switch {
		case to.Is6():
			return netip.Addr{} // no route
		case to.IsPrivate():
			return netip.MustParseAddr("10.1.2.3")
		default:
			return netip.MustParseAddr("203.0.113.7")
		}
	}
	for _, c := range []struct {
		peers []netip.Addr
		want  string
	}{
		{ips("10.9.9.9", "203.0.113.7", "10.8.8.8"), "203.0.113.7"}, // this machine is one of the peers
		{ips("10.9.9.9", "10.8.8.8"), "10.1.2.3"},
		{ips("127.0.1.1", "fd00::7", "198.51.100.1"), "203.0.113.7"}, // Debian maps the host name to 127.0.1.1
		{ips("127.0.0.1"), "invalid IP"},
		{nil, "invalid IP"},
	} {
		if got := addressFacingPeers(c.peers, localIPs, source).String(); got != c.want {
			t.Errorf("addressFacingPeers(%v) = %s, want %s", c.peers, got, c.want)
		}
	}
}

func TestKeptAddress(t *testing.T) {
	down := func(netip.Addr) netip.Addr { return netip.Addr{} }
	up := func(netip.Addr) netip.Addr { return netip.MustParseAddr("192.168.1.15") }
	local := []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("192.168.1.15"), netip.MustParseAddr("10.0.0.2")}
	for name, c := range map[string]struct {
		recorded string
		source   func(netip.Addr) netip.Addr
		kept     bool
	}{
		"the network is still starting": {"10.0.0.3:9094", down, true},
		"only DNS is down":              {"10.0.0.2:9094", up, true},
		"the machine has a new address": {"10.0.0.3:9094", up, false},
		"the record is a loopback IP":   {"127.0.0.1:9094", up, false},
		"the node is new":               {"", down, false},
	} {
		if got := keptAddress(c.recorded, local, c.source); got.IsValid() != c.kept || c.kept && got.String()+":9094" != c.recorded {
			t.Errorf("%s: got %v, want the record %q to be kept: %t", name, got, c.recorded, c.kept)
		}
	}
}

func TestPreferredIPVersion(t *testing.T) {
	own4, own6 := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")
	peer4, peer6 := netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("fd00::2")
	source := func(to netip.Addr) netip.Addr {
		if to.Is4() {
			return own4
		}
		return own6
	}
	for name, c := range map[string]struct {
		peers    []netip.Addr
		recorded string
		want     netip.Addr
	}{
		"new node":                     {[]netip.Addr{own6, own4, peer6, peer4}, "", own4},
		"new node that is not listed":  {[]netip.Addr{peer6, peer4}, "", own4},
		"new node, only IPv6":          {[]netip.Addr{own6, peer6}, "", own6},
		"IPv4 member":                  {[]netip.Addr{own6, own4}, "10.0.0.1:9094", own4},
		"IPv6 member":                  {[]netip.Addr{own4, own6}, "[fd00::1]:9094", own6},
		"IPv6 member at a new address": {[]netip.Addr{peer4, peer6}, "[fd00::7]:9094", own6},
		"IPv6 member, only IPv4":       {[]netip.Addr{own4, peer4}, "[fd00::1]:9094", own4},
	} {
		if got := addressFacingPeers(preferredFirst(c.peers, c.recorded), []netip.Addr{own4, own6}, source); got != c.want {
			t.Errorf("%s: advertises %v, want %v", name, got, c.want)
		}
	}
}
