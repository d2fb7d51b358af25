package dispatcher

import (
	"cmp"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// Two partner clusters receive the same alerts, and the configuration makes one of them the home of each group. The
// home cluster notifies at once, while the other waits. The home cluster reports its notification, and the other copies
// it into its own ledger, so nothing is due there any more. The wait is always limited, because even a reachable
// partner may lack the alert (I24).

// Partner is this node's view of the partner cluster. Its methods must not block.
type Partner interface {
	// LastContact returns the monotonic time of the last contact with the partner. If there was
	// none, it returns the time of the first attempt, and false.
	LastContact() (at time.Time, contacted bool)
	// IsFailing reports whether the partner's last attempt for key has failed.
	IsFailing(key model.DeliveryKey) bool
}

// partnerTimeout is how long an exchange with the partner may take. After a start, notifications
// wait up to this long for the first exchange, because the partner may already have sent them.
const partnerTimeout = 5 * time.Second

// IsSharedWithPartner reports whether partner clusters send for key on each other's behalf. Pings and forwarding are
// not shared: each cluster sends its own pings, and forwarding an alert twice is harmless.
func IsSharedWithPartner(key model.DeliveryKey) bool {
	return !model.IsHiddenGroup(key.Group) && !notify.IsForward(key.Integration)
}

func (r *recipient) isSharedWithPartner() bool {
	return r.run.setup.Extensions.Partner != nil && IsSharedWithPartner(r.key)
}

// partnerSendsFirst reports whether the group's home is the partner cluster.
func (r *recipient) partnerSendsFirst() bool {
	return r.isSharedWithPartner() && !r.run.setup.Extensions.Partner.Home.Match(r.group.labels)
}

// HeldUntil implements sender.Owner. It returns until when this cluster leaves the due message to the partner, or the
// zero time. The wait counts from when the message became due, or from the last contact if that was earlier. isOpen is
// set if the receiver knows of a firing alert, so that the partner sends the update only at its group's next tick.
func (d *delivery) HeldUntil(now time.Time, isOpen bool) time.Time {
	if !d.isSharedWithPartner() {
		return time.Time{}
	}
	lastContact, contacted := d.opts.Partner.LastContact()
	var until time.Time
	if d.partnerSendsFirst() {
		d.state.partnerSince = cmp.Or(d.state.partnerSince, now)
		since := d.state.partnerSince
		if isOpen && !d.opts.Partner.IsFailing(d.key) {
			since = since.Add(d.group.route.GroupInterval) // the partner's group ticks at other times
		}
		until = model.MinTime(since, lastContact).Add(d.run.setup.Extensions.Partner.After)
	}
	if !contacted {
		until = model.MaxTime(until, lastContact.Add(partnerTimeout))
	}
	return until
}

// withPossiblePartnerSends corrects base, this cluster's record of what the receiver was notified of, for messages that
// an unreachable partner may have sent since its last report. It puts two kinds of alerts in doubt (maybe notified):
//
//   - A notified alert that has started again since the last known message. It must have resolved in between, and the
//     partner may have notified that, so the new firing needs a notification.
//   - An alert that has started and resolved since that message. The partner may have notified it as firing, so it
//     needs a resolved notification.
func (r *recipient) withPossiblePartnerSends(v *view, base model.Entry) model.Entry {
	if !r.partnerSendsFirst() {
		return base
	}
	lastContact, _ := r.opts.Partner.LastContact()
	if time.Since(lastContact) < partnerTimeout {
		return base
	}
	lostAt := r.opts.Now().Add(partnerTimeout - time.Since(lastContact))
	var firing, resolved model.AlertSet
	for i := range v.alerts {
		h := v.alerts[i].alert.Hash
		began := alert.Time(v.alerts[i].alert.StartsAt)
		switch {
		case model.MillisOf(began) <= base.Stamp || began.After(v.now):
		case v.firing.Has(h) && base.Must.Has(h):
			resolved = append(resolved, h)
		case v.resolved.Has(h) && began.Before(lostAt):
			if r.integration.SendResolved() && r.isFirstLine(v) {
				firing = append(firing, h)
			}
		}
	}
	return ledger.MaybeDelivered(base, model.CausePartition, firing, resolved)
}

// PartnerOutlook says which cluster has sent an integration's last notification, and which sends the next one.
type PartnerOutlook struct {
	// Name is empty if there is no partner.
	Name string
	// SentLast is set if the partner sent the last message. SendsNext is set if the next one is left to the partner,
	// and Due if it is due now. This cluster then waits for the duration After, plus at most a group_interval.
	SentLast, SendsNext, Due bool
	After                    time.Duration
}

func (d *delivery) partnerOutlook(base *model.Entry) PartnerOutlook {
	if !d.isSharedWithPartner() {
		return PartnerOutlook{}
	}
	p := d.run.setup.Extensions.Partner
	o := PartnerOutlook{Name: p.Name, After: p.After, SendsNext: d.partnerSendsFirst() && !d.pending.Load() && !d.dispatcher.HasTakenOver()}
	o.Due = o.SendsNext && d.hasView()
	o.SentLast = len(base.Branches) == 1 && base.Branches[0].Origin.IsPartner()
	return o
}

// HasTakenOver reports whether the partner has been unreachable for so long that this cluster sends
// all notifications without waiting for it.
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
func (d *Dispatcher) SharedGroups() (localGroups, partnerGroups []alert.Labels) {
	run := d.current.Load()
	if run == nil {
		return nil, nil
	}
	for _, g := range run.listGroups() {
		switch {
		case len(g.deliveries) == 0 || !g.deliveries[0].isSharedWithPartner():
		case g.deliveries[0].partnerSendsFirst():
			partnerGroups = append(partnerGroups, g.labels)
		default:
			localGroups = append(localGroups, g.labels)
		}
	}
	return localGroups, partnerGroups
}
