package sim_test

import (
	"slices"
	"time"

	"tocsin/fsm/model"
)

// doOneAddress lets the source of an alert reach only A, as through a load balancer, and cuts A off from its
// peers. They must not resolve the alert (I17). If N is odd, the alert then ends, and fires again at another
// node. Its open incident must be closed first, or it would swallow that page (I1).
func (sim *simulation) doOneAddress(x step, a, _ *member, s *source) {
	r := sim.receiverOf(s)
	isDown := func(m *member) bool { _, up := m.upNode(); return !up }
	if sim.checker.healthyFor() == 0 || slices.ContainsFunc(sim.members, isDown) || !s.state().posting {
		return
	}
	told := func() belief { b, _ := r.beliefOf(s.name); return b }
	began := time.Now()
	s.reachOnly(a.index)
	defer s.reachAll()
	s.setFiring(true)
	// The other nodes resolve an alert that they have recently got themselves, as Alertmanager does.
	time.Sleep(model.MaxClockSkew*time.Millisecond + resendInterval + time.Second)
	if !told().firing || sim.checker.healthyFor() < time.Since(began) {
		return
	}
	sim.cutOff(a)
	defer sim.heal()
	if sim.await(alertTTL+3*groupInterval, func() bool { return !told().firing }) {
		sim.violate("I17", "%s was resolved while its source posted it to the cut-off node %s", s.name, a.name)
	}
	if x.N%2 == 0 {
		return
	}
	since := time.Now()
	s.setFiring(false)
	s.reachOnly(sim.members[(a.index+1)%len(sim.members)].index)
	s.setFiring(true)
	if !sim.await(sim.degradedDeadline(), func() bool { return told().seq == s.state().seq }) {
		// Without send_resolved, two firings count as one while the rest of the group fires, as in Alertmanager.
		countsAsOne := sim.schedule.FiringOnly && slices.ContainsFunc(sim.alerts, func(o *source) bool {
			b, _ := r.beliefOf(o.name)
			return o != s && groupOf[o.name] == groupOf[s.name] && b.firing
		})
		if !countsAsOne && !sim.checker.wasSilenced(s.name) && !s.acked.Load() {
			sim.violate("I1", "%s fired again after a held end, and was not notified", s.name)
		}
	} else if !sim.schedule.FiringOnly && !r.wasResolvedSince(s.name, since) {
		sim.violate("I1", "%s fired again into its open incident", s.name)
	}
}

// wasResolvedSince reports whether the receiver has accepted an end of the alert since a time.
func (r *receiver) wasResolvedSince(alert string, since time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.receipts, func(rec receipt) bool {
		return !rec.at.Before(since) && slices.ContainsFunc(rec.states, func(s alertState) bool { return s.alert == alert && !s.firing })
	})
}
