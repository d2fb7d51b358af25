package dispatcher

import (
	"maps"
	"slices"
	"strings"

	"tocsin/dispatcher/regroup"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// DiskFull has been notified to a webhook, and resolves at 10:00. At 10:01, before the next tick, somebody renames
// the receiver, or corrects the webhook's URL. The integration now has new, empty ledger entries. They don't list
// DiskFull as notified, so nobody would get its resolved notification.
//
// The messages usually reach the same place as before. So the new integration sends the resolved notifications that
// the old one still had to send, if it has the same type in the same receiver, or the same address in another.

// successor is the integration that takes the place of one whose receiver was renamed. It is zero if there is none.
type successor struct {
	integration     sender.Integration
	closesIncidents bool
}

// successorQuery is the key of a cache of successors. Thousands of ledger entries can have the same one.
type successorQuery struct {
	identity string
	address  regroup.Hash
}

// successorOf returns an integration that wants resolved notifications, and has the address to which the last
// message of key went. The caller must hold Dispatcher.applyMu.
func (run *configRun) successorOf(key model.DeliveryKey) successor {
	e := run.dispatcher.sending.Known(key)
	address, _ := run.world.LastAddress(&e)
	query := successorQuery{key.Integration, address}
	s, ok := run.successors[query]
	if !ok {
		s = run.findSuccessor(&e)
		run.successors[query] = s
	}
	return s
}

func (run *configRun) findSuccessor(e *model.Entry) successor {
	for _, name := range slices.Sorted(maps.Keys(run.setup.Receivers)) {
		for _, i := range run.setup.Receivers[name] {
			key := model.DeliveryKey{Receiver: name, Integration: i.Identity()}
			if i.SendResolved() && run.world.SameRecipient(key, e) {
				return successor{i, run.setup.Extensions.ClosesIncidents(key)}
			}
		}
	}
	return successor{}
}

// replaces reports whether r is the successor of a removed integration, whose entry the closer has taken over
// (rule_incident_closer.go). It must have the same type in the same receiver, or the same address in another.
func (r *recipient) replaces(closer *delivery) bool {
	if _, isRemoved := closer.integration.(removedIntegration); !isRemoved || closer.group.ledgerKey != r.group.ledgerKey {
		return false
	}
	if closer.key.Receiver != r.key.Receiver {
		return r.run.world.SameRecipient(r.key, new(closer.knownEntry()))
	}
	kind, _, _ := strings.Cut(r.key.Integration, "/")
	return closer.key.Group == r.key.Group && strings.HasPrefix(closer.key.Integration, kind+"/")
}

// withResolvedOfReplaced adds to base, as notified, the resolved alerts that the integrations which r replaces
// still knew as firing. That makes their resolved notification due.
func (r *recipient) withResolvedOfReplaced(v *view, base model.Entry) model.Entry {
	if !r.integration.SendResolved() || r.group.closer != nil || r.forwards() {
		return base
	}
	for _, g := range r.run.closersWithKey(r.group.key) {
		if !r.replaces(g.closer) {
			continue
		}
		former := g.closer.knownEntry()
		resolved := resolvedAndDelivered(v, &former).Minus(base.Must).Minus(base.Maybe)
		if base.Stamp >= former.Stamp {
			resolved = resolved.Minus(base.Resolved)
		}
		if r.isFirstLine(v) {
			// Alertmanager would send this resolved notification, so it must not wait, as one for Maybe can (I32).
			base.Must = base.Must.Union(resolved.Intersect(v.resolved))
		}
		base.Maybe = base.Maybe.Union(resolved.Minus(base.Must))
		base.Resolved = base.Resolved.Minus(resolved)
	}
	return base
}

// resolvedAndDelivered returns the resolved alerts that the receiver of e has certainly got as firing. It leaves out
// those of failed attempts, because an alert that the receiver has rejected could block its successor's messages too.
func resolvedAndDelivered(v *view, e *model.Entry) model.AlertSet {
	resolved := regroup.Notified(e).Intersect(v.resolved.Union(v.resolvedMuted))
	undelivered := e.Doubt.Alerts.Union(e.Late())
	return slices.DeleteFunc(slices.Clone(resolved), func(h model.AlertHash) bool {
		return !e.Must.Has(h) && !e.Doubt.Delivered.Has(h) && (undelivered.Has(h) || e.Attempt > 0 && !wasOmitted(v.find(h).alert, e))
	})
}
