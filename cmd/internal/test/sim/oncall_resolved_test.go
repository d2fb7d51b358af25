package sim_test

import (
	"strings"
	"time"
)

// checkResolvedIsTrue checks that the first line is never told that a group has resolved while the
// nodes know an unmuted firing alert of it, acknowledged or not (I17, I27). It must be called at least
// once a second.
func (n *shift) checkResolvedIsTrue() {
	unmutedSince := make(map[firing]time.Time)
	for _, a := range n.alerts {
		if n.stateOf(a) != "firing" {
			continue
		}
		since, known := n.unmutedSince[a.firing()]
		if !known {
			since = time.Now()
		}
		unmutedSince[a.firing()] = since
	}
	n.unmutedSince = unmutedSince

	n.mu.Lock()
	requests := n.requests[n.endsChecked:]
	n.endsChecked = len(n.requests)
	n.mu.Unlock()
	for _, r := range requests {
		if len(r.firing) > 0 || !n.isToFirstLine(r) {
			continue
		}
		n.checked.ends++
		for _, a := range n.alerts {
			if since, unmuted := unmutedSince[a.firing()]; a.rule == r.rule && unmuted && r.at.Sub(since) > settleTime {
				n.fail("%v fires, but its group was notified as resolved:\n%s", a.firing(), n.describe(r))
			}
		}
	}
}

// isToFirstLine reports whether a recent request is about the current group of its rule, and went to
// the route's receiver or its member on call. Both must have been so for settleTime.
func (n *shift) isToFirstLine(r *loggedRequest) bool {
	if r.at.Sub(n.configs[len(n.configs)-1].since) <= settleTime {
		return false
	}
	isOnCall := func(rotation string) bool {
		return n.onCall(rotation, r.at) == r.receiver && n.onCall(rotation, r.at.Add(-settleTime)) == r.receiver
	}
	switch r.rule {
	case rotatedRule:
		return isOnCall("ops")
	case n.config.moved:
		return r.receiver == "db" || isOnCall("db")
	default:
		// A webhook is also told of the end of a group that an edit has replaced.
		hasOwnRoute := strings.HasPrefix(r.groupKey, "{}/")
		isReplaced := r.kind == "webhook" && hasOwnRoute != (r.rule == n.config.renamed)
		return r.receiver == "team" && !isReplaced
	}
}
