//go:build system

package chaos

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestSwitch checks each link fault on real connections. A fault with no effect would make every
// scenario pass.
func TestSwitch(t *testing.T) {
	sw, a, b := twoHosts(t)
	cases := []struct {
		name string
		link Link
		open [2]bool // whether the web port and the cluster port accept connections
		udp  bool
	}{
		{"no fault", Link{}, [2]bool{true, true}, true},
		{"cut", Link{Cut: true}, [2]bool{}, false},
		{"no UDP", Link{Block: UDP}, [2]bool{true, true}, false},
		{"no TCP between nodes", Link{Block: ClusterTCP}, [2]bool{true, false}, true},
		{"100% loss", Link{Loss: 1}, [2]bool{}, false},
		{"slow", Link{Delay: 50 * time.Millisecond}, [2]bool{true, true}, true},
		{"fault removed", Link{}, [2]bool{true, true}, true},
	}
	for _, c := range cases {
		sw.SetBoth(a.Octet, b.Octet, c.link)
		for i, port := range []int{webPort, nodePort} {
			if took, ok := connects(t, a, b, port, c.open[i]); ok != c.open[i] || ok && took < 2*c.link.Delay {
				t.Errorf("%s: port %d: connected %v after %v, want %v", c.name, port, ok, took, c.open[i])
			}
		}
		if ok := datagramArrives(t, a, b, c.udp); ok != c.udp {
			t.Errorf("%s: a datagram arrived: %v, want %v", c.name, ok, c.udp)
		}
	}
	sw.Set(b.Octet, a.Octet, Link{Cut: true})
	if _, ok := connects(t, a, b, webPort, false); ok {
		t.Error("a TCP connection succeeded, although the return direction is cut")
	}
	if !datagramArrives(t, a, b, true) {
		t.Error("a datagram did not arrive although only the return direction is cut")
	}
}

// twoHosts creates two hosts on a switch. The second host accepts connections.
func twoHosts(t *testing.T) (*Switch, *Host, *Host) {
	t.Helper()
	testkit.NeedRoot(t)
	testkit.NeedTool(t, "ip")
	sw := newSwitch()
	t.Cleanup(sw.close)
	var hosts []*Host
	for i := range 2 {
		h, err := sw.newHost(t.Context(), "w", fmt.Sprintf("h%d", i), byte(1+i), []byte{1, 2})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(h.remove)
		hosts = append(hosts, h)
	}
	for _, port := range []int{webPort, nodePort} {
		l, err := hosts[1].Listen(port)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				_ = c.Close()
			}
		}()
	}
	return sw, hosts[0], hosts[1]
}

// waitTime returns how long to wait for traffic: long if it is expected to arrive, and briefly if
// not.
func waitTime(expected bool) time.Duration {
	if expected {
		return 10 * time.Second
	}
	return 400 * time.Millisecond
}

// connects reports whether a connection succeeds, and how long it took.
func connects(t *testing.T, from, to *Host, port int, expected bool) (time.Duration, bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTime(expected))
	defer cancel()
	start := time.Now()
	c, err := from.Dial(ctx, "tcp", fmt.Sprintf("%s:%d", to.Addr(), port))
	if err != nil {
		return 0, false
	}
	_ = c.Close()
	return time.Since(start), true
}

// datagramArrives sends a datagram to the cluster port and reports whether it arrives.
func datagramArrives(t *testing.T, from, to *Host, expected bool) bool {
	t.Helper()
	var in, out *net.UDPConn
	open := func(h *Host, c **net.UDPConn, port int) {
		err := h.inNamespace(func() (err error) {
			*c, err = net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(h.Addr()), Port: port})
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	open(to, &in, nodePort)
	defer in.Close()
	open(from, &out, 0)
	defer out.Close()
	if _, err := out.WriteTo([]byte("x"), in.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	if err := in.SetReadDeadline(time.Now().Add(waitTime(expected))); err != nil {
		t.Fatal(err)
	}
	_, _, err := in.ReadFrom(make([]byte, 9))
	return err == nil
}
