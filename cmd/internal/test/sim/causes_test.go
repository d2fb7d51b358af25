package sim_test

import (
	"slices"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/model"
)

// checkI3: what a receiver is told a second time has a recorded cause (I3); with
// nothing wrong it is told nothing twice (I2). c.mu is held.
func (c *checker) checkI3(r *receiver, rec receipt) {
	for _, s := range rec.states {
		delete(c.excused, s.alert)
		delete(c.lostResolutions, s.alert)
	}
	again := slices.ContainsFunc(r.got, func(g receipt) bool { return g.id == rec.id })
	if well := c.wellLocked(); (again || !rec.novel) && well > recovery {
		c.w.violate("I2", "%s is told again, though nothing has been wrong for %v: %s", r.name, well, rec)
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
		c.seconds = append(c.seconds, rec) // the history must show that
		return
	}
	c.w.violate("I3", "%s told %s nothing new and no cause of it is recorded: %s", rec.from.name, r.name, rec)
}

// doubted reports whether a message is about an alert that an event has put in
// doubt and no message since has told. c.mu is held.
func (c *checker) doubted(rec receipt) bool {
	doubts := c.doubts[inWords(rec.key)]
	return slices.ContainsFunc(c.w.alerts, func(s *source) bool {
		return doubts.Has(s.hash) && slices.ContainsFunc(rec.states, func(t told) bool { return t.alert == s.name })
	})
}

// again takes down a message that told a receiver nothing new, if its sender could
// know that it might: by the ledger, or as it was the one who had tried before.
// c.mu is held.
func (c *checker) again(r *receiver, rec receipt) {
	if rec.claim == nil || rec.degraded {
		return
	}
	tried := slices.ContainsFunc(r.got, func(g receipt) bool { return g.claim != nil && g.claim.Token == rec.claim.Token })
	if tried || c.doubtedAgain(r, rec) {
		c.seconds = append(c.seconds, rec)
	}
}

// doubtedAgain is doubted, for what the receiver has really taken before: of a try that
// did not reach it there is no second message. c.mu is held.
func (c *checker) doubtedAgain(r *receiver, rec receipt) bool {
	doubts := c.doubts[inWords(rec.key)]
	return slices.ContainsFunc(rec.states, func(t told) bool {
		took := slices.ContainsFunc(r.got, func(g receipt) bool { return slices.Contains(g.states, t) })
		return took && slices.ContainsFunc(c.w.alerts, func(s *source) bool { return s.name == t.alert && doubts.Has(s.hash) })
	})
}

// checkEcho: what a node has told without a quorum, and was answered, it does not tell
// again, whatever its ledger lacks (I10). It does so once if another node may have sent
// meanwhile, as that one had a claim, or if another one has sent the same without a quorum
// and was killed before it had an answer, or is back with a doubt. c.mu is held.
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
		c.w.violate("I10", "%s tells again what it has told itself: %s", rec.from.name, rec)
		return
	}
}

// unsureOther reports whether another node has sent the same without a quorum and was killed
// before it had the answer. When it is back it says that it does not know whether the receiver got it, and
// nobody knows whose message came last. c.mu is held.
func (c *checker) unsureOther(r *receiver, rec receipt) bool {
	return slices.ContainsFunc(r.got, func(g receipt) bool {
		return g.key.Group == rec.key.Group && g.degraded && g.unanswered && g.from != rec.from && slices.Equal(g.states, rec.states)
	})
}

// backWithDoubt reports whether another node has come back after since, whose last message without
// a quorum said something else, or whose answer it did not live to record. The nodes cannot know which
// message the receiver got last. c.mu is held.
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

// claimedByOther reports whether the ledger has another node's claim, or had one that came
// to no good end after since. c.mu is held.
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

// checkHistory: whoever reads it sees each message that was sent without a quorum, and
// of each second one that it may have been that (I3).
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
			w.violate("I3", "the history calls a second message %q: %s", of[0].Reason, rec)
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
