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
	if last := ps.lastHeld.Load(); last != nil && time.Since(last.at) < heldValid && ps.opts.Raft.HasQuorum() {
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
	if heard, ok := ps.quorumElsewhere(); ok {
		q.Elsewhere, q.ElsewhereAt = true, ps.opts.Clock.Now().Add(-time.Since(heard))
	}
	return q
}

// quorumElsewhere reports whether a majority of the voters says that it has a leader. Then this node
// is cut off from Raft, but not, or not yet noticeably, from gossip, which needs five to ten seconds
// to miss a node. heard is when that majority last showed that it is alive. A node of another
// generation that has a quorum counts as well, because it sends notifications.
func (ps *Peers) quorumElsewhere() (heard time.Time, ok bool) {
	if heard, ok := ps.split.quorumInOtherGeneration(); ok {
		return heard, true
	}
	voters := ps.opts.Raft.Voters()
	if len(voters) == 0 || ps.opts.WasRemoved() {
		return ps.quorumOfMembers()
	}
	var with []time.Time
	for _, id := range voters {
		if m, ok := ps.Member(id); ok && id != ps.self && m.Alive && m.Flags&(gossip.FlagDegraded|gossip.FlagStorageFailed) == 0 {
			with = append(with, ps.lastHeard(m))
		}
	}
	if len(with) <= len(voters)/2 {
		return time.Time{}, false
	}
	slices.SortFunc(with, func(a, b time.Time) int { return b.Compare(a) })
	return with[len(voters)/2], true
}

// wordGood is how long a member's last report is valid for a node that has not joined. Such a node has
// only gossip, which alone takes half a minute to miss a member.
const wordGood = 10 * time.Second

// quorumOfMembers is quorumElsewhere for a node that is not a member, and so does not know the voters:
// one member that reports a quorum is enough.
func (ps *Peers) quorumOfMembers() (heard time.Time, ok bool) {
	for _, m := range ps.Members() {
		if at := ps.lastHeard(m); m.Alive && !m.Self && m.Is(gossip.FlagQuorum) && at.After(heard) {
			heard = at
		}
	}
	return heard, time.Since(heard) < wordGood
}

// lastHeard is when a member last showed that it is alive: by answering a probe or a ping, or by new
// facts.
func (ps *Peers) lastHeard(m gossip.Member) time.Time {
	at := m.Updated
	if m.Acked.After(at) {
		at = m.Acked
	}
	if s, ok := ps.probes.get(m.ID); ok && s.answeredAt.After(at) {
		at = s.answeredAt
	}
	return at
}

// heldQuorum is an answer of Quorum under a quorum.
type heldQuorum struct {
	quorum model.Quorum
	at     time.Time
}

// heldValid is how long that answer is used again. Each notification asks several times.
const heldValid = time.Millisecond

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

// Update checks whether there is a quorum now, informs the other nodes when that has changed, and
// computes the ranks again.
func (ps *Peers) Update() {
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
	ps.Announce()
	ps.refreshRanks()
	return held
}

// logLossAfter is how long a loss must last before it is logged: longer than an election.
const logLossAfter = 5 * time.Second

// lossLog has whether a loss of the quorum was logged, and when this node was last no member.
type lossLog struct {
	mu      sync.Mutex // guards the rest
	logged  bool
	outside time.Time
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
		l.outside = time.Now()
	}
	return time.Since(l.outside)
}

// logQuorum logs a loss that lasts longer than an election, and its end.
func (ps *Peers) logQuorum(held bool) {
	member := ps.loss.memberFor(ps.isMember(ps.self))
	switch {
	case held && ps.loss.set(false):
		ps.log.Info("there is a quorum again")
	case !held && min(ps.opts.Raft.WithoutQuorumFor(), member) > logLossAfter && !ps.isDraining() && !ps.loss.set(true):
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
	case ps.back <- struct{}{}:
	default:
	}
}

// IsBehind reports whether this node has a quorum again, and is not in step yet.
func (ps *Peers) IsBehind() bool { return ps.behind.Load() }

