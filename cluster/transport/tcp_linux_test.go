package transport_test

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"tocsin/cluster/transport"
)

// Both ends of a connection between nodes send packets that fit the smallest MTU of IPv6, even on
// loopback, whose MTU is 65,536.
func TestSegmentsAreSmall(t *testing.T) {
	const limit = 1280 - 40 - 20 // less the headers of IPv6 and TCP
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialed, err := transport.DialTCP(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer dialed.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	for name, c := range map[string]net.Conn{"dialed": dialed, "accepted": accepted} {
		raw, err := c.(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		err = raw.Control(func(fd uintptr) {
			if size, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG); err != nil || size > limit {
				t.Errorf("%s connection: segment size = %d, %v; want at most %d", name, size, err, limit)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
