// Package peers is what this node knows of the others, and what it publishes about itself: who is alive,
// whose turn it is to send, whether there is a quorum here or elsewhere, and whose clock is right.
//
// A node finds out by gossip and by probes over TCP whether another is alive (probe.go). So
// UDP or TCP may be blocked, and a killed node is noticed at once. Only the leader knows which
// voters count for the quorum. A node that regains its quorum sends nothing before its state
// is up to date and the clocks are compared (quorum.go).
//
// A recovery begins a new generation of the cluster (generation.go). Nodes of two generations
// exchange only alerts. The older one steps back; if neither is older, both report that the
// cluster is split.
//
// It must not change who is a member, nor propose anything. It serves I10: all nodes that see the same
// others compute the same ranks (rank.go), and I16 by the clock that it corrects (clock.go).
package peers

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/gossip"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// Options say how a Peers is made. All fields are needed.
type Options struct {
	// Self is what this node always says of itself: its ID, name, version, API address, and
	// whether it votes.
	Self gossip.Meta
	// Bind is host:port of the port between nodes; "" when clustering is off.
	Bind string
	// TLS: nodes speak only with those that have a certificate.
	TLS      bool
	Identity *datadir.IdentityStore
	Machine  *fsm.Machine
	Clock    *clock.Clock
	Client   *transport.Client
	Raft     *consensus.Raft
	// HasNoCertificate reports whether this node still lacks the certificate that other nodes require.
	HasNoCertificate func() bool
	// WasRemoved reports whether this node was removed from its cluster.
	WasRemoved func() bool
	// Changed is called when the quorum is lost or regained, and when this node is in step after
	// that. It must not block.
	Changed func()
	Logger  *slog.Logger
}

// Peers is what this node knows of the others, and what it publishes. All methods may be called
// from several goroutines.
type Peers struct {
	local   localState
	opts    Options
	self    model.NodeID
	log     *slog.Logger
	address string         // of this node's port, as advertised
	gossip  *gossip.Gossip // nil when clustering is off

	probes       *probes
	hosts        knownHosts
	split        splitDetector
	supersededBy atomic.Pointer[sighting] // the node that this one was left behind by
	ranks        atomic.Pointer[candidates]
	clockSettled chan struct{}
	behind       atomic.Bool   // has a quorum again and is not in step yet
	regained     chan struct{} // it has a quorum again
	loss         lossLog
	lastHeld     atomic.Pointer[heldQuorum]
}

// New makes a Peers that knows nobody yet.
func New(opts Options) *Peers {
	ps := &Peers{
		opts: opts, self: opts.Self.ID, log: opts.Logger,
		probes: newProbes(), clockSettled: make(chan struct{}), regained: make(chan struct{}, 1),
	}
	ps.split.ps = ps
	return ps
}

// Start begins to gossip, unless g is nil, and advertises this node's address.
// It comes before Run and all other methods.
func (ps *Peers) Start(g *gossip.Gossip, address string) {
	ps.gossip, ps.address = g, address
	ps.PublishMeta()
	ps.refreshRanks()
}

// Run follows the other nodes until ctx ends.
func (ps *Peers) Run(ctx context.Context) {
	var wg sync.WaitGroup
	if ps.gossip != nil {
		wg.Go(func() { ps.gossip.Run(ctx) })
		wg.Go(func() { ps.watchGossip(ctx) })
	}
	wg.Go(func() { ps.pollQuorum(ctx) })
	wg.Go(func() { ps.runProbes(ctx) })
	wg.Go(func() { ps.runCatchUp(ctx) })
	wg.Go(func() { ps.split.run(ctx) })
	wg.Wait()
}

// watchGossip follows gossip.
func (ps *Peers) watchGossip(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-ps.gossip.Events():
			ps.Refresh()
		}
	}
}

// pollQuorum looks at the quorum at short intervals.
func (ps *Peers) pollQuorum(ctx context.Context) {
	last := ""
	for clock.Sleep(ctx, consensus.QuorumInterval) {
		ps.Refresh()
		ps.PublishMeta()
		_, at := ps.opts.Raft.Leader()
		if last != "" && at != last {
			// What waits for the old leader's answer may never get it; the new one can be asked now.
			ps.opts.Client.Disconnect(last)
		}
		last = at
	}
}

// Gossip is nil when clustering is off.
func (ps *Peers) Gossip() *gossip.Gossip { return ps.gossip }

// CanLead reports whether a node is alive and fit to lead.
func (ps *Peers) CanLead(id model.NodeID) bool {
	m, ok := ps.Member(id)
	return ok && m.Alive && m.Meta.Flags&(gossip.FlagDraining|gossip.FlagStorageFailed|gossip.FlagDegraded) == 0
}

// IsSelf reports whether that is this node.
func (ps *Peers) IsSelf(id model.NodeID) bool { return id == ps.self }

// IsAlive reports whether a node is there; this one always is.
func (ps *Peers) IsAlive(id model.NodeID) bool {
	m, ok := ps.Member(id)
	return id == ps.self || ok && m.Alive
}

// NameOf is what people call a node, as far as this one has heard; "" if not.
func (ps *Peers) NameOf(id model.NodeID) string {
	if id == ps.self {
		return ps.opts.Self.Name
	}
	m, _ := ps.Member(id)
	r, _ := ps.opts.Machine.View().Node(id)
	return cmp.Or(m.Meta.Name, r.Name)
}
