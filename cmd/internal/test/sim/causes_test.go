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
	again := slices.ContainsFunc(r.got, func(g receipt) bool { return g.id == rec.id })
	if well := c.wellLocked(); (again || !rec.novel) && well > recovery {
		c.w.violate("I2", "%s got a duplicate after no fault for %v: %s", r.name, well, rec)
	}
	if again || !rec.novel {
		c.again(r, rec)
	}
	if rec.novel || again || rec.degraded || c.lost {
		return
	}
	if c.doubted(rec) {
		return
	}
	var since time.Time
	for _, s := range rec.states {
		if b := r.believes[s.alert]; b.at.After(since) {
			since = b.at
		}
	}
	for i := len(r.got) - 1; i >= 0 && !since.IsZero(); i-- {
		if g := r.got[i]; g.key.Group == rec.key.Group {
			if g.degraded {
				return
			}
			since = g.at
			break
		}
	}
	for _, e := range c.events[inWords(rec.key)] {
		if e.at.After(since.Add(-time.Second)) {
			return
		}
	}
	if rec.apart {
		c.seconds = append(c.seconds, rec) // checkHistory verifies that the cause is recorded
		return
	}
	c.w.violate("I3", "%s sent %s a duplicate with no recorded cause: %s", rec.from.name, r.name, rec)
}

// isInDoubt reports whether rec includes an alert that an event has put in doubt, and that has not
// been notified since. The caller must hold c.mu.
func (c *checker) doubted(rec receipt) bool {
	doubts := c.doubts[inWords(rec.key)]
	return slices.ContainsFunc(c.w.alerts, func(s *source) bool {
		return doubts.Has(s.hash) && slices.ContainsFunc(rec.states, func(t told) bool { return t.alert == s.name })
	})
}

// recordDuplicate records a duplicate if its sender could know that it might be one, from the
// ledger or from its own earlier attempt. The caller must hold c.mu.
func (c *checker) again(r *receiver, rec receipt) {
	if rec.claim == nil || rec.degraded {
		return
	}
	tried := slices.ContainsFunc(r.got, func(g receipt) bool { return g.claim != nil && g.claim.Token == rec.claim.Token })
	if tried || c.doubtedAgain(r, rec) {
		c.seconds = append(c.seconds, rec)
	}
}

// repeatsDoubtedAlert is like isInDoubt, but only for alerts that the receiver did accept before.
// Retrying an attempt that never arrived is not a duplicate. The caller must hold c.mu.
func (c *checker) doubtedAgain(r *receiver, rec receipt) bool {
	doubts := c.doubts[inWords(rec.key)]
	return slices.ContainsFunc(rec.states, func(t told) bool {
		took := slices.ContainsFunc(r.got, func(g receipt) bool { return slices.Contains(g.states, t) })
		return took && slices.ContainsFunc(c.w.alerts, func(s *source) bool { return s.name == t.alert && doubts.Has(s.hash) })
	})
}

// checkEcho checks that a node does not repeat its own confirmed degraded notification, whatever
// its ledger lacks (I10). One repeat is allowed if another node held a claim and may have sent in
// the meantime, sent the same degraded notification and was killed before the response, or has
// returned with a doubt. The caller must hold c.mu.
func (c *checker) checkEcho(r *receiver, rec receipt) {
	for i := len(r.got) - 1; i >= 0; i-- {
		g := r.got[i]
		if g.key.Group != rec.key.Group {
			continue
		}
		lately := time.Since(g.at) < time.Minute && !c.ailsLocked(rec.from) && c.ailed[rec.from].Before(g.at)
		if g.from != rec.from || !g.degraded || g.late || !lately || !slices.Equal(g.states, rec.states) {
			return
		}
		if key := inWords(rec.key) + rec.from.name; (c.claimedByOther(rec, g.at) || c.unsureOther(r, rec) || c.backWithDoubt(r, rec, g.at)) && !c.echoes[key] {
			c.echoes[key] = true
			return
		}
		c.w.violate("I10", "%s repeated its own notification: %s", rec.from.name, rec)
		return
	}
}

// otherDiedUnconfirmed reports whether another node sent the same degraded notification and was
// killed before the response. After its restart that node reports the outcome as unknown, so no
// node knows which notification arrived last. The caller must hold c.mu.
func (c *checker) unsureOther(r *receiver, rec receipt) bool {
	return slices.ContainsFunc(r.got, func(g receipt) bool {
		return g.key.Group == rec.key.Group && g.degraded && g.unanswered && g.from != rec.from && slices.Equal(g.states, rec.states)
	})
}

// returnedWithDoubt reports whether another node has returned after since, and its last degraded
// notification either differed or was never recorded as confirmed. The nodes cannot know which
// notification arrived last. The caller must hold c.mu.
func (c *checker) backWithDoubt(r *receiver, rec receipt, since time.Time) bool {
	seen := map[*member]bool{rec.from: true}
	for _, g := range slices.Backward(r.got) {
		if g.key.Group != rec.key.Group || seen[g.from] {
			continue
		}
		seen[g.from] = true
		back := c.ailed[g.from].After(since) || c.joined[pairOf(g.from, rec.from)].After(since)
		recorded := slices.ContainsFunc(c.alone, func(a receipt) bool { return a.from == g.from && a.at.Equal(g.at) })
		if g.degraded && back && (!recorded || !slices.Equal(g.states, rec.states)) {
			return true
		}
	}
	return false
}

// claimedByOther reports whether the ledger has another node's claim, or had a claim that expired,
// failed or settled late after since. The caller must hold c.mu.
func (c *checker) claimedByOther(rec receipt, since time.Time) bool {
	if slices.ContainsFunc(c.events[inWords(rec.key)], func(e event) bool { return e.at.After(since) && e.what != "merged" }) {
		return true
	}
	if c.latest == nil {
		return false
	}
	e, ok := c.latest.Entry(rec.key)
	return ok && e.Claim != nil && c.w.nameOf(e.Claim.Node) != rec.from.name
}

// checkHistory checks that the delivery history has every degraded notification, and marks every
// duplicate as a possible one (I3).
func (w *world) checkHistory(m *fsm.Machine) {
	all, err := m.History(model.HistoryQuery{Outcome: model.OutcomeSent, Limit: fsm.MaxHistoryLimit})
	if err != nil {
		w.violate("I3", "the history cannot be read: %v", err)
		return
	}
	rows := make(map[string][]model.Delivery)
	for _, d := range all {
		rows[d.ID] = append(rows[d.ID], d)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, rec := range w.seconds {
		of := rows[rec.id]
		if len(of) > 0 && !slices.ContainsFunc(of, func(d model.Delivery) bool { return d.Reason == model.ReasonDoubt || d.Degraded }) {
			w.violate("I3", "the history gives a duplicate the reason %q: %s", of[0].Reason, rec)
			return
		}
	}
	for _, rec := range w.alone {
		if len(rows[rec.id]) == 0 && !w.lost {
			w.violate("I3", "the history does not have %s", rec)
			return
		}
	}
}
