package fsm_test

import (
	"maps"
	"slices"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// naiveEntry is an independent implementation of a ledger entry. It works alert by alert instead of
// with sets, never discards a branch, and shares no code with package ledger.
type naiveEntry struct {
	rev, gen, floor uint64
	exists          bool
	// knowledgeRev is the last revision that changed the receiver's knowledge. neverNotified is set
	// if no revision has changed it.
	knowledgeRev   uint64
	neverNotified  bool
	stamp, changed model.Millis
	attempt        uint32
	notBefore      model.Millis
	// doubts holds the alerts for which a notification may be a duplicate. The value is true if the
	// alert may have been notified as resolved.
	cause  model.Cause
	doubts map[model.AlertHash]bool
	// wereCertain holds the alerts in doubt that certainly fired before their end was attempted.
	wereCertain model.AlertSet

	current  naiveBranch
	branches []naiveBranch // the branches merged since the last other change

	claim   *naiveClaim
	expired []naiveClaim
	ended   []naiveEnd
	marks   map[model.NodeID][2]uint64

	configRev uint64
	grants    int // number of claims granted
}

// belief is the ledger's knowledge of one alert.
type belief struct {
	firing   byte // 'F' if certainly notified as firing, '?' if maybe, 0 if certainly not
	resolved bool // certainly notified as resolved
}

type naiveBranch struct {
	origin         model.NodeID
	epoch, seq     uint64
	base, at       uint64
	pinned, absent bool
	stamp          model.Millis
	beliefs        map[model.AlertHash]belief
}

type naiveClaim struct {
	token            model.Token
	node             model.NodeID
	rev, index       uint64
	firing, resolved model.AlertSet
	// grantNumber is the value of naiveEntry.grants when the claim was granted.
	grantNumber int
	// base is the revision that the request was based on.
	base uint64
}

type naiveEnd struct {
	token   model.Token
	settled bool
}

// isNaiveMember reports whether n is a member of the test's cluster.
func isNaiveMember(n model.NodeID) bool { return n == "n1" || n == "n2" || n == "n3" }

// advance increments the revision for a change that affects the receiver's knowledge.
func (n *naiveEntry) advance() {
	n.advanceIdle()
	n.knowledgeRev, n.neverNotified = n.rev, false
}

// advanceIdle increments the revision for a change that does not affect the receiver's knowledge.
func (n *naiveEntry) advanceIdle() {
	if !n.exists {
		n.rev, n.knowledgeRev, n.exists, n.neverNotified = n.floor, n.floor, true, true
		n.gen = n.floor
	}
	n.rev++
}

// mapBeliefs returns a copy of l with f applied to each of its alerts and to each alert in extra.
func (l naiveBranch) mapBeliefs(f func(model.AlertHash, belief) belief, extra ...model.AlertSet) naiveBranch {
	all := maps.Clone(l.beliefs)
	if all == nil {
		all = map[model.AlertHash]belief{}
	}
	for _, s := range extra {
		for _, h := range s {
			if _, ok := all[h]; !ok {
				all[h] = belief{}
			}
		}
	}
	for h, b := range all {
		all[h] = f(h, b)
	}
	l.beliefs = all
	return l
}

func (l naiveBranch) delivered(firing, resolved model.AlertSet) naiveBranch {
	return l.mapBeliefs(func(h model.AlertHash, b belief) belief {
		switch {
		case firing.Has(h):
			return belief{firing: 'F'}
		case resolved.Has(h):
			return belief{resolved: true}
		case b.firing != 0:
			return belief{firing: '?', resolved: b.resolved}
		default:
			return b
		}
	}, firing, resolved)
}

func (l naiveBranch) maybeDelivered(firing, resolved model.AlertSet) naiveBranch {
	return l.mapBeliefs(func(h model.AlertHash, b belief) belief {
		switch {
		case firing.Has(h) && b.firing == 'F':
			return belief{firing: 'F'}
		case firing.Has(h):
			return belief{firing: '?'}
		case resolved.Has(h) && b.firing == 'F':
			return belief{firing: '?', resolved: b.resolved}
		default:
			return b
		}
	}, firing, resolved)
}

func (l naiveBranch) notSent(firing model.AlertSet) naiveBranch {
	return l.mapBeliefs(func(h model.AlertHash, b belief) belief {
		switch {
		case !firing.Has(h):
			return b
		case b.firing == 'F':
			return belief{firing: 'F'}
		default:
			return belief{firing: '?'}
		}
	}, firing)
}

func naiveJoin(branches []naiveBranch) naiveBranch {
	out := naiveBranch{beliefs: map[model.AlertHash]belief{}, stamp: branches[0].stamp}
	for _, l := range branches {
		out.stamp = min(out.stamp, l.stamp)
		for h := range l.beliefs {
			out.beliefs[h] = belief{}
		}
	}
	for h := range out.beliefs {
		firing, notFiring, resolved := true, true, true
		for _, l := range branches {
			firing = firing && l.beliefs[h].firing == 'F'
			notFiring = notFiring && l.beliefs[h].firing == 0
			resolved = resolved && l.beliefs[h].resolved
		}
		b := belief{firing: '?', resolved: resolved}
		if firing {
			b.firing = 'F'
		} else if notFiring {
			b.firing = 0
		}
		out.beliefs[h] = b
	}
	return out
}

// collapseTo makes l the only branch.
func (n *naiveEntry) collapseTo(l naiveBranch) {
	n.current, n.branches = l, nil
}

func (n *naiveEntry) findToken(t model.Token) (expiredIndex int, ended *naiveEnd) {
	expiredIndex = slices.IndexFunc(n.expired, func(c naiveClaim) bool { return c.token == t })
	for i := range n.ended {
		if n.ended[i].token == t {
			ended = &n.ended[i]
		}
	}
	return expiredIndex, ended
}

func (n *naiveEntry) applyClaim(q model.ClaimRequest, index uint64, stamp model.Millis) (model.Denial, uint64) {
	if n.claim != nil && n.claim.token == q.Token {
		return model.Granted, n.claim.index
	}
	expiredIndex, ended := n.findToken(q.Token)
	open := false
	for _, b := range n.current.beliefs {
		open = open || b.firing != 0
	}
	gap := int64(stamp - n.stamp)
	switch {
	case expiredIndex >= 0 || ended != nil:
		return model.DeniedSpent, index
	case !isNaiveMember(q.Node):
		return model.DeniedNotMember, index
	case n.claim != nil:
		return model.DeniedClaimed, index
	case q.ConfigRev != n.configRev:
		return model.DeniedStaleConf, index
	case q.BaseRev != n.rev:
		return model.DeniedStaleRev, index
	case open && gap >= 0 && gap < q.MinGap:
		return model.DeniedTooEarly, index
	}
	n.advanceIdle()
	n.grants++
	n.claim = &naiveClaim{q.Token, q.Node, n.rev, index, q.Firing, q.Resolved, n.grants, q.BaseRev}
	n.collapseTo(n.current)
	return model.Granted, index
}

func (n *naiveEntry) applySettle(s model.Settlement, stamp model.Millis) command.Code {
	expiredIndex, ended := n.findToken(s.Token)
	var last bool
	concurrentCause := model.CauseExpired
	switch {
	case n.claim != nil && n.claim.token == s.Token:
		last = n.rev == n.claim.rev
		n.claim = nil
		concurrentCause = model.CausePartition
	case expiredIndex >= 0:
		last = n.claim == nil && n.knowledgeRev == n.expired[expiredIndex].rev+1
		n.expired = slices.Delete(slices.Clone(n.expired), expiredIndex, expiredIndex+1)
		if !last && s.Delivery.InLease {
			n.recordEnd(s.Token, true)
			return command.CodeOK
		}
	case ended != nil && ended.settled:
		return command.CodeOK
	default:
		return command.CodeConflict
	}
	after := n.current.delivered(s.Firing, s.Resolved)
	silent := s.Delivery.Outcome == 0
	switch {
	case last:
		n.collapseTo(after)
		n.attempt, n.notBefore = 0, 0
		if !silent {
			n.clearDoubt(s.Firing, s.Resolved)
		}
		if !silent {
			n.stamp = stamp
		}
	default:
		n.addDoubt(concurrentCause, disputedAlerts(n.current, after))
		n.collapseTo(naiveJoin([]naiveBranch{n.current, after}))
		if !silent {
			n.stamp = min(n.stamp, stamp)
		}
	}
	n.recordEnd(s.Token, true)
	n.advance()
	n.gen++
	return command.CodeOK
}

func (n *naiveEntry) recordEnd(t model.Token, settled bool) {
	n.ended = append(slices.Clone(n.ended), naiveEnd{t, settled})
	n.ended = n.ended[max(0, len(n.ended)-model.MaxSpent):]
}

func (n *naiveEntry) applyRelease(r model.Release) command.Code {
	if n.claim == nil || n.claim.token != r.Token {
		if _, ended := n.findToken(r.Token); ended != nil && !ended.settled {
			return command.CodeOK
		}
		return command.CodeNotFound
	}
	switch {
	case r.Unsent && r.Failed:
		n.collapseTo(n.current.notSent(n.claim.firing))
	case r.Failed:
		n.addAttempt(model.CauseFailed)
		n.collapseTo(n.current.maybeDelivered(n.claim.firing, n.claim.resolved))
	}
	if r.Failed {
		n.attempt++
		n.notBefore = r.NotBefore
	}
	switch {
	case r.Failed:
		n.collapseTo(n.current)
		n.advance()
	case n.branches != nil:
		n.branches = slices.Clone(n.branches)
		for i := range n.branches {
			n.branches[i].pinned = false
		}
		n.joinBranches()
		n.advance()
	case n.knowledgeRev < n.claim.rev:
		n.advanceIdle()
		if l := len(n.expired) - 1; l >= 0 && n.knowledgeRev == n.expired[l].rev+1 {
			n.expired = slices.Clone(n.expired)
			n.expired[l].grantNumber = n.grants
		}
	default:
		n.advance()
	}
	n.claim = nil
	n.recordEnd(r.Token, false)
	return command.CodeOK
}

func (n *naiveEntry) applyExpire(t model.Token) command.Code {
	if n.claim == nil || n.claim.token != t {
		if expiredIndex, _ := n.findToken(t); expiredIndex >= 0 {
			return command.CodeOK
		}
		return command.CodeNotFound
	}
	n.addAttempt(model.CauseExpired)
	n.collapseTo(n.current.maybeDelivered(n.claim.firing, n.claim.resolved))
	n.expired = append(slices.Clone(n.expired), *n.claim)
	n.expired = n.expired[max(0, len(n.expired)-model.MaxExpiredClaims):]
	n.claim = nil
	n.advance()
	return command.CodeOK
}

// applyMerge keeps every branch, and recomputes for each pair whether one supersedes the other.
func (n *naiveEntry) applyMerge(o model.Overlay) command.Code {
	if m, ok := n.marks[o.Origin]; ok && (m[0] > o.Epoch || m[0] == o.Epoch && m[1] >= o.Seq) {
		return command.CodeOK
	}
	n.marks = maps.Clone(n.marks)
	if n.marks == nil {
		n.marks = map[model.NodeID][2]uint64{}
	}
	n.marks[o.Origin] = [2]uint64{o.Epoch, o.Seq}
	// The sender may have given up on a claim that was granted after all.
	claims := slices.Clone(n.expired)
	if n.claim != nil {
		claims = append(claims, *n.claim)
	}
	for _, c := range claims {
		if c.token == o.Delivery.Token && c.node == o.Origin && c.base == o.BaseRev {
			o.BaseRev = c.rev
		}
	}
	if n.absorbSettlement(o) {
		return command.CodeOK
	}
	if n.branches == nil {
		l := n.current
		l.origin, l.at, l.pinned, l.stamp = "", n.knowledgeRev, n.claim != nil, n.stamp
		l.absent = n.neverNotified
		if !n.exists {
			l.at, l.absent = n.floor, true
		}
		n.branches = []naiveBranch{l}
	}
	n.endClaimByOverlay(o)
	n.advance()
	l := naiveBranch{origin: o.Origin, epoch: o.Epoch, seq: o.Seq, base: o.BaseRev, at: n.rev, stamp: o.Stamp}
	l = l.mapBeliefs(func(h model.AlertHash, b belief) belief {
		switch {
		case o.Must.Has(h):
			b.firing = 'F'
		case o.Maybe.Has(h):
			b.firing = '?'
		}
		b.resolved = o.Resolved.Has(h)
		return b
	}, o.Must, o.Maybe, o.Resolved)
	n.branches = append(slices.Clone(n.branches), l)
	if branches := n.joinBranches(); len(branches) > 1 {
		n.addDoubt(model.CausePartition, disputedAlerts(branches...))
	} else {
		n.cause, n.doubts = model.CauseNone, nil
		n.wereCertain = nil
	}
	n.addDoubt(o.Doubt.Cause, o.Doubt.Alerts)
	n.attempt, n.notBefore = 0, 0
	n.gen = max(n.gen, o.BaseGen) + 1
	return command.CodeOK
}

// joinBranches joins the branches that are not superseded, and returns them.
func (n *naiveEntry) joinBranches() []naiveBranch {
	var maximal []naiveBranch
	for _, x := range n.branches {
		if !slices.ContainsFunc(n.branches, func(y naiveBranch) bool { return y.supersedes(x) }) {
			maximal = append(maximal, x)
		}
	}
	if !slices.ContainsFunc(maximal, func(x naiveBranch) bool { return x.base > 0 }) {
		maximal = slices.DeleteFunc(maximal, func(x naiveBranch) bool { return x.absent })
	}
	n.current = naiveJoin(maximal)
	n.stamp = n.current.stamp
	return maximal
}

// absorbSettlement reports whether the overlay is only a settlement that is already recorded, or
// whose notification was sent before a later claim. In the latter case, it ends the expired claim.
func (n *naiveEntry) absorbSettlement(o model.Overlay) bool {
	if !o.Delivery.InLease || o.Delivery.Outcome != model.OutcomeSent || o.Delivery.Token == (model.Token{}) {
		return false
	}
	i, ended := n.findToken(o.Delivery.Token)
	if ended != nil && ended.settled {
		return true
	}
	if i < 0 || n.expired[i].node != o.Origin || n.expired[i].rev != o.BaseRev || n.expired[i].grantNumber == n.grants {
		return false
	}
	n.expired = slices.Delete(slices.Clone(n.expired), i, i+1)
	n.recordEnd(o.Delivery.Token, true)
	return true
}

// endClaimByOverlay handles an overlay that settles a claim of its node.
func (n *naiveEntry) endClaimByOverlay(o model.Overlay) {
	isReported := func(c naiveClaim) bool {
		return c.token == o.Delivery.Token && c.node == o.Origin && c.rev == o.BaseRev && o.Delivery.Outcome == model.OutcomeSent
	}
	i := slices.IndexFunc(n.expired, isReported)
	revIfUnchanged := o.BaseRev + 1 // the revision after the grant's expiry or settlement
	settled := false
	switch {
	case n.claim != nil && isReported(*n.claim):
		n.claim = nil
		revIfUnchanged = o.BaseRev
	case i >= 0:
		n.expired = slices.Delete(slices.Clone(n.expired), i, i+1)
	default:
		last := len(n.ended) - 1
		if o.Delivery.Outcome != model.OutcomeSent || last < 0 || n.ended[last] != (naiveEnd{o.Delivery.Token, true}) {
			return
		}
		settled = true
	}
	if !settled {
		n.recordEnd(o.Delivery.Token, true)
	}
	n.branches = slices.Clone(n.branches)
	for i := range n.branches {
		if l := &n.branches[i]; l.origin == "" {
			l.pinned = n.claim != nil
			if l.at == revIfUnchanged {
				l.at = o.BaseRev
			}
		}
	}
}

func (l naiveBranch) supersedes(x naiveBranch) bool {
	switch {
	case l.origin == "":
		return false
	case l.origin == x.origin:
		return l.epoch > x.epoch || l.epoch == x.epoch && l.seq > x.seq
	default:
		return !x.pinned && l.base >= x.at
	}
}

func (n *naiveEntry) applyGC(before model.Millis) {
	for _, b := range n.current.beliefs {
		if b.firing != 0 {
			return
		}
	}
	if n.exists && n.claim == nil && max(n.stamp, n.changed) < before {
		*n = naiveEntry{floor: max(n.floor, n.rev, n.gen), configRev: n.configRev}
	}
}

// sets returns the naive entry's beliefs as the alert sets of a real entry.
func (n *naiveEntry) sets() (must, maybe, resolved model.AlertSet) {
	var f, q, r []model.AlertHash
	for h, b := range n.current.beliefs {
		switch b.firing {
		case 'F':
			f = append(f, h)
		case '?':
			q = append(q, h)
		}
		if b.resolved {
			r = append(r, h)
		}
	}
	return model.NewAlertSet(f...), model.NewAlertSet(q...), model.NewAlertSet(r...)
}
