package gossip_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/gossip"
)

// fixedState is a memberlist delegate whose application state never changes.
type fixedState struct {
	memberlist.Delegate
	state []byte
}

func (fixedState) NodeMeta(int) []byte             { return nil }
func (fixedState) GetBroadcasts(_, _ int) [][]byte { return nil }
func (d fixedState) LocalState(bool) []byte        { return d.state }

// pipeTransport is a memberlist transport that accepts connections from a channel.
type pipeTransport struct {
	memberlist.NodeAwareTransport
	conns chan net.Conn
}

func (pipeTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(10, 0, 0, 1), 9094, nil
}
func (pipeTransport) PacketCh() <-chan *memberlist.Packet { return nil }
func (p pipeTransport) StreamCh() <-chan net.Conn         { return p.conns }
func (pipeTransport) Shutdown() error                     { return nil }

func TestPullState(t *testing.T) {
	for name, c := range map[string]struct {
		label, pullLabel string
		compress, fails  bool
		size             int
	}{
		"plain":         {size: 100_000},
		"compressed":    {size: 100_000, compress: true, label: "a", pullLabel: "a"},
		"other cluster": {size: 1, label: "a", pullLabel: "b", fails: true},
		"too large":     {size: 25 << 20, compress: true, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				want, conns := bytes.Repeat([]byte{'x'}, c.size), make(chan net.Conn, 1)
				cfg := memberlist.DefaultLANConfig()
				cfg.Label, cfg.EnableCompression, cfg.LogOutput = c.label, c.compress, io.Discard
				cfg.Delegate, cfg.Transport = fixedState{state: want}, pipeTransport{conns: conns}
				list, err := memberlist.Create(cfg)
				if err != nil {
					t.Fatal(err)
				}
				defer list.Shutdown()
				client, server := net.Pipe()
				conns <- server
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				got, err := gossip.PullState(ctx, client, c.pullLabel)
				if (err != nil) != c.fails || err == nil && !bytes.Equal(got, want) {
					t.Errorf("got %d of %d bytes and the error %v; want an error: %t", len(got), c.size, err, c.fails)
				}
				synctest.Wait()
				if n := list.NumMembers(); n != 1 {
					t.Errorf("the other cluster has %d members, want 1", n)
				}
			})
		})
	}
}

// PullState does not encrypt, so a Tocsin node must reject it.
func TestUnencryptedGossipIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		var served atomic.Bool
		a := open(t, n, 1, nil, func(o *gossip.Options) { o.State = func() []byte { served.Store(true); return nil } })
		defer clustertest.Drain()
		defer a.stop()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		conn, err := n.Host("10.0.0.2").Dial(ctx, a.Address())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := gossip.PullState(ctx, conn, ""); err == nil || served.Load() {
			t.Errorf("PullState() = %v, and the node sent its state: %t; want a rejection", err, served.Load())
		}
	})
}
