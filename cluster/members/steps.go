package members

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/lifecycle"
	"tocsin/cluster/nodeauth"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
)

const (
	stepInterval = 200 * time.Millisecond
	// After a refused Join or Move, the delay before the next attempt doubles up to these limits. Each
	// attempt costs the members a TLS handshake, and may cost this node a guess at their secrets.
	maxJoinDelay = time.Second
	maxMoveDelay = 30 * time.Second
)

// Status describes the node's last step.
type Status struct {
	State  lifecycle.State
	Action lifecycle.Action
	// Waiting completes the sentence "the node is waiting for …". It is empty if the step has
	// succeeded. Advice is for the operator, and may be empty.
	Waiting, Advice string
}

// IsBlocked reports whether a member is waiting for more than an ordinary quorum.
func (s Status) IsBlocked() bool {
	return s.State == lifecycle.Member && (s.Advice != "" || s.Action == lifecycle.Move && s.Waiting != "")
}

// Status returns the outcome of the node's last step.
func (m *Manager) Status() Status { return *m.status.Load() }

// WasRemoved reports whether this node has learned that it was removed from its cluster.
func (m *Manager) WasRemoved() bool { return m.Status().State == lifecycle.Removed }

// SeesCluster reports whether there is a cluster in which this node can expect to vote soon.
func (m *Manager) SeesCluster() bool { return m.discovery.sawCluster() }

// Run performs the steps that package lifecycle decides on, until ctx ends.
func (m *Manager) Run(ctx context.Context) {
	for {
		m.SaveClusterID()
		if cfg, raftRunning := m.raft.Configuration(); raftRunning {
			m.step(ctx, cfg)
		}
		if !m.raft.Pause(ctx, stepInterval) {
			return
		}
	}
}

// step decides on the next step, performs it, and records the outcome.
func (m *Manager) step(ctx context.Context, cfg consensus.Configuration) {
	if m.state(cfg) == lifecycle.Member && !m.maintainMembership(ctx, cfg) {
		return
	}
	polled := m.needsPeers(m.state(cfg))
	if polled {
		m.discovery.poll(ctx, m.otherAddresses(cfg))
	}
	v := m.view()
	if polled {
		v.Settings = backup.SettingsSum(m.opts.Machine.View())
	} else {
		v.Peers, v.Others = nil, nil // they may be hours old
	}
	step := lifecycle.Next(v)
	if v.State == lifecycle.Empty {
		m.enough.set(step.Enough)
	}
	m.bothAlone.set(step.BothAlone)
	if ctx.Err() != nil || step.Action == m.Status().Action && time.Now().Before(m.retryAt) {
		return
	}
	next := Status{State: v.State, Action: step.Action}
	if step.Action == lifecycle.Wait {
		next.Waiting, next.Advice = step.Reason, step.Advice
	} else if err := m.perform(ctx, step); err != nil {
		next.Waiting, next.Advice = err.Error(), nodeauth.Hint(err)
	}
	// The health reporter logs what an empty node is waiting for.
	if last := m.status.Swap(&next); next != *last && next.IsBlocked() {
		m.log.Warn("Node cannot take its next step", "step", next.Action, "waiting_for", next.Waiting, "next", next.Advice)
	}
}

// perform carries out a step. The text of the error completes the sentence "the node is waiting for …".
func (m *Manager) perform(ctx context.Context, step lifecycle.Step) error {
	switch step.Action {
	case lifecycle.Join:
		return m.join(ctx, step.Peers)
	case lifecycle.Bootstrap:
		return m.bootstrap(ctx, step.Peers)
	case lifecycle.Move:
		return m.moveAutomatically(ctx, step)
	case lifecycle.Fork:
		if err := m.checkRestart(ctx, step.Action); err != nil {
			return nodeauth.WithHint(fmt.Errorf("a quorum; it cannot recover the cluster, because %w", err), "see this node's log")
		}
		m.opts.Restart(step)
	}
	return nil
}

// backOff delays the next attempt at the current step, by twice the previous delay but at most limit.
func (m *Manager) backOff(limit time.Duration) {
	m.retryDelay = min(max(2*m.retryDelay, stepInterval), limit)
	m.retryAt = time.Now().Add(m.retryDelay)
}

// state returns the node's state, given its Raft configuration.
func (m *Manager) state(cfg consensus.Configuration) lifecycle.State {
	switch member := cfg.Has(m.self); {
	case m.opts.Port.IsReportedRemoved() && !m.raft.HasQuorum(), m.identity.Get().Member && !member && len(cfg.Servers) > 0:
		return lifecycle.Removed
	case member:
		return lifecycle.Member
	default:
		return lifecycle.Empty
	}
}

