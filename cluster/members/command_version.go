package members

import (
	"context"
	"time"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The replicated state holds the cluster's command version, which is the newest version that all
// members support. Nodes propose only commands up to that version, because an unknown command
// forces a member to stop applying the log. The leader raises the version once the last member has
// been upgraded.

// versionsInterval is how often the leader checks the members' command versions.
const versionsInterval = 500 * time.Millisecond

// commonVersion returns the newest command version that all members support, or 0 if any member's
// version is unknown.
func (m *Manager) commonVersion() uint32 {
	common := m.opts.Machine.MaxVersion()
	cfg, _ := m.raft.Configuration()
	for _, s := range cfg.Servers {
		if s.ID != m.self {
			common = min(common, m.reportedVersion(s.ID))
		}
	}
	return common
}

// reportedVersion returns the command version that another member reported last, or 0.
func (m *Manager) reportedVersion(id model.NodeID) uint32 {
	if peer, ok := m.peers.Member(id); ok && peer.Alive && peer.Meta.Commands > 0 {
		return peer.Meta.Commands
	}
	if node, ok := m.opts.Machine.View().Node(id); ok && node.Commands > 0 {
		return node.Commands
	}
	return m.discovery.lastResponse(id).Commands
}

// raiseVersion raises the cluster's command version once all members support a newer one.
func (a *autopilot) raiseVersion(ctx context.Context) {
	// Hold the lock, so that an older node cannot join between the check and the proposal.
	a.m.changeMu.Lock()
	defer a.m.changeMu.Unlock()
	current, common := a.m.opts.Machine.View().MinVersion(), a.m.commonVersion()
	if common <= current {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if _, err := a.term.Propose(ctx, command.SetMinVersion{Version: common}); err != nil {
		if a.term.Context().Err() == nil {
			a.m.log.Warn("Failed to raise the cluster's command version; will retry", "err", err)
		}
		return
	}
	if current > 0 {
		a.m.log.Info("Raised the cluster's command version", "from", current, "to", common)
	}
}
