package transport_test

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/transport"
)

// fakeConn has an address and records whether it was closed.
type fakeConn struct {
	net.Conn
	host   string
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.host), Port: 1} }
func (c *fakeConn) Close() error         { c.closed = true; return nil }

func TestConnLimitEviction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const member, a, b, c = "10.0.0.1", "10.1.0.1", "10.1.0.2", "10.1.0.3"
		limit := transport.NewConnLimit(8, func(host string) bool { return host == member })
		add := func(host string, want bool) *fakeConn {
			t.Helper()
			time.Sleep(time.Millisecond) // no two connections are equally old
			x := &fakeConn{host: host}
			if got := limit.Add(x); got != want {
				t.Fatalf("Add(connection from %s) = %v, want %v", host, got, want)
			}
			return x
		}
		expectClosed := func(x *fakeConn, want bool) {
			t.Helper()
			if x.closed != want {
				t.Fatalf("a connection from %s is closed: %v, want %v", x.host, x.closed, want)
			}
		}
		first, second := add(a, true), add(a, true)
		add(a, true)
		add(a, true)
		add(a, false) // half of the slots are reserved for known hosts
		add(member, true)
		expectClosed(first, false)
		limit.Pin(first, true)
		fromB := add(b, true)      // host b has fewer connections than host a
		expectClosed(first, false) // the first connection is pinned
		expectClosed(second, true)
		limit.Pin(first, false)
		fromC := add(c, true)
		expectClosed(first, true) // the oldest connection of the busiest host

		add(b, false) // host a has two connections, and host b would then have as many
		time.Sleep(time.Second)
		add(c, true) // the oldest connection has been idle for minIdleTime
		expectClosed(fromB, false)
		expectClosed(fromC, false)
		limit.Remove(fromB)
		add(b, true)
		limit.Close()
		expectClosed(fromC, true)
		add(member, false)
	})
}
