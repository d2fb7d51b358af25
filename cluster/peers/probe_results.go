package peers

import (
	"sync"
	"time"

	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

// probes holds the latest probe result for each other node.
type probes struct {
	connectionBroke chan struct{} // starts the next round of probes early

	mu   sync.Mutex // guards byID
	byID map[model.NodeID]probe
}

// probe is the latest result of probing one node.
type probe struct {
	meta        gossip.Meta
	reaches     []model.NodeID // the nodes that the probed node reaches with its own probes
	respondedAt time.Time      // zero if it has never responded
	// steadySince is the first response after the last failed probe or gap, or zero.
	steadySince time.Time
	// applied and muteIndex are the log indexes that the node reported, or 0.
	applied, muteIndex uint64
	// lag compares the node with this one, and ownLag compares this node with it.
	lag, ownLag lag
	// followers lists the voters that follow the node, if it is the leader.
	followers []model.NodeID
	goneSince time.Time // when the node began to refuse connections and ignore pings, or zero
}

func newProbes() *probes {
	return &probes{connectionBroke: make(chan struct{}, 1), byID: make(map[model.NodeID]probe)}
}

// ConnectionLost starts a round of probes early. Call it when a connection to another node breaks.
// It does not block.
func (ps *Peers) ConnectionLost() {
	select {
	case ps.probes.connectionBroke <- struct{}{}:
	default:
	}
}

// recordResponse stores a response and reports whether the node's metadata or liveness changed.
// ownApplied is this node's applied index.
func (p *probes) recordResponse(id model.NodeID, resp probeResponse, ownApplied uint64) (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old, now := p.byID[id], time.Now()
	steadySince := old.steadySince
	if steadySince.IsZero() || now.Sub(old.respondedAt) > maxProbeGap {
		steadySince = now
	}
	p.byID[id] = probe{
		meta: resp.meta, reaches: resp.Reaches, followers: resp.Followers, applied: resp.Applied, muteIndex: resp.MuteIndex,
		respondedAt: now, steadySince: steadySince,
		lag: old.lag.observe(resp.Applied, ownApplied, now), ownLag: old.ownLag.observe(ownApplied, resp.Applied, now),
	}
	return old.meta != resp.meta || !old.goneSince.IsZero() || now.Sub(old.respondedAt) > ProbeTTL
}

// recordFailure records that a probe of a node got no response.
func (p *probes) recordFailure(id model.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if v, ok := p.byID[id]; ok {
		v.steadySince = time.Time{}
		p.byID[id] = v
	}
}

// recordGone marks a node as dead.
func (p *probes) recordGone(id model.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.byID[id]
	v.goneSince = time.Now()
	p.byID[id] = v
}

// recentResponders returns the nodes that this node reports as reachable.
func (p *probes) recentResponders() []model.NodeID {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []model.NodeID
	for id, v := range p.byID {
		if v.isAlive() && time.Since(v.respondedAt) < reachableReportTTL {
			out = append(out, id)
		}
	}
	return out
}

// prune deletes the results of nodes that have been silent for probeRecordTTL.
func (p *probes) prune() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, v := range p.byID {
		if time.Since(v.respondedAt) > probeRecordTTL && time.Since(v.goneSince) > probeRecordTTL {
			delete(p.byID, id)
		}
	}
}

func (p *probes) get(id model.NodeID) (probe, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	v, ok := p.byID[id]
	return v, ok
}

// isAlive reports whether the node responded recently and has not been found dead since.
func (p probe) isAlive() bool { return p.goneSince.IsZero() && time.Since(p.respondedAt) < ProbeTTL }

// isSteady reports whether the node has responded to every recent probe.
func (p probe) isSteady() bool {
	return !p.steadySince.IsZero() && time.Since(p.steadySince) >= steadyAfter && time.Since(p.respondedAt) <= maxProbeGap
}

// apply corrects gossip's view of a member with the probe result.
func (p probe) apply(m gossip.Member) gossip.Member {
	if p.respondedAt.After(m.Updated) {
		m.Meta = p.meta
	}
	switch {
	case p.isAlive() && !m.Alive:
		m.Alive, m.Since = true, p.respondedAt
	case !p.goneSince.IsZero() && m.Alive && m.Acked.Before(p.goneSince):
		m.Alive, m.Since = false, p.goneSince
	}
	return m
}
