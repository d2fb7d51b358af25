package e2e_test

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"
)

// TestIdleConnections: 20 addresses hold 16 connections each to the port of every node, and
// say nothing. Founding and joining take no longer for that.
func TestIdleConnections(t *testing.T) {
	t.Parallel()
	s := newFounding(t, "i", "10.51.109")
	var from []net.IP
	for i := range 20 {
		s.lan.ip("addr", "add", s.lan.addr(100+i)+"/24", "dev", s.lan.bridge())
		from = append(from, net.ParseIP(s.lan.addr(100+i)))
	}
	for i := 1; i <= 3; i++ {
		hold(t, from, 16, s.lan.addr(10+i)+":9094")
	}
	config := guarded(s.hook.URL, secrets) // the third joins from an address that nobody was given
	s.launch(1, config, 1, 2)
	s.launch(2, config, 1, 2)
	if took := s.clusterAfter(20*time.Second, 2); took > 10*time.Second {
		t.Errorf("founding took %v", took)
	}
	s.launch(3, config, 1, 2)
	if took := s.clusterAfter(20*time.Second, 3); took > 10*time.Second {
		t.Errorf("joining took %v", took)
	}
	s.tell("page", 5*time.Second)
}

// hold opens each connections from each address to one, and another for each that is
// closed, until the test ends.
func hold(t *testing.T, from []net.IP, each int, to string) {
	var all sync.WaitGroup
	t.Cleanup(all.Wait) // t.Context() has ended by then
	for _, ip := range from {
		for range each {
			all.Go(func() {
				for t.Context().Err() == nil {
					holdOne(t.Context(), ip, to)
					time.Sleep(50 * time.Millisecond)
				}
			})
		}
	}
}

// holdOne says nothing on a connection until it is closed or ctx ends.
func holdOne(ctx context.Context, from net.IP, to string) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: from}, Timeout: time.Second}
	c, err := d.DialContext(ctx, "tcp", to)
	if err != nil {
		return
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	_, _ = c.Read(make([]byte, 1))
}
