package dispatcher

import "tocsin/fsm/model"

// knowledge returns what the receiver knows about the alerts of v. It corrects e, the ledger's entry with its
// overlays, for everything that the ledger cannot have recorded. Decisions and outlooks both start from it.
//
// Most rules return notified alerts for which the receiver may have no open incident. Those are put in doubt, and
// so notified again.
func (d *delivery) knowledge(v *view, e model.Entry, reach reach) model.Entry {
	e = d.group.withoutImported(e) // rule_imported_hashes.go

	// These rules concern the group's own last message, so they come before the inheritance.
	lost := d.readdressed(v, &e)                 // rule_address.go
	lost = lost.Union(d.resolvedByTwin(v, &e))   // rule_shared_incident.go
	lost = lost.Union(d.omittedBySibling(v, &e)) // rule_shared_incident.go
	if d.group.continuesKey {
		lost = lost.Union(d.revealed(v, &e)) // rule_route_edit_inherit.go
	}
	e, moved := d.withInherited(v, e) // rule_route_edit_inherit.go
	putInDoubt(&e, lost.Union(moved))

	putInDoubt(&e, d.recurredAfterLate(v, &e))          // rule_late_alerts.go
	e = d.withPossiblePartnerSends(v, e)                // feature_partner_cluster.go
	putInDoubt(&e, d.recurredWhileCutOff(v, &e, reach)) // rule_source_liveness.go
	putInDoubt(&e, d.recurredAfterTimeout(v, &e))       // rule_stale_state.go
	return e
}

func putInDoubt(e *model.Entry, alerts model.AlertSet) {
	if len(alerts) > 0 {
		e.Must, e.Maybe = e.Must.Minus(alerts), e.Maybe.Union(alerts)
	}
}

// knownEntry returns what the receiver knows according to the ledger, the overlays and the outbox.
func (r *recipient) knownEntry() model.Entry { return r.dispatcher.sending.Known(r.key) }

// knownWithoutResends is like knowledge, but puts no alert in doubt. It is for rules that ask what was notified,
// such as escalation timers, which a resend must not restart.
func (r *recipient) knownWithoutResends(v *view) model.Entry {
	known, _ := r.withInherited(v, r.group.withoutImported(r.knownEntry()))
	return known
}
