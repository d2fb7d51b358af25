package peers

import (
	"context"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

// Quorum is how the node sees its cluster now. A loss may show a millisecond late.
func (ps *Peers) Quorum() model.Quorum {
	if last := ps.lastHeld.Load(); last != nil && time.Since(last.at) < heldQuorumTTL && ps.opts.Raft.HasQuorum() {
		return last.quorum
	}
	ps.refreshQuorum()
	q := model.Quorum{Held: ps.opts.Raft.HasQuorum()}
	if lost := ps.opts.Raft.WithoutQuorumFor(); !q.Held {
		// The wall clock may have been set or corrected since.
		q.LostAt = model.At(ps.opts.Clock.Now().Add(-lost))
	}
	q.Reachable, q.Voters = ps.countVoters()
	if q.Held {
		ps.lastHeld.Store(&heldQuorum{q, time.Now()})
		return q
	}
	if contact, ok := ps.quorumElsewhere(); ok {
		q.Elsewhere, q.ElsewhereAt = true, ps.opts.Clock.Now().Add(-time.Since(contact))
	}
	return q
}

// quorumElsewhere reports whether a majority of the voters says that it has a leader. Then this node
// is cut off from Raft, but not, or not yet noticeably, from gossip, which needs five to ten seconds
// to miss a node. heard is when that majority last showed that it is alive. A node of another
// generation that has a quorum counts as well, because it sends notifications.
func (ps *Peers) quorumElsewhere() (contact time.Time, ok bool) {
	if contact, ok := ps.split.quorumInOtherIncarnation(); ok {
		return contact, true
	}
	voters := ps.opts.Raft.Voters()
	if len(voters) == 0 || ps.opts.WasRemoved() {
		return ps.quorumOfMembers()
	}
	var with []time.Time
	for _, id := range voters {
		if m, ok := ps.Member(id); ok && id != ps.self && m.Alive && m.Flags&(gossip.FlagDegraded|gossip.FlagStorageFailed) == 0 {
			with = append(with, ps.lastContact(m))
		}
	}
	if len(with) <= len(voters)/2 {
		return time.Time{}, false
	}
	slices.SortFunc(with, func(a, b time.Time) int { return b.Compare(a) })
	return with[len(voters)/2], true
}

// quorumReportTTL is how long a member's last report is valid for a node that has not joined. Such a node has
// only gossip, which alone takes half a minute to miss a member.
const quorumReportTTL = 10 * time.Second

// quorumOfMembers is quorumElsewhere for a node that is not a member, and so does not know the voters:
// one member that reports a quorum is enough.
func (ps *Peers) quorumOfMembers() (contact time.Time, ok bool) {
	for _, m := range ps.Members() {
		if at := ps.lastContact(m); m.Alive && !m.Self && m.Is(gossip.FlagQuorum) && at.After(contact) {
			contact = at
		}
	}
	return contact, time.Since(contact) < quorumReportTTL
}

// lastContact is when a member last showed that it is alive: by answering a probe or a ping, or by new
// facts.
func (ps *Peers) lastContact(m gossip.Member) time.Time {
	at := m.Updated
	if m.Acked.After(at) {
		at = m.Acked
	}
	if s, ok := ps.probes.get(m.ID); ok && s.respondedAt.After(at) {
		at = s.respondedAt
	}
	return at
}

// heldQuorum is an answer of Quorum under a quorum.
type heldQuorum struct {
	quorum model.Quorum
	at     time.Time
}

// heldQuorumTTL is how long that answer is used again. Each notification asks several times.
const heldQuorumTTL = time.Millisecond

// countVoters is how many voters are alive, and how many there are.
func (ps *Peers) countVoters() (alive, voters int) {
	all := ps.opts.Raft.Voters()
	for _, id := range all {
		if ps.IsAlive(id) {
			alive++
		}
	}
	return alive, len(all)
}

// Refresh checks whether there is a quorum now, informs the other nodes when that has changed, and
// computes the ranks again.
func (ps *Peers) Refresh() {
	ps.logQuorum(ps.refreshQuorum())
	ps.refreshRanks()
}

func (ps *Peers) refreshQuorum() (held bool) {
	held, changed := ps.opts.Raft.LookAtQuorum()
	if !changed {
		return held
	}
	if held {
		ps.quorumRegained()
	} else {
		ps.behind.Store(false) // of what, is not known now
	}
	ps.opts.Changed()
	ps.PublishMeta()
	ps.refreshRanks()
	return held
}

// lossLogDelay is how long a loss must last before it is logged: longer than an election.
const lossLogDelay = 5 * time.Second

// lossLog has whether a loss of the quorum was logged, and when this node was last no member.
type lossLog struct {
	mu            sync.Mutex // guards the rest
	logged        bool
	lastNonMember time.Time
}

// set stores whether a loss was logged, and returns the value before.
func (l *lossLog) set(logged bool) (was bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	was, l.logged = l.logged, logged
	return was
}

// memberFor is for how long this node has been a member.
func (l *lossLog) memberFor(isMember bool) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !isMember {
		l.lastNonMember = time.Now()
	}
	return time.Since(l.lastNonMember)
}

// logQuorum logs a loss that lasts longer than an election, and its end.
func (ps *Peers) logQuorum(held bool) {
	member := ps.loss.memberFor(ps.isMember(ps.self))
	switch {
	case held && ps.loss.set(false):
		ps.log.Info("there is a quorum again")
	case !held && min(ps.opts.Raft.WithoutQuorumFor(), member) > lossLogDelay && !ps.isDraining() && !ps.loss.set(true):
		alive, voters := ps.countVoters()
		// That notifications are sent without one the dispatcher says, when it
		// comes to that.
		ps.log.Info("the quorum is out of reach: silences last an hour at most, and the configuration cannot be changed", "voters", voters, "reachable", alive)
	}
}