// runBehind waits, each time that the quorum is regained, until this node is up to date again.
func (ps *Peers) runBehind(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-ps.back:
		}
		if majorityAgreed := ps.judgeClocks().Sure; !majorityAgreed {
			ps.ProbeAll(ctx)
		}
		for ps.behind.Load() && !ps.opts.Raft.InStep(ctx) {
			if !clock.Sleep(ctx, consensus.QuorumInterval/2) {
				return
			}
		}
		ps.behind.Store(false)
		ps.opts.Changed()
		ps.Announce()
		ps.refreshRanks()
	}
}

// Only the leader knows which voters count for the quorum: gossip may still see a node that
// answers no heartbeat. The leader sends the list in its answers to probes, so a follower has
// it two seconds late.

// answering are the voters that answer this node as their leader, itself included; none
// while it does not lead.
func (ps *Peers) answering() []model.NodeID {
	return slices.DeleteFunc(ps.opts.Raft.Answering(), func(id model.NodeID) bool { return id != ps.self && !ps.answersPort(id) })
}

// answersPort reports whether a node answers probes. A heartbeat whose packets are dropped
// fails late, so heartbeats alone do not show it. A node that was not probed yet counts.
func (ps *Peers) answersPort(id model.NodeID) bool {
	s, ok := ps.probes.get(id)
	return !ok || s.answeredAt.IsZero() && s.goneSince.IsZero() || s.alive()
}

// followers are the voters that answer the leader. ok is false where this node does not know.
func (ps *Peers) followers() (of []model.NodeID, ok bool) {
	leader, _ := ps.opts.Raft.Leader()
	switch {
	case leader == "" || !ps.opts.Raft.HasQuorum():
		return nil, false
	case leader == ps.self:
		of = ps.answering()
	default:
		s, known := ps.probes.get(leader)
		if !known || time.Since(s.answeredAt) > ProbeValidFor || len(s.followers) == 0 {
			return nil, false // no answer yet, or an older release
		}
		of = slices.Clone(s.followers)
		if !slices.Contains(of, ps.self) {
			of = append(of, ps.self) // this node follows the leader now
		}
	}
	return of, len(of) > 0
}

// CountFollowers counts the voters that answer the leader, and marks the others as
// Unanswering. Without a leader, or without its list, it counts the voters that answered
// recently, but no more than seen.
func (ps *Peers) CountFollowers(seen int, peers []model.Peer) int {
	of, ok := ps.followers()
	if !ok {
		return min(seen, heardVoters(peers))
	}
	answer := 0
	for i := range peers {
		p := &peers[i]
		switch {
		case !p.Voter:
		case slices.Contains(of, p.ID):
			answer++
		default:
			p.Unanswering = true
		}
	}
	return answer
}

// Answers reports whether a node answers a probe or, if its port is blocked, a ping.
func (ps *Peers) Answers(ctx context.Context, id model.NodeID, address string) bool {
	a, err := ps.askProbe(ctx, address)
	return err == nil && a.facts.ID == id || ps.gossip != nil && ps.gossip.Pings(id, lostPingsBeforeGone)
}

// TookAddress reports whether a node answers at the address of an old one, which does not answer
// any more. That shows at once that the old one is gone. After a cut gossip may need 20 seconds.
func (ps *Peers) TookAddress(ctx context.Context, id, old model.NodeID, address string) bool {
	a, err := ps.askProbe(ctx, address)
	return err == nil && a.facts.ID == id && !ps.Answers(ctx, old, address)
}

// BetterPlaced is a voter that reaches all voters that this node reaches and
// more; "" if there is none.
func (ps *Peers) BetterPlaced() model.NodeID {
	reached := map[model.NodeID]bool{ps.self: true}
	voters := ps.opts.Raft.Voters()
	for _, id := range voters {
		if s, ok := ps.probes.get(id); ok && s.alive() {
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
		if s.facts.Flags&(gossip.FlagDraining|gossip.FlagStorageFailed|gossip.FlagDegraded) == 0 && s.reachesMore(id, reached, voters) {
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
