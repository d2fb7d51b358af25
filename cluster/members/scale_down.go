package members

import (
	"context"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
	"tocsin/cluster/lifecycle"
)

// scaleDownInterval is how often the leader looks for members that were scaled away.
const scaleDownInterval = 5 * time.Second

// removeScaledAway removes one dead pod, if automatic recovery is enabled and --cluster.peer has
// named exactly the live pods for lifecycle.GiveUpDelay. Otherwise a StatefulSet that was scaled from
// five pods to three would keep five voters, and lose its quorum with the next pod.
func (a *autopilot) removeScaledAway(ctx context.Context) {
	var alive []string
	var dead []consensus.Server
	cfg := a.term.Configuration()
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
	switch {
	case !a.m.recoversAutomatically() || len(dead) == 0 || !lifecycle.NamesExactly(a.m.opts.ConfiguredPeers, alive):
		a.scaledDownSince = time.Time{}
	case a.scaledDownSince.IsZero():
		a.scaledDownSince = time.Now()
	case time.Since(a.scaledDownSince) >= lifecycle.GiveUpDelay && a.removeDead(ctx, cfg, dead[0]):
		a.m.log.Warn("Removed dead member that --cluster.peer no longer lists", "node", dead[0].ID, "address", dead[0].Address)
	}
}
