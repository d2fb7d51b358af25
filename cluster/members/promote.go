package members

import (
	"context"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

// A new member is promoted after it has reported twice in a row that it has caught up. The leader
// requests these reports at the member's address, so a member with a mistyped address never
// becomes a voter. If the new member replaces an old member, the old member is removed first.
const (
	promoteInterval = 150 * time.Millisecond
	promoteChecks   = 2
)

// promoteNext promotes the first non-voter that has caught up.
func (a *autopilot) promoteNext(ctx context.Context) {
	cfg := a.term.Configuration()
	if len(cfg.Voters()) == len(cfg.Servers) {
		clear(a.unreachableSince) // no member is probed now, so a return would go unnoticed
	}
	for _, s := range cfg.Servers {
		if s.Voter || !a.m.isPromotable(s.ID) {
			delete(a.caughtUpCount, s.ID)
			continue
		}
		if !a.term.IsCaughtUp(ctx, s) {
			a.caughtUpCount[s.ID] = 0
			continue
		}
		a.caughtUpCount[s.ID]++
		if a.caughtUpCount[s.ID] < promoteChecks {
			continue
		}
		replaced, wait := chooseReplaced(a.sameNameMembers(ctx, cfg, s))
		if replaced == nil && !wait && !a.hasReplacedVoter[s.ID] {
			replaced, wait = a.findPredecessor(ctx, cfg, s)
		}
		if wait {
			continue
		}
		if replaced != nil {
			a.replace(ctx, cfg, *replaced, s)
		} else {
			a.promote(ctx, cfg, s)
		}
		return // cfg is stale now
	}
}

// isPromotable reports whether a node is alive, has a working disk and is not stopping.
func (m *Manager) isPromotable(id model.NodeID) bool {
	peer, ok := m.peers.Member(id)
	stopping := peer.Meta.Has(gossip.FlagDraining) || m.peers.HasAnnouncedShutdown(id)
	return ok && peer.Alive && !peer.Meta.Has(gossip.FlagStorageFailed) && !stopping
}

// promote makes s a voter. It does nothing if cfg is stale or s is no longer promotable.
func (a *autopilot) promote(ctx context.Context, cfg consensus.Configuration, s consensus.Server) {
	a.m.changeMu.Lock()
	defer a.m.changeMu.Unlock()
	if a.hasChanged(cfg) || !a.m.isPromotable(s.ID) {
		return
	}
	s.Voter = true
	if err := a.term.Add(ctx, s); err != nil {
		if ctx.Err() == nil {
			a.m.log.Warn("Failed to promote node to voter", "node", s.ID, "err", err)
		}
		return
	}
	a.m.log.Info("Promoted node to voter", "node", s.ID, "address", s.Address)
}