// needsPeers reports whether the next step may depend on the peers. A healthy member does not poll them.
func (m *Manager) needsPeers(state lifecycle.State) bool {
	switch g := m.peers.Gossip(); {
	case g == nil:
		return false
	case state == lifecycle.Empty:
		return !m.bootstrapsAlone()
	case state == lifecycle.Removed:
		return m.opts.AutoRecover
	default:
		return m.raft.WithoutQuorumFor() >= lifecycle.ElectionDelay || m.discovery.recentCaller() != "" || len(g.OtherClusterNodes()) > 0
	}
}

// view combines this node's state with the results of the last poll.
func (m *Manager) view() lifecycle.View {
	cfg, _ := m.raft.Configuration()
	v := lifecycle.View{
		State: m.state(cfg), Self: m.Describe(), Cluster: m.dataCluster(), KeyCluster: m.enrollment.KeyCluster(),
		WithoutQuorumFor: m.raft.WithoutQuorumFor(), EnoughFor: m.enough.elapsed(), BothAloneFor: m.bothAlone.elapsed(),
		Auto: m.recoversAutomatically(), Expect: m.opts.BootstrapExpect, BootstrapsAlone: m.bootstrapsAlone(),
		Committed: m.isCommitted(), Called: m.discovery.recentCaller() != "", StartedRemoved: !m.hadQuorum.Load(),
	}
	v.Peers, v.Others = m.discovery.lastResults()
	v.RequiredProof, v.ProofAdvice = m.enroller.RequiredProof()
	for _, s := range cfg.Servers {
		v.Servers = append(v.Servers, lifecycle.Server{ID: s.ID, Name: m.peers.NameOf(s.ID), Voter: s.Voter})
	}
	return v
}

// Describe returns this node's response to a peer's discovery request.
func (m *Manager) Describe() lifecycle.Node {
	node := lifecycle.Node{
		ID: m.self, Name: m.opts.Name, Address: m.address(), Commands: m.opts.Machine.MaxVersion(), Empty: m.isEmpty(),
	}
	if cfg, _ := m.raft.Configuration(); m.state(cfg) == lifecycle.Member {
		node.Cluster = m.identity.Get().Cluster
		node.Members = len(cfg.Servers)
		node.Quorum = m.raft.HasQuorum()
	}
	for _, fork := range backup.ForksOf(m.opts.Machine.View()) {
		node.Origins = append(node.Origins, lifecycle.Origin{Cluster: fork.Cluster, Recovered: fork.Reason.IsRecovery(), Settings: fork.Settings})
	}
	if ids := m.discovery.respondingIDs(); ids != nil {
		node.Peers = append([]model.NodeID{m.self}, ids...)
	}
	if m.recoversAutomatically() {
		peers, others := m.discovery.lastResults()
		term, index, raftRunning := m.raft.LastEntry()
		node.Pod = &lifecycle.Pod{
			Cluster: m.dataCluster(), LastTerm: term, LastIndex: index, RaftDown: !raftRunning,
			Peers: m.opts.ConfiguredPeers, PeerAddresses: m.peers.Gossip().AddressesOf(m.opts.ConfiguredPeers),
			FewerPeers: len(m.opts.ConfiguredPeers) < m.identity.Get().PeerCount,
			Survivors:  lifecycle.View{Peers: peers, Others: others}.Survivors(),
		}
	}
	return node
}

// dataCluster returns lifecycle.View.Cluster. A joining node may have a log before it has applied the
// entry that names the cluster. The log of a bootstrap does not count, because it can be aborted.
func (m *Manager) dataCluster() model.ClusterID {
	identity := m.identity.Get()
	if identity.Cluster != "" || identity.Bootstrapping != "" {
		return identity.Cluster
	}
	if _, index, _ := m.raft.LastEntry(); index > 0 {
		return m.enrollment.KeyCluster()
	}
	return ""
}

func (m *Manager) recoversAutomatically() bool {
	return m.opts.AutoRecover && len(m.opts.ConfiguredPeers) > 0 && m.peers.Gossip() != nil
}

// bootstrapsAlone returns lifecycle.View.BootstrapsAlone.
func (m *Manager) bootstrapsAlone() bool {
	return m.opts.BootstrapAlone || m.dataCluster() == "" && len(m.opts.ConfiguredPeers) == 0 && m.opts.BootstrapExpect < 2 && !m.isCommitted()
}

// isCommitted returns lifecycle.View.Committed. A pod that has moved by itself is free to end up in
// any cluster of its StatefulSet, and imports its data there. So is a pod that has no cluster port.
func (m *Manager) isCommitted() bool {
	free := m.opts.AutoRecover && (m.opts.Join.Automatic || m.peers.Gossip() == nil)
	return m.requested.Load() != nil || m.opts.Join.IsPending() && !free
}

// stopwatch measures for how long a condition has held. It is safe for concurrent use.
type stopwatch struct{ since atomic.Pointer[time.Time] }

func (s *stopwatch) set(holds bool) {
	if holds {
		s.since.CompareAndSwap(nil, new(time.Now()))
	} else {
		s.since.Store(nil)
	}
}

func (s *stopwatch) elapsed() time.Duration {
	if since := s.since.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}
