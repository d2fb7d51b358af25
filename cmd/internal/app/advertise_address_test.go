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

func TestAddressWithoutNetwork(t *testing.T) {
	down := func(netip.Addr) netip.Addr { return netip.Addr{} }
	moved := func(netip.Addr) netip.Addr { return netip.MustParseAddr("10.0.0.9") }
	if got := addressWithoutNetwork("10.0.0.2:9094", down); got.String() != "10.0.0.2" {
		t.Errorf("a member without a network advertises %v, want its recorded address", got)
	}
	if got := addressWithoutNetwork("10.0.0.2:9094", moved); got.IsValid() {
		t.Errorf("a member with a new address advertises %v, want its recorded address to be dropped", got)
	}
	if got := addressWithoutNetwork("", down); got.IsValid() {
		t.Errorf("a new node advertises %v, want no address", got)
	}
}
