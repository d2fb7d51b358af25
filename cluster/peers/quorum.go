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
		if m, ok := ps.Member(id); ok && id != ps.self && m.Alive && m.Meta.Flags&(gossip.FlagDegraded|gossip.FlagStorageFailed) == 0 {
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
		if at := ps.lastContact(m); m.Alive && !m.Self && m.Meta.Has(gossip.FlagQuorum) && at.After(contact) {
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
	if s, ok := ps.probes.get(m.Meta.ID); ok && s.respondedAt.After(at) {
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
	held, changed := ps.opts.Raft.CheckQuorum()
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
		for ps.behind.Load() && !ps.opts.Raft.IsInSync(ctx) {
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
