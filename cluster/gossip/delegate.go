package gossip

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"

	"tocsin/fsm/model"
)

// errOtherCluster makes memberlist ignore a node.
var errOtherCluster = errors.New("node of another cluster")

// delegate implements memberlist's callbacks. They must not block. Most of them run under
// memberlist's lock, so they must not call back into memberlist.
type delegate struct{ g *Gossip }

var (
	_ memberlist.Delegate         = (*delegate)(nil)
	_ memberlist.EventDelegate    = (*delegate)(nil)
	_ memberlist.AliveDelegate    = (*delegate)(nil)
	_ memberlist.ConflictDelegate = (*delegate)(nil)
	_ memberlist.PingDelegate     = (*delegate)(nil)
)

// NodeMeta returns this node's encoded Meta.
func (d *delegate) NodeMeta(int) []byte {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	return d.g.encodedMeta
}

// NotifyMsg receives a broadcast from another node.
func (d *delegate) NotifyMsg(b []byte) {
	d.g.metrics.received(typeUpdate, len(b))
	if d.g.opts.Receive != nil {
		d.g.opts.Receive(b)
	}
}

// GetBroadcasts returns the messages to send with the next packet.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	out := d.g.queue.take(overhead, limit)
	for _, b := range out {
		d.g.metrics.sent(typeUpdate, len(b))
	}
	return out
}

// LocalState returns this node's state for a push/pull exchange.
func (d *delegate) LocalState(bool) []byte {
	if d.g.opts.State == nil {
		return nil
	}
	b := d.g.opts.State()
	if len(b) > MaxState {
		d.g.opts.Logger.Warn("State is too large for a gossip push/pull", "bytes", len(b), "limit", MaxState)
		return nil
	}
	d.g.metrics.sent(typeFull, len(b))
	return b
}

// MergeRemoteState receives another node's state from a push/pull exchange.
func (d *delegate) MergeRemoteState(b []byte, _ bool) {
	d.g.metrics.received(typeFull, len(b))
	if d.g.opts.Merge != nil && len(b) > 0 {
		d.g.opts.Merge(b)
	}
}

// NotifyJoin records a node that joined.
func (d *delegate) NotifyJoin(n *memberlist.Node) {
	d.g.metrics.joined.Inc()
	d.g.markAlive(n)
}

// NotifyLeave records a node that died or left.
func (d *delegate) NotifyLeave(n *memberlist.Node) {
	d.g.metrics.left.Inc()
	d.g.markLost(n)
}

// NotifyUpdate records a change of a node's Meta.
func (d *delegate) NotifyUpdate(n *memberlist.Node) {
	d.g.metrics.updated.Inc()
	d.g.markAlive(n)
}

// NotifyAlive refuses nodes of another cluster.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	meta, err := DecodeMeta(n.Meta)
	if err != nil {
		return fmt.Errorf("node %s at %s: %w", n.Name, hostPort(n), err)
	}
	if d.g.rejectIfOtherCluster(meta, hostPort(n)) {
		return errOtherCluster
	}
	d.g.countAlive(meta.ID)
	return nil
}

// NotifyConflict records that two nodes use the same ID.
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.g.metrics.conflicts.Inc()
	d.g.recordConflict(model.NodeID(existing.Name), hostPort(existing), hostPort(other))
	d.g.opts.Logger.Error("Two nodes have the same ID; check whether a data directory was copied",
		"node", existing.Name, "address", hostPort(existing), "other_address", hostPort(other))
}

// AckPayload returns nil: ping responses carry no payload.
func (d *delegate) AckPayload() []byte { return nil }

// NotifyPingComplete records how long a ping took.
func (d *delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, _ []byte) {
	if m, ok := d.g.Member(model.NodeID(n.Name)); ok {
		d.g.withLabel(m.Meta.ID, func(name string) { d.g.metrics.pings.WithLabelValues(name).Observe(rtt.Seconds()) })
	}
	d.g.markAcked(n)
}