// A node that regains its quorum does not know yet which notifications were sent meanwhile. It sends
// none before its state has everything that the leader's had when the quorum came back. Otherwise it
// would ask for claims that others settled long ago. Nor does it send any before it has compared the
// clocks. A node that started alone could not, and a wrong clock mutes too much or too little.

// quorumRegained is called when there is a quorum again.
func (ps *Peers) quorumRegained() {
	ps.behind.Store(true)
	select {
	case ps.regained <- struct{}{}:
	default:
	}
}

// IsBehind reports whether this node has a quorum again, and is not in step yet.
func (ps *Peers) IsBehind() bool { return ps.behind.Load() }

// runCatchUp waits, each time that the quorum is regained, until this node is up to date again.
func (ps *Peers) runCatchUp(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-ps.regained:
		}
		if majorityAgreed := ps.compareClocks().Sure; !majorityAgreed {
			ps.ProbeAll(ctx)
		}
		for ps.behind.Load() && !ps.opts.Raft.InStep(ctx) {
			if !clock.Sleep(ctx, consensus.QuorumInterval/2) {
				return
			}
		}
		ps.behind.Store(false)
		ps.opts.Changed()
		ps.PublishMeta()
		ps.refreshRanks()
	}
}

// Only the leader knows which voters count for the quorum: gossip may still see a node that
// answers no heartbeat. The leader sends the list in its answers to probes, so a follower has
// it two seconds late.

// localFollowers are the voters that answer this node as their leader, itself included; none
// while it does not lead.
func (ps *Peers) localFollowers() []model.NodeID {
	return slices.DeleteFunc(ps.opts.Raft.Answering(), func(id model.NodeID) bool { return id != ps.self && !ps.respondsToProbes(id) })
}

// respondsToProbes reports whether a node answers probes. A heartbeat whose packets are dropped
// fails late, so heartbeats alone do not show it. A node that was not probed yet counts.
func (ps *Peers) respondsToProbes(id model.NodeID) bool {
	s, ok := ps.probes.get(id)
	return !ok || s.respondedAt.IsZero() && s.goneSince.IsZero() || s.isAlive()
}

// followers are the voters that answer the leader. ok is false where this node does not know.
func (ps *Peers) followers() (of []model.NodeID, ok bool) {
	leader, _ := ps.opts.Raft.Leader()
	switch {
	case leader == "" || !ps.opts.Raft.HasQuorum():
		return nil, false
	case leader == ps.self:
		of = ps.localFollowers()
	default:
		s, known := ps.probes.get(leader)
		if !known || time.Since(s.respondedAt) > ProbeTTL || len(s.followers) == 0 {
			return nil, false // no answer yet, or an older release
		}
		of = slices.Clone(s.followers)
		if !slices.Contains(of, ps.self) {
			of = append(of, ps.self) // this node follows the leader now
		}
	}
	return of, len(of) > 0
}

// countFollowers counts the voters that answer the leader, and marks the others as
// Unanswering. Without a leader, or without its list, it counts the voters that answered
// recently, but no more than seen.
func (ps *Peers) countFollowers(seen int, peers []model.Peer) int {
	of, ok := ps.followers()
	if !ok {
		return min(seen, countResponsiveVoters(peers))
	}
	resp := 0
	for i := range peers {
		p := &peers[i]
		switch {
		case !p.Voter:
		case slices.Contains(of, p.ID):
			resp++
		default:
			p.Unanswering = true
		}
	}
	return resp
}

// IsReachable reports whether a node answers a probe or, if its port is blocked, a ping.
func (ps *Peers) IsReachable(ctx context.Context, id model.NodeID, address string) bool {
	a, err := ps.sendProbe(ctx, address)
	return err == nil && a.meta.ID == id || ps.gossip != nil && ps.gossip.Pings(id, lostPingsBeforeGone)
}

// HasTakenAddress reports whether a node answers at the address of an old one, which does not answer
// any more. That shows at once that the old one is gone. After a cut gossip may need 20 seconds.
func (ps *Peers) HasTakenAddress(ctx context.Context, id, old model.NodeID, address string) bool {
	a, err := ps.sendProbe(ctx, address)
	return err == nil && a.meta.ID == id && !ps.IsReachable(ctx, old, address)
}

// BetterLeader is a voter that reaches all voters that this node reaches and
// more; "" if there is none.
func (ps *Peers) BetterLeader() model.NodeID {
	reached := map[model.NodeID]bool{ps.self: true}
	voters := ps.opts.Raft.Voters()
	for _, id := range voters {
		if s, ok := ps.probes.get(id); ok && s.isAlive() {
			reached[id] = true
		}
	}
	if len(reached) >= len(voters) {
		return ""
	}
	for _, id := range voters {
		if id == ps.self || !reached[id] {
			continue
		}
		s, _ := ps.probes.get(id)
		if s.meta.Flags&(gossip.FlagDraining|gossip.FlagStorageFailed|gossip.FlagDegraded) == 0 && s.reachesMore(id, reached, voters) {
			return id
		}
	}
	return ""
}

// reachesMore reports whether the probed node reaches all nodes in reached and more voters.
func (p probe) reachesMore(id model.NodeID, reached map[model.NodeID]bool, voters []model.NodeID) bool {
	sees := map[model.NodeID]bool{id: true}
	for _, o := range p.reaches {
		sees[o] = true
	}
	more := false
	for _, v := range voters {
		if reached[v] && !sees[v] {
			return false
		}
		more = more || sees[v] && !reached[v]
	}
	return more
}
