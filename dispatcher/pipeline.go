package dispatcher

import (
	"time"

	"tocsin/dispatcher/due"
	"tocsin/fsm/model"
)

// This file follows a notification from top to bottom:
//
//	tick            take a view of a group, and offer it to each delivery
//	process         until the receiver is up to date, repeat:
//	  decide          read the ledger, filter the view, and pick an action; changes nothing
//	  apply           store the new state, and queue for the rate limit
//	  act             claim, compose, send and settle; or send without a quorum

// tick takes a view of the group and offers it to each delivery. It schedules the next tick first,
// so that a slow tick does not delay it.
func (g *group) tick() {
	began := time.Now()
	if key := g.currentKey(); key != g.ledgerKey {
		g.rekey(key)
		return
	}
	if g.run.ctx.Err() != nil || !g.scheduleNext(began) {
		return
	}
	v := g.inspect(began)
	g.dispatcher.metrics.countSuppressed(v.alerts)
	v.span = g.traceTick(began, len(v.alerts))
	if g.escalates {
		v.timer = g.nextTimer(v)
	}
	g.publish(v)
	g.scheduleStages()
	if v.hasOutdatedShift() { // an override has changed during this tick
		g.dispatcher.schedule.advance(&g.tickSlot, time.Now())
	}
	for _, d := range g.deliveries {
		d.offer(v)
	}
	if len(g.deliveries) == 0 {
		g.dropResolved()
	}
}

// process works on the delivery until nothing is due, the delivery has to wait, or its run has
// ended. Without a permit it never blocks: if it has to send, it requests a permit and returns.
func (d *delivery) process() {
	for d.run.ctx.Err() == nil {
		v := d.beginDecision()
		dec := d.decide(v, time.Now())
		d.apply(v, &dec)
		switch {
		case dec.action == actionConclude:
			d.releasePermit()
			if d.conclude(v) {
				return
			}
		case dec.action == actionWait:
			d.releasePermit()
			d.setPending(!dec.limit.wait && !dec.leftToPartner)
			if d.park(dec.until) {
				return
			}
		case !d.hasPermit:
			d.requestPermit() // calls process again
			return
		default:
			d.act(v, &dec)
		}
	}
	d.releasePermit()
	d.abandon()
}

// decide returns what the delivery should do about v, given what this node knows now. It does not
// block, and modifies neither the delivery nor its view, group or rate limiter. Its steps write
// only to the decision, which starts with a copy of the delivery's state. (Reading the mode does
// refresh the node-wide quorumState and sourceLiveness, as it does for every caller.)
func (d *delivery) decide(v *view, now time.Time) decision {
	dec := decision{state: d.state, now: now}

	// What does the receiver know, and what should it know?
	d.readLedger(v, &dec)
	isDue := d.findMessage(v, &dec)
	d.checkRateLimit(v, &dec)
	if !isDue {
		dec.action = actionConclude
		return dec
	}

	// Is there a reason to wait?
	if dec.limit.wait {
		dec.state.turn.RateLimited()
		return dec.waitUntil(now.Add(forever)) // the rate limiter wakes the delivery
	}
	dec.attempted = dec.entry.Claim != nil || v.isRetried(&dec.entry)
	dec.state.observe(v, &dec.entry, dec.mode, now)
	if until := d.liveClaimWait(&dec); until.After(now) {
		return dec.waitUntil(until)
	}
	if until := d.partnerWait(&dec); until.After(now) {
		dec.leftToPartner = true
		return dec.waitUntil(until)
	}
	if until := d.backoffWait(&dec); until.After(now) {
		return dec.waitUntil(until)
	}

	// Nodes take turns to claim or, without a quorum, to send.
	d.takeTurn(&dec)
	dec.attempted = dec.attempted || dec.action != actionWait
	return dec
}

// situation passes a view through the delivery's filters, and returns the input for NeedsUpdate. It
// is called twice for each message. decide calls it first, with a nil recheck. compose calls it
// again right before the send, with the rechecked alerts. Filters that select the alerts of the
// message run only in the first call.
func (d *delivery) situation(v *view, base *model.Entry, ignoreTimeouts bool, recheck *rechecked) due.Situation {
	s := v.situation(d.integration.SendResolved(), ignoreTimeouts, base)
	if recheck == nil {
		s = d.withoutOutdated(v, s, base)        // partner_cluster.go
		s = d.withoutEndedBeforeEdit(v, s, base) // route_edit.go
		s = d.withEarlierMuting(v, s, base)      // mute.go
	}
	s = d.withForwarded(v, s, base) // forwarding.go
	if recheck != nil {
		s = d.withRechecked(v, s, recheck) // recheck_before_send.go
	}
	s = d.gateStage(v, s, base)  // escalation.go
	s = d.gatePing(s, base)      // outgoing_ping.go
	s = d.gateCloser(v, s, base) // incident_closer.go
	s = d.keepIncidentOpen(s)    // resolve_muted.go
	if recheck == nil {
		s = d.withMutedEnds(s, base) // resolve_muted.go
	}
	return d.withoutFalseEnd(v, s) // recheck_before_send.go
}

// apply carries out the bookkeeping of a decision, whatever its action.
func (d *delivery) apply(v *view, dec *decision) {
	d.postponeTimer(dec)
	d.state = dec.state
	v.retain(dec.retain)
	if d.rateLimiter != nil {
		d.rateLimiter.update(d, &dec.limit)
	}
	if dec.attempted {
		d.startFallbackTimer(v, dec)
	}
}

// act sends the message of a decision. The caller must hold a permit.
func (d *delivery) act(v *view, dec *decision) {
	began := time.Now()
	d.span = d.startSpan(v)
	if dec.action == actionClaim {
		d.sendClaimed(v, dec)
	} else {
		d.sendDegraded(v, dec)
	}
	d.span.End()
	d.state.backoff.pause(minActInterval - time.Since(began))
}

// sendClaimed claims the right to send, sends while the lease lasts, and reports the result to
// the ledger. sendDegraded is its counterpart without a quorum.
func (d *delivery) sendClaimed(v *view, dec *decision) {
	send := d.beginClaim()
	if send == nil {
		return
	}
	defer d.dispatcher.sends.end(send)
	lease := newLease(d.opts.Now)
	if !d.claim(dec, send.token) || !d.verifyClaim(dec, send.token, lease) {
		return
	}

	// This node has applied the grant, so it has also applied every silence that was acknowledged
	// before the grant. compose checks the alerts again to honor those silences (I7).
	out := d.compose(v, dec, false)
	if out != nil && out.silent {
		d.settle(dec, send, out)
		return
	}
	if out == nil || lease.remaining() <= 0 {
		d.release(send.token)
		return
	}

	switch res := d.sendOnClaim(send, lease, out); {
	case res.Err == nil:
		d.releasePermit() // lets the next claim share a Raft entry with this settlement
		d.settle(dec, send, out)
	case out.stale:
		d.release(send.token)
		d.state.backoff.pause(claimRetryDelay)
	default:
		d.releaseFailed(dec, send, out, res)
	}
}
