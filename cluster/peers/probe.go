package peers

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/gossip"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Nodes find out in two ways which others are alive: by gossip, and by probes, which are
// requests over TCP that every node sends to every other. So either UDP or TCP may be blocked.
//
// A node that answers probes is alive, whatever gossip says. A node that refuses connections
// and does not answer gossip's pings either is gone, at once; gossip alone would take seconds.
// A probe that times out proves nothing: then gossip decides.
const (
	probeInterval = 2 * time.Second
	// minProbeInterval is the least pause between two rounds of probes.
	minProbeInterval = 100 * time.Millisecond
	// probeTimeout bounds one probe. The clock accepts no slower answer either.
	probeTimeout  = time.Second
	probeAttempts = 3
	// ProbeTTL is how long after its last answer a node counts as alive.
	ProbeTTL = 6 * time.Second
	// reachableReportTTL is how long after its last answer this node reports another one as
	// reachable. It is shorter than ProbeValidFor because the report arrives late.
	reachableReportTTL = 3 * time.Second
	probeRecordTTL     = 10 * time.Minute
	// lostPingsBeforeGone is how many of gossip's pings must get lost before a node is gone.
	lostPingsBeforeGone = 3
)

// probes has the newest probe of each other node.
type probes struct {
	connectionBroke chan struct{} // has the next round of probes begin early

	mu   sync.Mutex // guards byID
	byID map[model.NodeID]probe
}

// probe is what the probes of one node have shown.
type probe struct {
	meta        gossip.Meta
	reaches     []model.NodeID // the nodes that answer its probes
	respondedAt time.Time      // zero if it never did
	// applied is the applied index that it reported, 0 if it reported none.
	applied uint64
	// followers are the voters that follow it, if it leads.
	followers []model.NodeID
	goneSince time.Time // when it refused connections and pings; zero if it did not
}

func newProbes() *probes {
	return &probes{connectionBroke: make(chan struct{}, 1), byID: make(map[model.NodeID]probe)}
}

// ConnectionLost must be called when a connection to another node broke. It does not block.
func (ps *Peers) ConnectionLost() {
	select {
	case ps.probes.connectionBroke <- struct{}{}:
	default:
	}
}

// recordResponse stores an answer and reports whether the node's facts or its liveness changed.
func (p *probes) recordResponse(id model.NodeID, a probeResponse) (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old, now := p.byID[id], time.Now()
	p.byID[id] = probe{meta: a.meta, reaches: a.Reaches, respondedAt: now, applied: a.Applied, followers: a.Followers}
	return old.meta != a.meta || !old.goneSince.IsZero() || now.Sub(old.respondedAt) > ProbeTTL
}

// recordGone stores that a node is gone.
func (p *probes) recordGone(id model.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.byID[id]
	v.goneSince = time.Now()
	p.byID[id] = v
}

// recentResponders lists the nodes that this one reports as reachable.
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

// prune deletes the probes of nodes that have been gone for long.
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

// isAlive reports whether the node answered recently and has not gone since.
func (p probe) isAlive() bool { return p.goneSince.IsZero() && time.Since(p.respondedAt) < ProbeTTL }

// apply corrects what gossip says about a member by what the probe has shown.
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

// Members are the nodes that gossip or the probes know, dead ones included; none when
// clustering is off.
func (ps *Peers) Members() []gossip.Member {
	if ps.gossip == nil {
		return nil
	}
	out := ps.gossip.Members()
	known := make(map[model.NodeID]bool, len(out))
	for i, m := range out {
		known[m.Meta.ID] = true
		if s, ok := ps.probes.get(m.Meta.ID); ok && !m.Self {
			out[i] = s.apply(m)
		}
	}
	ps.probes.mu.Lock()
	defer ps.probes.mu.Unlock()
	for id, s := range ps.probes.byID {
		if !known[id] && s.isAlive() {
			out = append(out, gossip.Member{Meta: s.meta, Alive: true, Since: s.respondedAt})
		}
	}
	return out
}

// Member is the member with that ID.
func (ps *Peers) Member(id model.NodeID) (gossip.Member, bool) {
	if ps.gossip == nil || id == "" {
		return gossip.Member{}, false
	}
	m, ok := ps.gossip.Member(id)
	s, seen := ps.probes.get(id)
	switch {
	case ok && seen && !m.Self:
		return s.apply(m), true
	case !ok && seen && s.isAlive():
		return gossip.Member{Meta: s.meta, Alive: true, Since: s.respondedAt}, true
	}
	return m, ok
}

// runProbes probes the other nodes until ctx ends.
func (ps *Peers) runProbes(ctx context.Context) {
	var settle sync.Once
	settled := func() { settle.Do(func() { close(ps.clockSettled) }) }
	late := time.AfterFunc(clockSettleTimeout, settled)
	defer late.Stop()
	defer settled()
	var skew skewLog
	for {
		known := (ps.gossip == nil || ps.gossip.Settled()) && !ps.opts.HasNoCertificate()
		overdue := ps.ProbeAll(ctx)
		skew.observe(ps, ps.compareClocks())
		if known {
			settled()
		}
		wait := probeInterval
		if !known || overdue {
			wait = minProbeInterval
		}
		if !clock.Sleep(ctx, minProbeInterval) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-ps.opts.Clock.Steps():
		case <-ps.probes.connectionBroke:
		case <-time.After(wait - minProbeInterval):
		}
	}
}

