package fsm_test

import (
	"maps"
	"slices"

	"tocsin/fsm/model"
)

// doubt puts alerts in doubt for a cause.
func (n *naive) doubt(c model.Cause, of ...model.AlertSet) {
	n.doubts = maps.Clone(n.doubts)
	if n.doubts == nil {
		n.doubts = make(map[model.AlertHash]bool)
	}
	for _, s := range of {
		for _, h := range s {
			n.doubts[h], n.cause = true, c
		}
	}
}

// tells records a notification that has arrived.
func (n *naive) tells(of ...model.AlertSet) {
	n.doubts = maps.Clone(n.doubts)
	for _, s := range of {
		for _, h := range s {
			delete(n.doubts, h)
		}
	}
	if len(n.doubts) == 0 {
		n.cause = model.CauseNone
	}
}

// differ returns the alerts on which the branches disagree.
func differ(lines ...naiveBranch) model.AlertSet {
	var out []model.AlertHash
	joined := naiveJoin(lines)
	for h, b := range joined.of {
		maybe := 0
		for _, l := range lines {
			if l.of[h].firing == '?' {
				maybe++
			}
		}
		mentioned := slices.ContainsFunc(lines, func(l naiveBranch) bool { return l.of[h] != belief{} })
		if mentioned && b.firing != 'F' && !b.resolved && maybe < len(lines) {
			out = append(out, h)
		}
	}
	return model.NewAlertSet(out...)
}
