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
		w := transport.NewConnLimit(8, func(host string) bool { return host == member })
		enter := func(host string, want bool) *fakeConn {
			t.Helper()
			x := &fakeConn{host: host}
			if got := w.Add(x); got != want {
				t.Fatalf("%s got a slot: %v, want %v", host, got, want)
			}
			return x
		}
		closed := func(x *fakeConn, want bool) {
			t.Helper()
			if x.closed != want {
				t.Fatalf("a connection from %s is closed: %v, want %v", x.host, x.closed, want)
			}
		}
		first, second := enter(a, true), enter(a, true)
		enter(a, true)
		enter(a, true)
		enter(a, false) // half of the slots are reserved for known hosts
		enter(member, true)
		closed(first, false)
		time.Sleep(time.Millisecond)
		w.Pin(first, true)
		fromB := enter(b, true) // b has fewer connections than a
		closed(first, false)    // it is pinned
		w.Pin(first, false)
		fromC := enter(c, true)
		if !first.closed && !second.closed {
			t.Error("the oldest connection of the busiest host was not evicted")
		}
		enter(b, false) // a has two, b would have two
		time.Sleep(time.Second)
		enter(c, true) // the oldest connection has been idle for minIdleTime
		closed(fromB, false)
		closed(fromC, false)
		w.Remove(fromB)
		enter(b, true)
		w.Close()
		closed(fromC, true)
		enter(member, false)
	})
}
