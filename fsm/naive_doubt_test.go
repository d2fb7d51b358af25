package fsm_test

import (
	"maps"
	"slices"

	"tocsin/fsm/model"
)

// addDoubt puts alerts in doubt for a cause. They may have been notified as resolved.
func (n *naiveEntry) addDoubt(c model.Cause, sets ...model.AlertSet) {
	n.doubts = maps.Clone(n.doubts)
	if n.doubts == nil {
		n.doubts = make(map[model.AlertHash]bool)
	}
	for _, s := range sets {
		for _, h := range s {
			n.doubts[h], n.cause = true, c
		}
	}
}

// addAttempt puts the alerts of the live claim in doubt.
func (n *naiveEntry) addAttempt(c model.Cause) {
	n.addDoubt(c, n.claim.firing, n.claim.resolved)
	for _, h := range n.claim.firing {
		n.doubts[h] = false
	}
	for _, h := range n.claim.resolved {
		if n.current.beliefs[h].firing == 'F' {
			n.wereCertain = n.wereCertain.Union(model.AlertSet{h})
		}
	}
}

// doubt returns the alerts in doubt in the form of the ledger.
func (n *naiveEntry) doubt() model.Doubt {
	var resolved []model.AlertHash
	for h, mayBeResolved := range n.doubts {
		if mayBeResolved {
			resolved = append(resolved, h)
		}
	}
	alerts := model.NewAlertSet(slices.Collect(maps.Keys(n.doubts))...)
	return model.Doubt{Cause: n.cause, Alerts: alerts, Resolved: model.NewAlertSet(resolved...), Delivered: n.wereCertain}
}

// clearDoubt removes the doubt about alerts whose notification has arrived.
func (n *naiveEntry) clearDoubt(sets ...model.AlertSet) {
	n.doubts = maps.Clone(n.doubts)
	for _, s := range sets {
		for _, h := range s {
			delete(n.doubts, h)
		}
		n.wereCertain = n.wereCertain.Minus(s)
	}
	if len(n.doubts) == 0 {
		n.cause = model.CauseNone
	}
}

// disputedAlerts returns the alerts on which the branches disagree.
func disputedAlerts(branches ...naiveBranch) model.AlertSet {
	var out []model.AlertHash
	joined := naiveJoin(branches)
	for h, b := range joined.beliefs {
		maybe := 0
		for _, l := range branches {
			if l.beliefs[h].firing == '?' {
				maybe++
			}
		}
		mentioned := slices.ContainsFunc(branches, func(l naiveBranch) bool { return l.beliefs[h] != belief{} })
		if mentioned && b.firing != 'F' && !b.resolved && maybe < len(branches) {
			out = append(out, h)
		}
	}
	return model.NewAlertSet(out...)
}
