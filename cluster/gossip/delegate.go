package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"tocsin/fsm/model"
)

// errOtherCluster makes memberlist ignore a node.
var errOtherCluster = errors.New("node of another cluster")

// delegate is what memberlist calls. It must not block, and most of it is
// called with memberlist's own lock held, so it never calls memberlist.
type delegate struct{ g *Gossip }

var (
	_ memberlist.Delegate         = (*delegate)(nil)
	_ memberlist.EventDelegate    = (*delegate)(nil)
	_ memberlist.AliveDelegate    = (*delegate)(nil)
	_ memberlist.ConflictDelegate = (*delegate)(nil)
	_ memberlist.PingDelegate     = (*delegate)(nil)
)

// NodeMeta is what this node publishes about itself.
func (d *delegate) NodeMeta(int) []byte {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	return d.g.encoded
}

// NotifyMsg takes a message that another node spread.
func (d *delegate) NotifyMsg(b []byte) {
	d.g.metrics.received(typeUpdate, len(b))
	if d.g.opts.Receive != nil {
		d.g.opts.Receive(b)
	}
}

// GetBroadcasts are the messages that go with the next packet.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	out := d.g.queue.take(overhead, limit)
	for _, b := range out {
		d.g.metrics.sent(typeUpdate, len(b))
	}
	return out
}

// LocalState is the full state for another node.
func (d *delegate) LocalState(bool) []byte {
	if d.g.opts.State == nil {
		return nil
	}
	b := d.g.opts.State()
	if len(b) > MaxState {
		d.g.opts.Logger.Warn("state is too large for a full exchange", "bytes", len(b), "limit", MaxState)
		return nil
	}
	d.g.metrics.sent(typeFull, len(b))
	return b
}

// MergeRemoteState takes the full state of another node.
func (d *delegate) MergeRemoteState(b []byte, _ bool) {
	d.g.metrics.received(typeFull, len(b))
	if d.g.opts.Merge != nil && len(b) > 0 {
		d.g.opts.Merge(b)
	}
}

// NotifyJoin records a node that appeared.
func (d *delegate) NotifyJoin(n *memberlist.Node) {
	d.g.metrics.joined.Inc()
	d.g.seen(n)
}

// NotifyLeave records a node that died or left.
func (d *delegate) NotifyLeave(n *memberlist.Node) {
	d.g.metrics.left.Inc()
	d.g.lost(n)
}

// NotifyUpdate records that a node's facts changed.
func (d *delegate) NotifyUpdate(n *memberlist.Node) {
	d.g.metrics.updated.Inc()
	d.g.seen(n)
}

// NotifyAlive refuses nodes of another cluster.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	meta, err := DecodeMeta(n.Meta)
	if err != nil {
		return fmt.Errorf("node %s at %s: %w", n.Name, hostPort(n), err)
	}
	if d.g.refuse(meta, hostPort(n)) {
		return errOtherCluster
	}
	d.g.heard(meta.ID)
	return nil
}

// NotifyConflict says that two nodes use one ID.
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.g.metrics.conflicts.Inc()
	d.g.noteConflict(model.NodeID(existing.Name), hostPort(existing), hostPort(other))
	d.g.opts.Logger.Error("two nodes have the same ID; was a data folder copied?",
		"node", existing.Name, "address", hostPort(existing), "other_address", hostPort(other))
}

// AckPayload goes with the answer to a ping.
func (d *delegate) AckPayload() []byte { return nil }

// NotifyPingComplete records how long a ping took.
func (d *delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, _ []byte) {
	if m, ok := d.g.Member(model.NodeID(n.Name)); ok {
		d.g.observe(m.ID, func(name string) { d.g.metrics.pings.WithLabelValues(name).Observe(rtt.Seconds()) })
	}
	d.g.acked(n)
}

// ErrMessageTooLarge says that a message does not fit a packet.
var ErrMessageTooLarge = errors.New("message does not fit a gossip packet")

// maxQueued bounds the messages that wait to be spread.
const maxQueued = 4096

// A message is sent retransmit times for each node, up to manyNodes of them. That
// is more often than memberlist sends its own, for which it reckons with nodes
// that pass on what they receive: here only the origin speaks, and a ping that
// happens to go to the same node twice counts as well.
const (
	retransmit = 4
	manyNodes  = 16
)

// Spread queues b, which is not copied, to be sent to all nodes with the next
// packets. A message takes the place of a queued one of the same name. When too
// many wait, the one that was sent most often is dropped and counted.
func (g *Gossip) Spread(name string, b []byte) error {
	if len(b) > MaxMessage {
		return fmt.Errorf("spread %s, %d bytes: %w", name, len(b), ErrMessageTooLarge)
	}
	if dropped := g.queue.put(name, b); dropped {
		g.metrics.pruned.Inc()
	}
	return nil
}

// queue holds the messages to be spread. memberlist's own loses some: see
// republishFirst.
type queue struct {
	nodes func() int

	mu    sync.Mutex // guards the rest
	next  uint64
	items map[string]*message
}

// message is a queued broadcast.
type message struct {
	name  string
	body  []byte
	sent  int
	order uint64
}

func newQueue(nodes func() int) *queue {
	return &queue{nodes: nodes, items: make(map[string]*message)}
}

// put queues a message and reports whether another had to go.
func (q *queue) put(name string, body []byte) (dropped bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.next++
	q.items[name] = &message{name: name, body: body, order: q.next}
	if len(q.items) <= maxQueued {
		return false
	}
	all := q.sorted()
	delete(q.items, all[len(all)-1].name)
	return true
}

// take picks the messages for one packet of limit bytes, of which each message
// costs overhead more than its own: those first that were sent least often.
func (q *queue) take(overhead, limit int) [][]byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) == 0 {
		return nil
	}
	often := retransmit * max(1, min(q.nodes(), manyNodes))
	var out [][]byte
	for _, m := range q.sorted() {
		need := len(m.body) + overhead
		if need > limit {
			continue
		}
		limit -= need
		out = append(out, m.body)
		if m.sent++; m.sent >= often {
			delete(q.items, m.name)
		}
	}
	return out
}

// sorted is what is queued, the least sent and then the oldest first. q.mu is
// held.
func (q *queue) sorted() []*message {
	all := make([]*message, 0, len(q.items))
	for _, m := range q.items {
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b *message) int {
		return cmp.Or(cmp.Compare(a.sent, b.sent), cmp.Compare(a.order, b.order))
	})
	return all
}

func (q *queue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}
