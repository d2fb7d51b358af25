package sim_test

import (
	"slices"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/model"
)

// checkI3 checks that every duplicate notification has a recorded cause (I3), and that there are no
// duplicates without a fault (I2). The caller must hold c.mu.
func (c *checker) checkI3(r *receiver, rec receipt) {
	for _, s := range rec.states {
		delete(c.excused, s.alert)
		delete(c.lostResolutions, s.alert)
	}
	sameID := slices.ContainsFunc(r.receipts, func(prev receipt) bool { return prev.id == rec.id })
	if healthy := c.healthyForLocked(); (sameID || !rec.novel) && healthy > recoveryTime && !c.retriesResend(rec) {
		c.sim.violate("I2", "%s got a duplicate after no fault for %v: %s", r.name, healthy, rec)
	}
	if sameID || !rec.novel {
		c.recordDuplicate(r, rec)
	}
	if rec.novel || sameID || rec.degraded || c.overlaysLost {
		return
	}
	if c.isInDoubt(rec) || c.joinsTwoSides(r, rec) {
		return
	}
	var since time.Time
	for _, s := range rec.states {
		if b := r.beliefs[s.alert]; b.at.After(since) {
			since = b.at
		}
	}
	for i := len(r.receipts) - 1; i >= 0 && !since.IsZero(); i-- {
		if prev := r.receipts[i]; prev.key.Group == rec.key.Group {
			if prev.degraded {
				return
			}
			since = prev.at
			break
		}
	}
	for _, e := range c.events[keyName(rec.key)] {
		if e.at.After(since.Add(-time.Second)) {
			return
		}
	}
	if rec.unmerged {
		c.duplicates = append(c.duplicates, rec) // checkHistory verifies that the cause is recorded
		return
	}
	c.sim.violate("I3", "%s sent %s a duplicate with no recorded cause: %s", rec.from.name, r.name, rec)
}

// joinsTwoSides reports whether rec is the exception of I3 after a partition: two nodes have just notified
// different alerts of the group, and rec lists them together. The caller must hold c.mu.
func (c *checker) joinsTwoSides(r *receiver, rec receipt) bool {
	earlier := slices.DeleteFunc(slices.Clone(r.receipts), func(prev receipt) bool { return prev.key != rec.key })
	if len(earlier) < 2 || rec.reason != model.ReasonNewAlerts.String() {
		return false
	}
	a, b := earlier[len(earlier)-2], earlier[len(earlier)-1]
	wasNotified := func(s alertState) bool { return slices.Contains(a.states, s) || slices.Contains(b.states, s) }
	sidesDiffer := a.from != b.from && a.novel && b.novel
	justReconnected := b.at.Sub(c.reconnectedAt[pairOf(a.from, b.from)]).Abs() < groupInterval
	return sidesDiffer && justReconnected && !slices.ContainsFunc(rec.states, func(s alertState) bool { return !wasNotified(s) })
}

// isInDoubt reports whether rec includes an alert that an event has put in doubt, and that has not
// been notified since. The caller must hold c.mu.
func (c *checker) isInDoubt(rec receipt) bool {
	doubts := c.doubts[keyName(rec.key)]
	return slices.ContainsFunc(c.sim.alerts, func(s *source) bool {
		return doubts.Has(s.hash) && slices.ContainsFunc(rec.states, func(t alertState) bool { return t.alert == s.name })
	})
}

// recordDuplicate records a duplicate if its sender could know that it might be one, from the
// ledger or from its own earlier attempt. The caller must hold c.mu.
func (c *checker) recordDuplicate(r *receiver, rec receipt) {
	if rec.claim == nil || rec.degraded {
		return
	}
	sameClaim := slices.ContainsFunc(r.receipts, func(prev receipt) bool { return prev.claim != nil && prev.claim.Token == rec.claim.Token })
	if sameClaim || c.repeatsDoubtedAlert(r, rec) {
		c.duplicates = append(c.duplicates, rec)
	}
}

// repeatsDoubtedAlert is like isInDoubt, but only for alerts that the receiver did accept before.
// Retrying an attempt that never arrived is not a duplicate. The caller must hold c.mu.
func (c *checker) repeatsDoubtedAlert(r *receiver, rec receipt) bool {
	doubts := c.doubts[keyName(rec.key)]
	return slices.ContainsFunc(rec.states, func(t alertState) bool {
		acceptedBefore := slices.ContainsFunc(r.receipts, func(prev receipt) bool { return slices.Contains(prev.states, t) })
		return acceptedBefore && slices.ContainsFunc(c.sim.alerts, func(s *source) bool { return s.name == t.alert && doubts.Has(s.hash) })
	})
}

