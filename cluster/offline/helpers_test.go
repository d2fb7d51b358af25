package offline_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"tocsin/cluster/gossip"
	"tocsin/cluster/offline"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

// node is one node's Deliveries. It starts without a quorum.
type node struct {
	*offline.Deliveries
	id     model.NodeID
	ledger *fakeLedger
	peers  *fakePeers
}

func newNode(t testing.TB, id model.NodeID) *node {
	t.Helper()
	n := &node{id: id, ledger: &fakeLedger{Log: fsmtest.NewLog(t)}, peers: &fakePeers{}}
	n.ledger.Bootstrap("cluster")
	var err error
	n.Deliveries, err = offline.Open(offline.Options{
		Self: id, Machine: n.ledger.Machine, Ledger: n.ledger, Peers: n.peers, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// run starts Run, and returns a function that stops it.
func (n *node) run() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { n.Run(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// send records a notification for a group as a sender does, and returns the final overlay. The
// sequence numbers seq and seq+1 are used.
func (n *node) send(t testing.TB, group int, seq uint64) model.Overlay {
	key := model.DeliveryKey{Group: fmt.Sprintf(`{}:{svc="s%d"}`, group), Receiver: "team", Integration: "webhook/1"}
	alerts := model.NewAlertSet(1, 2, 3, 4)
	o := model.Overlay{
		Key: key, Origin: n.id, Epoch: 1, Seq: seq, Maybe: alerts,
		Delivery: model.Delivery{ID: fmt.Sprint("d", seq), Key: key, Node: n.id, Degraded: true, Firing: uint32(len(alerts))},
	}
	if err := n.Keep(o); err != nil {
		t.Fatal(err)
	}
	o.Seq++
	o.Must, o.Maybe = alerts, nil
	o.Delivery.Outcome = model.OutcomeSent
	n.Announce(o)
	return o
}

// fakeLedger is the ledger of a follower.
type fakeLedger struct {
	*fsmtest.Log
	quorum atomic.Bool
}

func (l *fakeLedger) HasQuorum() bool           { return l.quorum.Load() }
func (*fakeLedger) IsLeader() bool              { return false }
func (*fakeLedger) HasMember(model.NodeID) bool { return true }

// fakePeers has one live node, which gets no gossip. It records the overlays that are sent to that node.
type fakePeers struct {
	offline.Peers
	sent [][]byte
}

func (*fakePeers) Members() []gossip.Member {
	return []gossip.Member{{Alive: true, Meta: gossip.Meta{ID: "c", Raft: "10.0.0.3:9094"}}}
}

func (*fakePeers) Broadcast(string, []byte) {}

func (p *fakePeers) Send(_ context.Context, _ string, overlay []byte) error {
	p.sent = append(p.sent, overlay)
	return nil
}
