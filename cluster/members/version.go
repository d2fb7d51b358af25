package members

import (
	"context"
	"time"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The state holds the command version that all members know. Nothing newer is proposed, because a
// member must stop at an unknown command. The leader raises the version when the last member is
// upgraded.

// versionsInterval is how often the leader looks at what the members know.
const versionsInterval = 500 * time.Millisecond

// memberVersion is what a member can apply, as far as is known.
type memberVersion struct {
	id            model.NodeID
	name, version string
	commands      uint32 // 0 = not known
}

// memberVersions returns the version that each member reported last.
func (m *Manager) memberVersions() []memberVersion {
	cfg, _ := m.raft.Configuration()
	view := m.opts.Machine.View()
	var out []memberVersion
	for _, s := range cfg.Servers {
		v := memberVersion{id: s.ID}
		if r, ok := view.Node(v.id); ok {
			v.name, v.version, v.commands = r.Name, r.Version, r.Commands
		}
		if peer, ok := m.peers.Member(v.id); ok && peer.Alive && peer.Meta.Commands > 0 {
			v.name, v.version, v.commands = peer.Meta.Name, peer.Meta.Version, peer.Meta.Commands
		}
		if v.commands == 0 { // gossip has not met it yet, or takes it for dead
			v.commands = m.discovery.lastResponse(v.id).Commands
		}
		if v.id == m.self {
			v.name, v.version, v.commands = m.opts.Name, m.opts.Version, m.opts.Machine.Knows()
		}
		out = append(out, v)
	}
	return out
}

// commonVersion is the newest command version that all members know, 0 if that of
// one is not known.
func (m *Manager) commonVersion() uint32 {
	common := m.opts.Machine.Knows()
	for _, v := range m.memberVersions() {
		common = min(common, v.commands)
	}
	return common
}

// raiseVersion raises the cluster's command version when all members know a newer one.
func (a *autopilot) raiseVersion(ctx context.Context) {
	// No member may join between the check and the proposal.
	a.m.changeMu.Lock()
	defer a.m.changeMu.Unlock()
	have, common := a.m.opts.Machine.View().MinVersion(), a.m.commonVersion()
	if common <= have {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if _, err := a.term.Propose(ctx, command.SetMinVersion{Version: common}); err != nil {
		if a.term.Context().Err() == nil {
			a.m.log.Warn("raising the cluster's command version failed; it will be tried again", "err", err)
		}
		return
	}
	if have > 0 {
		a.m.log.Info("every node of the cluster knows the newer commands: they are used from now on", "from", have, "to", common)
	}
}
