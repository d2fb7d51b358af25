package peers

import (
	"net"
	"testing"
)

func TestListensAt(t *testing.T) {
	interfaces := []net.Addr{
		&net.IPNet{IP: net.IPv4(127, 0, 0, 1), Mask: net.CIDRMask(8, 32)},
		&net.IPNet{IP: net.IPv4(10, 0, 0, 2), Mask: net.CIDRMask(24, 32)},
	}
	for _, c := range []struct {
		bind, address string
		want          bool
	}{
		{"0.0.0.0:9094", "10.0.0.2:9094", true},
		{":9094", "127.0.1.1:9094", true},
		{"0.0.0.0:9094", "0.0.0.0:9094", true},
		{"0.0.0.0:9094", "0.0.0.0:9095", false},
		{"0.0.0.0:9094", "10.0.0.3:9094", false},
		{"0.0.0.0:9094", "10.0.0.2:9095", false},
		{"127.0.0.1:9094", "127.0.1.1:9094", false},
		{"10.0.0.2:9094", "10.0.0.2:9095", false},
		{"", "10.0.0.2:9094", false},
	} {
		if got := listensAt(c.bind, c.address, interfaces); got != c.want {
			t.Errorf("listensAt(%q, %q) = %v, want %v", c.bind, c.address, got, c.want)
		}
	}
}
