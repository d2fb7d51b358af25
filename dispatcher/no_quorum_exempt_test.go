package dispatcher_test

import (
	"slices"
	"time"
)

// These are the exceptions of I36 that a night can show.
const (
	exemptHeldElsewhere = "end held elsewhere"
	exemptReopened      = "reopened incident"
)

// exceptionFor returns the exception of I36 that lets a problem join an open incident, or "". A problem without any
// message has none.
func (b *inbox) exceptionFor(p problem) string {
	i := slices.IndexFunc(b.messages, func(m inboxMessage) bool { return b.notifies(m, p) })
	if i < 0 {
		return ""
	}
	var closing inboxMessage
	var firing []inboxMessage // since closing
	for _, m := range b.messages[:i] {
		if b.closes(m, p) {
			closing, firing = m, nil
		} else if b.lists(m.firing, p) {
			firing = append(firing, m)
		}
	}
	opening, last := firing[0], firing[len(firing)-1]
	stillFired := slices.DeleteFunc(slices.Clone(opening.firing), func(n int) bool { return b.firings[n].to <= closing.at })
	switch {
	case !b.lists(stillFired, p) && !b.reachesNode(closing, opening.sender()):
		return exemptReopened
	case b.isEndHeldElsewhere(p, last, b.messages[i]):
		return exemptHeldElsewhere
	default:
		return ""
	}
}

// isEndHeldElsewhere reports whether only isolated nodes could have closed the incident of the message last, and the
// message joining came from a process that knew less.
func (b *inbox) isEndHeldElsewhere(p problem, last, joining inboxMessage) bool {
	since, ended := min(last.at, p.quietSince), max(last.at, p.quietSince)
	knows := func(node int, until time.Duration) bool {
		return b.reachesNode(last, node) && !b.isDownWithin(node, since, until)
	}
	timesOut := slices.ContainsFunc(b.firings, func(f firing) bool { return f.timesOut && p.service(f) == p.key && f.to == p.quietSince })
	couldResolve := func(node int) bool {
		trustsEnd := func(at time.Duration) bool { return !b.isAlone(node, at) || !timesOut && b.hears(node, p.job, at) }
		return knows(node, ended+lastingTime) && ended+lastingTime < p.from && throughout(ended, ended+lastingTime, trustsEnd)
	}
	heldSince := b.endOfListed(last, p)
	holdsEnd := func(node int) bool {
		isOtherProcess := node != joining.sender() || b.isDownWithin(node, heldSince, joining.at)
		return isOtherProcess && b.isAloneWithin(node, heldSince, p.from)
	}
	return slices.ContainsFunc(allNodes, holdsEnd) && !slices.ContainsFunc(allNodes, couldResolve) && !knows(joining.sender(), joining.at)
}

// endOfListed returns when the firings that m lists for the problem's incident had all ended.
func (b *inbox) endOfListed(m inboxMessage, p problem) (end time.Duration) {
	for _, n := range m.firing {
		if f := b.firings[n]; p.service(f) == p.key {
			end = max(end, f.to)
		}
	}
	return end
}

// reachesNode reports whether a node learns of a message at once: by gossip, or from the ledger if there is a quorum.
func (s *story) reachesNode(m inboxMessage, node int) bool {
	to, from := s.faultAt(node, m.at), s.faultAt(m.sender(), m.at)
	return node == m.sender() || from != "cut" && (to == "" || to == "lose raft" && m.isDegraded)
}

func (m inboxMessage) sender() int { return nodeIndex(m.from) }