// checkSelfRepeat checks that a node does not repeat its own confirmed degraded notification, even
// if its ledger is out of date (I10). One repeat is allowed if another node may have notified in
// the meantime: see claimedByOtherNode, otherNodeDiedUnconfirmed and returnedWithDoubt. The caller
// must hold c.mu.
func (c *checker) checkSelfRepeat(r *receiver, rec receipt) {
	for i := len(r.receipts) - 1; i >= 0; i-- {
		prev := r.receipts[i]
		if prev.key.Group != rec.key.Group {
			continue
		}
		recent := time.Since(prev.at) < time.Minute && !c.hasLocalFaultLocked(rec.from) && c.recoveredAt[rec.from].Before(prev.at)
		if prev.from != rec.from || !prev.degraded || prev.late || !recent || !slices.Equal(prev.states, rec.states) {
			return
		}
		if key := keyName(rec.key) + rec.from.name; (c.claimedByOtherNode(rec, prev.at) || c.otherNodeDiedUnconfirmed(r, rec) || c.returnedWithDoubt(r, rec, prev.at)) && !c.allowedRepeats[key] {
			c.allowedRepeats[key] = true
			return
		}
		c.sim.violate("I10", "%s repeated its own notification: %s", rec.from.name, rec)
		return
	}
}

// otherNodeDiedUnconfirmed reports whether another node sent the same degraded notification and was
// killed before the response. After its restart that node reports the outcome as unknown, so no
// node knows which notification arrived last. The caller must hold c.mu.
func (c *checker) otherNodeDiedUnconfirmed(r *receiver, rec receipt) bool {
	return slices.ContainsFunc(r.receipts, func(prev receipt) bool {
		return prev.key.Group == rec.key.Group && prev.degraded && prev.unconfirmed && prev.from != rec.from && slices.Equal(prev.states, rec.states)
	})
}

// returnedWithDoubt reports whether another node has recovered or reconnected after the time since,
// and its last degraded notification either differed from rec or was never recorded as confirmed.
// The nodes then cannot know which notification arrived last. The caller must hold c.mu.
func (c *checker) returnedWithDoubt(r *receiver, rec receipt, since time.Time) bool {
	seen := map[*member]bool{rec.from: true}
	for _, prev := range slices.Backward(r.receipts) {
		if prev.key.Group != rec.key.Group || seen[prev.from] {
			continue
		}
		seen[prev.from] = true
		returned := c.recoveredAt[prev.from].After(since) || c.reconnectedAt[pairOf(prev.from, rec.from)].After(since)
		recorded := slices.ContainsFunc(c.degradedSent, func(a receipt) bool { return a.from == prev.from && a.at.Equal(prev.at) })
		if prev.degraded && returned && (!recorded || !slices.Equal(prev.states, rec.states)) {
			return true
		}
	}
	return false
}

// claimedByOtherNode reports whether the ledger has another node's claim, or had a claim that
// expired, failed or settled late after the time since. The caller must hold c.mu.
func (c *checker) claimedByOtherNode(rec receipt, since time.Time) bool {
	if slices.ContainsFunc(c.events[keyName(rec.key)], func(e event) bool { return e.at.After(since) && e.kind != "merged" }) {
		return true
	}
	if c.latest == nil {
		return false
	}
	e, ok := c.latest.Entry(rec.key)
	return ok && e.Claim != nil && c.sim.nameOf(e.Claim.Node) != rec.from.name
}

// checkHistory checks that the delivery history has every degraded notification, and marks every
// duplicate as a possible duplicate (I3).
func (sim *simulation) checkHistory(m *fsm.Machine) {
	all, err := m.History(model.HistoryQuery{Outcome: model.OutcomeSent, Limit: fsm.MaxHistoryLimit})
	if err != nil {
		sim.violate("I3", "the history cannot be read: %v", err)
		return
	}
	entries := make(map[string][]model.Delivery)
	for _, d := range all {
		entries[d.ID] = append(entries[d.ID], d)
	}
	sim.checker.mu.Lock()
	defer sim.checker.mu.Unlock()
	for _, rec := range sim.checker.duplicates {
		deliveries := entries[rec.id]
		explains := func(d model.Delivery) bool {
			// After an error response, I3 marks the next attempt as a retry. That attempt is a duplicate
			// if the refused notification was a resolved one, and the alert fires again.
			return d.Reason == model.ReasonDoubt || d.Degraded || d.Reason == model.ReasonRetry && rec.afterRefusedResolution
		}
		if len(deliveries) > 0 && !slices.ContainsFunc(deliveries, explains) {
			sim.violate("I3", "the history gives a duplicate the reason %q: %s", deliveries[0].Reason, rec)
			return
		}
	}
	for _, rec := range sim.checker.degradedSent {
		if sim.isBeyondOverlay(rec) {
			continue
		}
		// The sender's disk had the only record until the overlay was merged.
		lostWithDisk := rec.at.Before(sim.checker.overlaysLostAt[rec.from])
		if len(entries[rec.id]) == 0 && !sim.checker.overlaysLost && !lostWithDisk {
			sim.violate("I3", "the history does not have %s", rec)
			return
		}
	}
}

// isBeyondOverlay reports whether the sender of a degraded notification has sent more of them since than its overlay can
// list (I3). The caller must hold the checker's mutex.
func (sim *simulation) isBeyondOverlay(rec receipt) bool {
	later := slices.DeleteFunc(slices.Clone(sim.checker.degradedSent), func(other receipt) bool {
		return other.from != rec.from || other.key.Group != rec.key.Group || !other.at.After(rec.at)
	})
	return len(later) > model.MaxEarlier
}
