package sim_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"

	"tocsin/fsm/model"
)

// withResends adds requests for resends to a third of the schedules. The other steps keep their times.
func withResends(t *rapid.T, s schedule) []step {
	steps := s.Steps
	if draw(t, 3) != 0 {
		return steps
	}
	for range 2 + draw(t, 4) {
		i := draw(t, len(steps))
		x := step{
			After: steps[i].After * time.Duration(draw(t, 3)) / 2, Op: []op{opResend, opResend, opResendRace}[draw(t, 3)],
			A: draw(t, s.Nodes), Alert: draw(t, len(alertNames)), N: draw(t, 4),
		}
		steps[i].After -= x.After
		steps = slices.Insert(steps, i, x)
	}
	return steps
}

// resendRaceTimes are the times from a request to the end of its alert.
var resendRaceTimes = []time.Duration{0, time.Millisecond, 40 * time.Millisecond, 300 * time.Millisecond}

// doResend prefers an alert that has been notified, because other requests are refused. If there is none, it
// fires one and waits for that. A resend is no fault, and so postpones no deadline.
func (sim *simulation) doResend(x step, a, _ *member, s *source) {
	isNotified := func(s *source) bool {
		b, _ := sim.receiverOf(s).beliefOf(s.name)
		return b.firing && s.state().firing
	}
	candidates := slices.Concat(sim.alerts[s.index:], sim.alerts[:s.index])
	s = candidates[max(0, slices.IndexFunc(candidates, isNotified))]
	s.setFiring(true)
	sim.tasks.Go(func() {
		sim.await(groupWait+groupInterval, func() bool { return isNotified(s) })
		if x.Op == opResendRace {
			sim.tasks.Go(func() { time.Sleep(resendRaceTimes[x.N]); s.setFiring(false) })
		}
		if node, up := a.upNode(); up {
			a.currentProcess().run(func() {
				resp := a.request(node, http.MethodPost, adminPath+"/resends", fmt.Sprintf(`{"by":"sim","matchers":["alertname=%s"]}`, s.name))
				sim.logf("%s was asked to resend %s: %d %s", a.name, s.name, resp.Code, strings.TrimSpace(resp.Body.String()))
			})
		}
	})
}

// resendRecord is the last request for a resend that the ledger has for a key.
type resendRecord struct {
	id  string
	key model.DeliveryKey
	at  time.Time
	// arrived is set once the receiver has accepted a firing notification since the request. repeated is set if
	// the request was the only reason for one.
	arrived, repeated bool
}

// observeResend follows the request of an entry, which changes without a new revision. The caller must hold c.mu.
func (c *checker) observeResend(e *model.Entry) {
	key := keyName(e.Key)
	if e.Resend == nil {
		return
	}
	if r := c.resends[key]; r == nil || r.id != e.Resend.ID {
		c.resends[key] = &resendRecord{id: e.Resend.ID, key: e.Key, at: time.Now()}
		c.sim.countFault("resend", "%s has a request for a resend", key)
	}
	if e.Resend.Outcome == model.OutcomeSent && !c.resends[key].arrived {
		c.sim.violateOnce("I35", "%s: the resend counts as sent, but has not arrived", key)
	}
}

func (rec receipt) isResend() bool {
	return strings.HasPrefix(rec.reason, model.ReasonRequested.String())
}

// checkResend checks a notification against the request for a resend (I35), and reports whether it is the one
// repeat that the request allows. The caller must hold r.mu, and must not have updated the beliefs yet.
func (c *checker) checkResend(r *receiver, rec receipt) (isAllowed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	request := c.resends[keyName(rec.key)]
	if request != nil && slices.ContainsFunc(rec.states, func(s alertState) bool { return s.firing }) {
		request.arrived = true
	}
	if !rec.isResend() {
		return false
	}
	if request == nil || rec.degraded {
		c.sim.violate("I35", "%s got a resend without a request or a claim: %s", r.name, rec)
		return false
	}
	// The ledger does not order a notification that was sent without a live claim.
	isOrdered := c.isCoveredByLedger(rec) && !c.unclaimed[keyName(rec.key)]
	for _, s := range rec.states {
		if b := r.beliefs[s.alert]; isOrdered && s.firing && !b.firing && !b.degraded {
			c.sim.violate("I35", "%s got a resend after the end of %s: %s", r.name, s.alert, rec)
		}
	}
	isAllowed, request.repeated = !request.repeated, true
	return isAllowed
}

// retriesResend reports whether rec is a resend of which an attempt has failed or expired (I2). Unlike other
// retries, it waits for a quorum and for the end of an acknowledgement. The caller must hold c.mu.
func (c *checker) retriesResend(rec receipt) bool {
	request := c.resends[keyName(rec.key)]
	return rec.isResend() && request != nil && slices.ContainsFunc(c.events[keyName(rec.key)], func(e event) bool {
		return e.kind != "merged" && !e.at.Before(request.at)
	})
}

// owesResend reports whether a resend has not arrived, although the alert has fired ever since the request, and
// nothing has held it back.
func (sim *simulation) owesResend(s *source) bool {
	t := s.state()
	if !t.fires() || s.acked.Load() || sim.checker.wasSilenced(s.name) || sim.checker.isMuted(s.name) {
		return false
	}
	sim.checker.mu.Lock()
	defer sim.checker.mu.Unlock()
	for _, r := range sim.checker.resends {
		if sim.isKeyOf(s, r.key) && !r.arrived && t.changedAt.Before(r.at) {
			return true
		}
	}
	return false
}

// checkResendsEnd checks that every resend has arrived once all faults are over (I35).
func (sim *simulation) checkResendsEnd() {
	for _, s := range sim.alerts {
		if sim.owesResend(s) {
			sim.violate("I35", "%s still fires, and its resend has not arrived", s.name)
		}
	}
}
