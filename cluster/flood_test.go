package cluster_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"tocsin/cluster/transport"
)

// flood keeps 16 idle connections from each of 20 machines open to the target node. Of the 16, four
// send nothing, four send one byte of gossip, four complete a handshake for enrollment, and four
// complete a handshake for RPC. Closed connections are reopened until stop is called.
func (h *harness) flood(target int) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for i := range 20 {
		d := transport.Dialer{Dial: h.net.Host(ip(100 + i)).Dial, TLS: func(string) (*tls.Config, error) {
			return &tls.Config{InsecureSkipVerify: true}, nil
		}}
		for j := range 16 {
			wg.Go(func() {
				for ctx.Err() == nil {
					holdIdleConn(ctx, d, ip(target)+":9094", j%4)
					select {
					case <-ctx.Done():
					case <-time.After(time.Second):
					}
				}
			})
		}
	}
	return func() { cancel(); wg.Wait() }
}

// holdIdleConn opens a connection and waits until it is closed. kind, from 0 to 3, selects one of
// the four behaviors listed at flood.
func holdIdleConn(ctx context.Context, d transport.Dialer, address string, kind int) {
	var c net.Conn
	var err error
	switch kind {
	case 0, 1:
		if c, err = d.Dial(ctx, address); err == nil && kind == 1 {
			_, _ = c.Write([]byte{10})
		}
	case 2:
		c, err = d.Connect(ctx, address, transport.ProtocolEnroll)
	default:
		c, err = d.Connect(ctx, address, transport.ProtocolRPC)
	}
	if err != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	_, _ = io.Copy(io.Discard, c)
	_ = c.Close()
}

// Idle connections from untrusted hosts do not keep nodes from bootstrapping, joining or
// restarting.
func TestConnectionFlood(t *testing.T) {
	inBubble(t, func(h *harness) {
		for i := 1; i <= 3; i++ {
			defer h.flood(i)()
		}
		time.Sleep(time.Second)
		auth := withSecrets("a", "b", "c")
		nodes := h.startThreeNodes(auth, withPeers(4))
		time.Sleep(2 * time.Second)
		nodes = append(nodes, h.start(4, auth, withPeers(1, 2, 3)))
		h.waitFor(10*time.Second, "a new node joins", nodes[3].isReady)
		nodes[2].stop()
		time.Sleep(2 * time.Second)
		nodes[2] = h.start(3, auth, withPeers(1, 2, 3))
		h.waitFor(10*time.Second, "a node comes back", nodes[2].isReady)
		stopAll(nodes...)
	})
}
