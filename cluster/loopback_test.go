package cluster_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/fsm"
	"tocsin/fsm/model"
	"tocsin/store"
)

// startOnLoopback starts three nodes over real TCP and UDP, with synced files.
func startOnLoopback(tb testing.TB) []*cluster.Node {
	tb.Helper()
	var nodes []*cluster.Node
	for i := range 3 {
		dir := tb.TempDir()
		state, err := store.OpenState(filepath.Join(dir, "state.db"), store.Options{})
		if err != nil {
			tb.Fatal(err)
		}
		local, err := store.OpenLocal(filepath.Join(dir, "local.db"), store.Options{})
		if err != nil {
			tb.Fatal(err)
		}
		machine, err := fsm.Open(fsm.Options{State: state})
		if err != nil {
			tb.Fatal(err)
		}
		opts := cluster.Options{DataDir: dir, GossipBind: "127.0.0.1:0", Machine: machine, Local: local}
		if i > 0 {
			opts.Peers = []string{nodes[0].Address()}
		}
		n, err := cluster.Open(opts)
		if err != nil {
			tb.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- n.Run(ctx) }()
		tb.Cleanup(func() {
			cancel()
			if err := <-done; err != nil {
				tb.Error(err)
			}
			_, _, _ = machine.Close(), local.Close(), state.Close()
		})
		startedAt := time.Now()
		select {
		case <-n.Ready():
			tb.Logf("node %d is ready after %v", i+1, time.Since(startedAt))
		case <-time.After(time.Minute):
			tb.Fatalf("node %d is not ready: %+v", i+1, n.Status())
		}
		nodes = append(nodes, n)
	}
	return nodes
}

var tokenCounter atomic.Uint64

func claimAndSettle(ctx context.Context, n *cluster.Node, k model.DeliveryKey) error {
	var tok model.Token
	binary.BigEndian.PutUint64(tok[:], tokenCounter.Add(1))
	var rev uint64
	if e, ok := n.Ledger.Entry(k); ok {
		rev = e.Rev
	}
	g, err := n.Ledger.Claim(ctx, model.ClaimRequest{Key: k, Token: tok, Node: n.ID(), BaseRev: rev, Firing: model.NewAlertSet(1, 2)})
	if err != nil || g.Denied != model.Granted {
		return fmt.Errorf("claim: %v %w", g.Denied, err)
	}
	return n.Ledger.Settle(ctx, model.Settlement{
		Key: k, Token: tok, Node: n.ID(), Firing: model.NewAlertSet(1, 2),
		Delivery: model.Delivery{ID: "d", Key: k, Node: n.ID(), Token: tok, Outcome: model.OutcomeSent},
	})
}

func TestThreeNodesOverLoopback(t *testing.T) {
	nodes := startOnLoopback(t)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for i, n := range nodes {
		if err := claimAndSettle(ctx, n, key(fmt.Sprint(i))); err != nil {
			t.Errorf("node %d: %v", i+1, err)
		}
		if p := n.Peers.ListPeers(); !slices.ContainsFunc(p, func(p model.Peer) bool { return p.ID == n.ID() && p.Raft == n.Address() && p.Gossip == p.Raft }) {
			t.Errorf("node %d lists %+v, want itself with Raft and gossip at %s", i+1, p, n.Address())
		}
	}
}

// BenchmarkClaims claims and settles on all three nodes, 64 at a time on each.
func BenchmarkClaims(b *testing.B) {
	for _, concurrency := range []int{1, 64} {
		b.Run(fmt.Sprintf("at-a-time=%d", concurrency), func(b *testing.B) {
			nodes := startOnLoopback(b)
			b.ResetTimer()
			var next atomic.Int64
			var wg sync.WaitGroup
			for i, n := range nodes {
				for range concurrency {
					wg.Go(func() {
						for {
							c := next.Add(1)
							if c > int64(b.N) {
								return
							}
							ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
							if err := claimAndSettle(ctx, n, key(fmt.Sprintf("%d/%d", i, c))); err != nil {
								b.Error(err)
							}
							cancel()
						}
					})
				}
			}
			wg.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "deliveries/s")
		})
	}
}
