package members

import (
	"context"
	"slices"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
	"tocsin/cluster/lifecycle"
)

// scaleDownInterval is how often the leader looks for members that were scaled away.
const scaleDownInterval = 5 * time.Second

// removeScaledAway removes one dead member that --cluster.peer has not listed for
// lifecycle.GiveUpDelay. Otherwise a StatefulSet that was scaled from five pods to three would keep five
// voters, and lose its quorum with the next pod.
func (a *autopilot) removeScaledAway(ctx context.Context) {
	cfg := a.term.Configuration()
	dead := a.findScaledAwayPod(cfg)
	if dead == nil && slices.ContainsFunc(cfg.Servers, func(s consensus.Server) bool { return !a.m.peers.IsAlive(s.ID) }) {
		dead = a.findLeftover(ctx, cfg)
	}
	switch {
	case dead == nil:
		a.scaledDownSince = time.Time{}
	case a.scaledDownSince.IsZero():
		a.scaledDownSince = time.Now()
	case time.Since(a.scaledDownSince) >= lifecycle.GiveUpDelay && a.removeDead(ctx, cfg, *dead):
		a.m.log.Warn("Removed dead member that --cluster.peer no longer lists", "node", dead.ID, "address", dead.Address)
	}
}

// findScaledAwayPod returns a dead pod of a StatefulSet, if automatic recovery is enabled and
// --cluster.peer names exactly the live pods. Otherwise it returns nil.
func (a *autopilot) findScaledAwayPod(cfg consensus.Configuration) *consensus.Server {
	var alive []string
	var dead []consensus.Server
	for _, s := range cfg.Servers {
		name := a.m.peers.NameOf(s.ID)
		switch _, _, isPod := gossip.SiblingHost(a.m.opts.ConfiguredPeers, name); {
		case !isPod: // it was added by hand, and would not return by itself
		case a.m.peers.IsAlive(s.ID):
			alive = append(alive, name)
		default:
			dead = append(dead, s)
		}
	}
	if !a.m.recoversAutomatically() || len(dead) == 0 || !lifecycle.NamesExactly(a.m.opts.ConfiguredPeers, alive) {
		return nil
	}
	return &dead[0]
}
