package sim_test

import (
	"slices"
	"time"
)

// This file checks I36. It treats the receivers as a service that keeps an incident for each alert, and pages only when
// it opens one. The dispatcher's TestNightsWithoutQuorum compares such pages with those of Alertmanager.

// maxMessagesPerInterval allows two ticks at the ends of a group_interval, each with a held end and a firing.
const maxMessagesPerInterval = 4

// checkRate checks that a node sends only a few messages for a group within a group_interval, with or without a quorum.
// Messages whose response the sender did not get in time don't count. The caller must hold c.mu.
func (c *checker) checkRate(r *receiver, rec receipt) {
	count := 1
	for _, prev := range r.receipts {
		if prev.key.Group == rec.key.Group && prev.from == rec.from && !prev.late && time.Since(prev.at) < groupInterval {
			count++
		}
	}
	if count > maxMessagesPerInterval {
		c.sim.violateOnce("I36", "%s sent %d messages for one group within a group interval: %s", rec.from.name, count, rec)
	}
}

// owedPage is a firing that began while the incident of an earlier one was still open, long after that had ended.
// Alertmanager would have closed the incident, and would page. It is immutable.
type owedPage struct {
	seq   int
	began time.Time
	// openSince is the time of the incident's last message. witnesses are the nodes that knew of the incident.
	openSince time.Time
	witnesses []*member
	// joinedBy is the witness that has sent the firing into the open incident, or nil.
	joinedBy *member
}

// expectPage must be called right before a source begins to fire.
func (sim *simulation) expectPage(s *source) {
	t := s.state()
	b, _ := sim.receiverOf(s).beliefOf(s.name)
	if t.firing || sim.schedule.FiringOnly {
		return
	}
	s.page.Store(nil)
	if !b.firing || time.Since(t.changedAt) < sim.worstDeadline() || time.Since(b.at) < sim.worstDeadline() {
		return
	}
	witnesses := slices.DeleteFunc(slices.Clone(sim.members), func(m *member) bool { return !m.holdsEndOf(s) })
	s.page.Store(&owedPage{seq: t.seq + 1, began: time.Now(), openSince: b.at, witnesses: witnesses})
}

// holdsEndOf reports whether m keeps flushing an alert that has ended, and has a record that its incident may be open.
func (m *member) holdsEndOf(s *source) bool {
	node, _ := m.runningNode()
	flushedAt, hasFlushed := s.flushedAt.Load(m.currentProcess())
	if node == nil || !hasFlushed || time.Since(flushedAt.(time.Time)) > groupInterval+slack {
		return false
	}
	for _, o := range node.Cluster().Offline.All() {
		if m.sim.isKeyOf(s, o.Key) && o.Must.Has(s.hash) {
			return true
		}
	}
	return m.takesForNotified(s)
}

// checkPage follows an owed page through a state of its alert that the receiver has accepted.
func (sim *simulation) checkPage(s *source, rec receipt, state alertState, wasOpen bool) {
	page := s.page.Load()
	switch {
	case page == nil || state.seq < page.seq:
	case state.firing && !wasOpen:
		s.page.Store(nil)
	case state.firing && page.joinedBy == nil && sim.isWitness(page, s, rec.from):
		joined := *page
		joined.joinedBy = rec.from
		s.page.Store(&joined)
	case page.joinedBy == nil: // another node was first, or the firing was too short for a message
		s.page.Store(nil)
	case !state.firing && sim.isWitness(page, s, page.joinedBy):
		sim.violateOnce("I36", "%s sent %s #%d into the open incident of an earlier firing", page.joinedBy.name, s.name, page.seq)
	}
}

// checkPageOnTime checks that a firing that lasts has paged.
func (sim *simulation) checkPageOnTime(s *source) {
	page, t := s.page.Load(), s.state()
	if page == nil || time.Since(page.began) < sim.worstDeadline() {
		return
	}
	s.page.Store(nil)
	if !t.fires() || t.seq != page.seq {
		return
	}
	for _, m := range page.witnesses {
		if since := s.postedSince(m); sim.isWitness(page, s, m) && !since.IsZero() && time.Since(since) > sim.worstDeadline()-slack {
			sim.violateOnce("I36", "%s #%d has paged nobody, although %s knew of the open incident", s.name, page.seq, m.name)
		}
	}
}

// isWitness reports whether m knew of the open incident, and nothing but the network between the nodes or a disk has kept
// it from closing that since. It takes no lock of a receiver.
func (sim *simulation) isWitness(page *owedPage, s *source, m *member) bool {
	c := &sim.checker
	if !slices.Contains(page.witnesses, m) || c.wasSilenced(s.name) || s.acked.Load() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for kind := range c.faults[m] {
		if kind != faultNetwork && kind != faultDisk {
			return false
		}
	}
	return !c.receiverFault && c.receiversRecoveredAt.Before(page.openSince) && c.recoveredAt[m].Before(page.openSince)
}
