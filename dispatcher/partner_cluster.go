package dispatcher

import (
	"cmp"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// Two partner clusters receive the same alerts. Each cluster notifies at once for the groups whose
// home it is, and delays the notifications of all other groups. The partner's notifications are
// copied into the ledger, after which nothing is due here. The delay always ends, because even a
// reachable partner may lack the alert (I24).

// Partner is this node's view of the partner cluster. Its methods must not block.
type Partner interface {
	// LastContact returns the monotonic time of the last contact with the partner. If there was none, it
	// returns the time of the first attempt, and false.
	LastContact() (at time.Time, contacted bool)
	// IsFailing reports whether the partner's last attempt for key has failed.
	IsFailing(key model.DeliveryKey) bool
}

// partnerTimeout is how long an exchange with the partner may take. After a start, all
// notifications wait this long for the first exchange, because the partner may have sent them.
const partnerTimeout = 5 * time.Second

// IsShared reports whether partner clusters send for key on each other's behalf. Pings and
// forwarding are not shared: each cluster sends its own pings, and forwarding an alert twice is
// harmless.
func IsShared(key model.DeliveryKey) bool {
	return key.Group != model.PingGroup && !notify.IsForward(key.Integration)
}

// isShared reports whether a partner may send on behalf of this delivery.
func (d *delivery) isShared() bool {
	return d.run.setup.Extensions.Partner != nil && IsShared(d.key)
}

// partnerSendsFirst reports whether the group's home is the partner cluster.
func (d *delivery) partnerSendsFirst() bool {
	return d.isShared() && !d.run.setup.Extensions.Partner.Home.Match(d.group.labels)
}

// partnerWait returns the time until which the delivery leaves its message to the partner, or the
// zero time. It also postpones dec.mode.sendFrom, so that without a quorum the turns of the nodes
// start after the partner's.
func (d *delivery) partnerWait(dec *decision) time.Time {
	if !d.isShared() {
		return time.Time{}
	}
	lastContact, contacted := d.opts.Partner.LastContact()
	var until time.Time
	if d.partnerSendsFirst() {
		turn := &dec.state.turn
		turn.partnerSince = cmp.Or(turn.partnerSince, dec.now)
		due := turn.partnerSince
		if dec.base.IsOpen() && !d.opts.Partner.IsFailing(d.key) {
			due = due.Add(d.group.route.GroupInterval) // the partner's group ticks at other times
		}
		until = earlier(due, lastContact).Add(d.run.setup.Extensions.Partner.After)
	}
	if !contacted {
		until = later(until, lastContact.Add(partnerTimeout))
	}
	dec.mode.sendFrom = later(dec.mode.sendFrom, until)
	if !until.After(dec.now) {
		return time.Time{}
	}
	return dec.now.Add(checkInterval) // the deadline moves with each contact
}

// withUnreported adds to base what an unreachable partner may have sent since its last report. An
// alert in Must that started after the last known message has resolved in between, and the partner
// may have notified that. An alert that is resolved by now may have been notified as firing.
func (d *delivery) withUnreported(v *view, base model.Entry) model.Entry {
	if !d.partnerSendsFirst() {
		return base
	}
	lastContact, _ := d.opts.Partner.LastContact()
	if time.Since(lastContact) < partnerTimeout {
		return base
	}
	lost := d.opts.Now().Add(partnerTimeout - time.Since(lastContact))
	var firing, resolved model.AlertSet
	for i := range v.alerts {
		h, began := v.alerts[i].alert.Hash, alert.Time(v.alerts[i].alert.StartsAt)
		switch {
		case millis(began) <= base.Stamp || began.After(v.now):
		case v.firing.Has(h) && base.Must.Has(h):
			resolved = append(resolved, h)
		case v.resolved.Has(h) && d.integration.SendResolved() && d.stage == nil && began.Before(lost):
			firing = append(firing, h)
		}
	}
	return ledger.MaybeDelivered(base, model.CausePartition, firing, resolved)
}

// withoutOutdated holds back alerts whose state predates this node's start and contradicts a later
// message, which the partner sent while this cluster was down (I17). The next post from Prometheus
// releases them.
func (d *delivery) withoutOutdated(v *view, s Situation, base *model.Entry) Situation {
	if !d.isShared() {
		return s
	}
	started := d.opts.StartTime
	var outdated model.AlertSet
	for _, h := range s.Firing.Intersect(base.Resolved).Union(s.Resolved.Intersect(base.Must)) {
		a := v.find(h)
		asOf := a.alert.UpdatedAt
		if a.resolved {
			asOf = max(asOf, a.alert.EndsAt)
		}
		if millis(alert.Time(asOf)) < min(base.Stamp, millis(started)) {
			outdated = append(outdated, h)
		}
	}
	s.Firing, s.Resolved, s.Muted = s.Firing.Minus(outdated), s.Resolved.Minus(outdated), s.Muted.Union(outdated)
	return s
}

// PartnerOutlook describes the partner cluster's role in the notifications of an integration.
type PartnerOutlook struct {
	// Name is empty if there is no partner.
	Name string
	// SentLast is set if the partner sent the last message. SendsNext is set if the next message is
	// left to the partner, for After plus at most a group interval. Due is set if that message is
	// due now.
	SentLast, SendsNext, Due bool
	After                    time.Duration
}

func (d *delivery) partnerOutlook(base *model.Entry) PartnerOutlook {
	if !d.isShared() {
		return PartnerOutlook{}
	}
	p := d.run.setup.Extensions.Partner
	o := PartnerOutlook{Name: p.Name, After: p.After, SendsNext: d.partnerSendsFirst() && !d.pending.Load() && !d.dispatcher.HasTakenOver()}
	o.Due = o.SendsNext && d.hasView()
	o.SentLast = len(base.Branches) == 1 && base.Branches[0].Origin.IsPartner()
	return o
}

// HasTakenOver reports whether the partner has been unreachable for so long that no notification
// waits for it.
func (d *Dispatcher) HasTakenOver() bool {
	run := d.current.Load()
	if run == nil || run.setup.Extensions.Partner == nil {
		return false
	}
	lastContact, _ := d.opts.Partner.LastContact()
	return time.Since(lastContact) >= run.setup.Extensions.Partner.After
}

// SharedGroups returns the labels of the groups that either partner may notify, split into those
// whose home is this cluster and those whose home is the partner.
func (d *Dispatcher) SharedGroups() (home, away []alert.Labels) {
	run := d.current.Load()
	if run == nil {
		return nil, nil
	}
	for _, g := range run.listGroups() {
		switch {
		case len(g.deliveries) == 0 || !g.deliveries[0].isShared():
		case g.deliveries[0].partnerSendsFirst():
			away = append(away, g.labels)
		default:
			home = append(home, g.labels)
		}
	}
	return home, away
}
