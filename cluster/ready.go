package cluster

import (
	"context"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// readyTimeout is when a member without a leader counts as ready.
const readyTimeout = 5 * time.Second

// awaitReady closes ready; Ready says when.
func (n *Node) awaitReady(ctx context.Context) {
	deadline := time.Time{}
	for !n.Peers.IsLeftBehind() {
		n.Members.SaveClusterID()
		if n.Raft.IsMember() {
			n.Members.MarkMember()
			if deadline.IsZero() {
				deadline = time.Now().Add(readyTimeout)
			}
			// The record comes first: the state grants no claim to a node that it does not know.
			if n.Raft.IsInSync(ctx) && n.putRecord(ctx) {
				break
			}
			if n.identity.Get().Cluster != "" && time.Now().After(deadline) {
				n.log.Warn("this node is a member, but finds no leader; it goes on with the state that it has")
				break
			}
		}
		if !clock.Sleep(ctx, consensus.QuorumInterval/2) {
			return
		}
	}
	n.Peers.Refresh()
	n.readyOnce.Do(func() { close(n.ready) })
}

func (n *Node) isReady() bool {
	select {
	case <-n.ready:
		return true
	default:
		return false
	}
}

// LacksState reports whether this node was admitted to a cluster, but does not yet have its own record
// in the state. Until then its state may lack the cluster's access policy.
func (n *Node) LacksState() bool {
	if _, ok := n.opts.Machine.View().Node(n.self); ok {
		return false
	}
	admitted := n.Raft.IsMember() || !n.CA.IsDisabled() && !n.CA.HasNoCertificate()
	return admitted && !n.Peers.IsLeftBehind() && !n.CA.IsRemoved(n.self)
}

// recordInterval is how often a node checks its record in the replicated state.
const recordInterval = time.Second

// maintainRecord keeps this node's record in the replicated state up to date, so that the others
// know its name and addresses without gossip.
func (n *Node) maintainRecord(ctx context.Context) {
	for clock.Sleep(ctx, recordInterval) {
		if n.isReady() && n.Raft.HasQuorum() && n.Raft.IsMember() {
			n.putRecord(ctx)
		}
	}
}

// putRecord updates the record and reports whether it is up to date.
func (n *Node) putRecord(ctx context.Context) bool {
	want := model.Node{
		ID: n.self, Name: n.opts.Name, API: n.opts.APIAddress, Raft: n.RaftAddress(),
		Gossip: n.Peers.GossipAddress(), Version: n.opts.Version, Commands: n.opts.Machine.Knows(),
	}
	if have, ok := n.opts.Machine.View().Node(n.self); ok && have == want {
		return true
	}
	if _, err := n.Raft.Propose(ctx, command.PutNode{Node: want}); err != nil {
		if ctx.Err() == nil {
			n.log.Debug("this node's record is not up to date yet", "err", err)
		}
		return false
	}
	return true
}