// ProbeAll probes all nodes at the same time, and compares their clocks. overdue: a node that
// still counts as alive did not answer in time. The next round then starts early, so that two
// lost packets in a row on a lossy network do not make the node count as dead.
func (ps *Peers) ProbeAll(ctx context.Context) (overdue bool) {
	ps.probes.prune()
	if ps.opts.HasNoCertificate() {
		return false // nobody would answer
	}
	var late atomic.Bool
	var wg sync.WaitGroup
	for _, p := range ps.ListPeers() {
		if p.Self || p.Raft == "" || !p.IsMember() && (!p.Alive || ps.opts.TLS && p.Waiting) {
			continue
		}
		wg.Go(func() {
			reacted := ps.probeNode(ctx, p.ID, p.Raft)
			ps.compareClocks() // now, because other nodes may take longer
			if reacted {
				return
			}
			if s, _ := ps.probes.get(p.ID); s.isAlive() {
				late.Store(true)
			}
		})
	}
	wg.Wait()
	return late.Load()
}

// probeNode probes one node. It repeats the probe after a slow answer, because the first one
// may include the time to connect and is then useless for the clock, and after a failure.
// Two refused connections mean that the node may be gone. It returns false after a timeout.
func (ps *Peers) probeNode(ctx context.Context, id model.NodeID, address string) (reacted bool) {
	refusals := 0
	for range probeAttempts {
		sent := ps.opts.Clock.Elapsed()
		resp, err := ps.sendProbe(ctx, address)
		took := ps.opts.Clock.Elapsed() - sent
		var refusal *transport.RemoteError
		switch {
		case err == nil:
			ps.opts.Clock.Observe(id, resp.Clock, sent, sent+took)
			if resp.meta.ID == id && ps.probes.recordResponse(id, resp) {
				ps.Refresh()
			}
			if took < minProbeInterval {
				return true
			}
			continue
		case took >= probeTimeout:
			return false
		case errors.As(err, &refusal) || errors.Is(err, ErrOtherIncarnation):
			return true
		case errors.Is(err, syscall.ECONNREFUSED):
			refusals++
		}
		if refusals >= 2 {
			ps.checkGone(ctx, id)
			return true
		}
		if !clock.Sleep(ctx, minProbeInterval) {
			return true
		}
	}
	return true
}

// checkGone decides whether a node that refuses connections is gone. If it still answers
// gossip's pings, only its port is blocked.
func (ps *Peers) checkGone(ctx context.Context, id model.NodeID) {
	if s, _ := ps.probes.get(id); !s.goneSince.IsZero() {
		return
	}
	if m, ok := ps.Member(id); !ok || !m.Alive || ps.gossip.Ping(id, lostPingsBeforeGone) || ctx.Err() != nil {
		return
	}
	ps.probes.recordGone(id)
	ps.log.Info("a node is gone: nobody listens on its port, and gossip gets no answer", "node", id)
	ps.Refresh()
}

// probeResponse is the answer to a probe (transport.KindState).
type probeResponse struct {
	Clock clock.Report `json:"clock"`
	// Meta are gossip.Meta, encoded.
	Meta []byte `json:"facts"`
	// Reaches are the nodes that answer its own probes.
	Reaches []model.NodeID `json:"sees,omitempty"`
	// Applied is the index of the newest log entry that has changed its state.
	Applied uint64 `json:"applied,omitempty"`
	// Followers are the voters that follow it, if it leads.
	Followers []model.NodeID `json:"follow,omitempty"`

	meta gossip.Meta
}

func (ps *Peers) sendProbe(ctx context.Context, address string) (probeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	b, err := ps.opts.Client.Call(ctx, address, transport.KindState, nil)
	if err != nil {
		return probeResponse{}, err
	}
	var s probeResponse
	if err := json.Unmarshal(b, &s); err != nil {
		return probeResponse{}, err
	}
	s.meta, err = gossip.DecodeMeta(s.Meta)
	return s, err
}

// HandleProbe is this node's answer to a probe.
func (ps *Peers) HandleProbe() ([]byte, error) {
	meta, err := ps.Meta().Encode()
	if err != nil {
		return nil, err
	}
	return json.Marshal(probeResponse{
		Clock: ps.opts.Clock.Report(), Meta: meta, Reaches: ps.probes.recentResponders(),
		Applied: ps.opts.Machine.View().Index(), Followers: ps.localFollowers(),
	})
}

// IsReachable reports whether a node answers a probe or, if its port is blocked, a ping.
func (ps *Peers) IsReachable(ctx context.Context, id model.NodeID, address string) bool {
	a, err := ps.sendProbe(ctx, address)
	return err == nil && a.meta.ID == id || ps.gossip != nil && ps.gossip.Ping(id, lostPingsBeforeGone)
}

// HasTakenAddress reports whether a node answers at the address of an old one, which does not answer
// any more. That shows at once that the old one is gone. After a cut gossip may need 20 seconds.
func (ps *Peers) HasTakenAddress(ctx context.Context, id, old model.NodeID, address string) bool {
	a, err := ps.sendProbe(ctx, address)
	return err == nil && a.meta.ID == id && !ps.IsReachable(ctx, old, address)
}
