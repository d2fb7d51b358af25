package members

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"tocsin/cluster/autorecover"
	"tocsin/cluster/clock"
	"tocsin/cluster/datadir"
	"tocsin/cluster/incarnation"
)

const (
	recoveryInterval = time.Second
	// recoveryPollDelay is how long the quorum must be missing before the peers are polled. It is
	// longer than an election.
	recoveryPollDelay = 5 * time.Second
)

func (m *Manager) recoversAutomatically() bool {
	return m.opts.AutoRecover && m.opts.HasPeers && m.peers.Gossip() != nil
}

// AwaitRecovery blocks until this node must recover its cluster or rejoin it, and returns that
// step. The caller must then stop the node and carry out the step. The action is autorecover.Wait
// if ctx ends first, or if automatic recovery is disabled.
func (m *Manager) AwaitRecovery(ctx context.Context) autorecover.Step {
	logged, hadQuorum := "", false
	for m.recoversAutomatically() && clock.Tick(ctx, recoveryInterval) {
		if m.raft.HasQuorum() {
			m.identity.Update(func(identity *datadir.Identity) { identity.PeerCount = len(m.opts.ConfiguredPeers) })
			logged, hadQuorum = "", true
		}
		if m.raft.WithoutQuorumFor() < recoveryPollDelay {
			continue
		}
		// A node that cannot recover polls too, because the other nodes need its report.
		m.discovery.poll(ctx)
		view := m.recoveryView()
		view.StartedRemoved = m.WasRemoved() && !hadQuorum
		switch step := view.Next(); {
		case ctx.Err() != nil: // the poll is incomplete
		case step.Action != autorecover.Wait:
			return step
		case step.Reason != "" && step.Reason != logged:
			logged = step.Reason
			m.log.Warn("Not recovering the cluster automatically", "reason", step.Reason, "hint", "see `tocsin help recover`")
		}
	}
	return autorecover.Step{}
}

// recoveryView combines this node's state with the results of the last poll.
func (m *Manager) recoveryView() autorecover.View {
	v := autorecover.View{Self: m.ownReport(), Address: m.peers.GossipAddress(), WithoutQuorumFor: m.raft.WithoutQuorumFor()}
	cfg, _ := m.raft.Configuration()
	for _, s := range cfg.Servers {
		v.Members = append(v.Members, autorecover.Member{ID: s.ID, Name: m.peers.NameOf(s.ID), Voter: s.Voter})
	}
	for _, p := range m.discovery.lastResults() {
		var report autorecover.Report
		switch {
		case p.Node.ID == "":
		case !slices.Contains(v.Self.PeerAddresses, p.Address): // discovery also polls the addresses of former members
		case slices.ContainsFunc(v.Others, func(r autorecover.Report) bool { return r.ID == p.Node.ID }):
		case !p.Trusted || json.Unmarshal(p.Node.Recovery, &report) != nil:
			v.Undecided = append(v.Undecided, p.Address)
		default:
			v.Others = append(v.Others, report)
			if report.HasLog() {
				v.Self.Survivors = append(v.Self.Survivors, report.ID)
			}
		}
	}
	return v
}

// ownReport returns this node's report, without its Survivors.
func (m *Manager) ownReport() autorecover.Report {
	identity, configured := m.identity.Get(), m.opts.ConfiguredPeers
	record, readable := incarnation.FromState(m.opts.Machine.View())
	term, index, raftRunning := m.raft.LastEntry()
	return autorecover.Report{
		ID: m.self, Name: m.opts.Name, Cluster: identity.Cluster,
		Incarnation: record.Text,
		LastTerm:    term, LastIndex: index, RaftDown: !raftRunning,
		Member: identity.Member && readable && !m.WasRemoved(), Quorum: m.raft.HasQuorum(),
		Peers: configured, PeerAddresses: m.peers.Gossip().AddressesOf(configured), FewerPeers: len(configured) < identity.PeerCount,
	}
}
