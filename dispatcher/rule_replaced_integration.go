package dispatcher

import (
	"maps"
	"slices"
	"strings"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// A new destination, or a new name for its receiver, gives an integration new ledger entries. They know nothing of
// the ends that the old entries still wait for, although the messages often reach the same place. So the successor
// takes those ends over.

// successor is an integration that stands in for one whose receiver was renamed. It is zero if there is none.
type successor struct {
	integration     sender.Integration
	closesIncidents bool
}

// successorQuery is what the successor of a ledger entry depends on. Thousands of entries can share it.
type successorQuery struct {
	identity string
	address  fingerprintPart
}

// successorOf returns an integration that wants resolved notifications, and has the address to which the last
// message of key went. The caller must hold Dispatcher.applyMu.
func (run *configRun) successorOf(key model.DeliveryKey) successor {
	e := run.dispatcher.sending.Known(key)
	f, _ := fingerprintIn(&e, run.opts.FingerprintSecret())
	query := successorQuery{key.Integration, f.settings}
	s, ok := run.successors[query]
	if !ok {
		s = run.findSuccessor(&e)
		run.successors[query] = s
	}
	return s
}

func (run *configRun) findSuccessor(e *model.Entry) successor {
	secret := run.opts.FingerprintSecret()
	for _, name := range slices.Sorted(maps.Keys(run.setup.Receivers)) {
		for _, i := range run.setup.Receivers[name] {
			key := model.DeliveryKey{Receiver: name, Integration: i.Identity()}
			if i.SendResolved() && SameRecipient(e, secret, key.Integration, run.addressOf(key).Address) {
				return successor{i, run.setup.Extensions.ClosesIncidents(key)}
			}
		}
	}
	return successor{}
}

// SameRecipient reports whether an integration with this identity and address is known to reach the recipient of
// the last message of e, apart from route labels.
func SameRecipient(e *model.Entry, secret []byte, identity string, a config.Address) bool {
	return config.SameDestination(identity, e.Key.Integration) && wentTo(e, secret, a)
}

// replaces reports whether r is the successor of a closer's integration: it has the same type in the same
// receiver, or the same address in another.
func (r *recipient) replaces(closer *delivery) bool {
	if _, isRemoved := closer.integration.(removedIntegration); !isRemoved || closer.group.ledgerKey != r.group.ledgerKey {
		return false
	}
	if closer.key.Receiver != r.key.Receiver {
		return SameRecipient(new(closer.knownEntry()), r.opts.FingerprintSecret(), r.key.Integration, r.run.addressOf(r.key).Address)
	}
	kind, _, _ := strings.Cut(r.key.Integration, "/")
	return closer.key.Group == r.key.Group && strings.HasPrefix(closer.key.Integration, kind+"/")
}

// withEndsOfReplaced adds to base the ended alerts that the integrations which r replaces knew as firing.
func (r *recipient) withEndsOfReplaced(v *view, base model.Entry) model.Entry {
	if !r.integration.SendResolved() || r.group.closer != nil || r.forwards() {
		return base
	}
	for _, g := range r.group.closersWithKey() {
		if !r.replaces(g.closer) {
			continue
		}
		former := g.closer.knownEntry()
		ended := deliveredEnds(v, &former).Minus(base.Must).Minus(base.Maybe)
		if base.Stamp >= former.Stamp {
			ended = ended.Minus(base.Resolved)
		}
		if r.isFirstLine(v) { // in Must, an unmuted end never waits (I32)
			base.Must = base.Must.Union(ended.Intersect(v.resolved))
		}
		base.Maybe, base.Resolved = base.Maybe.Union(ended.Minus(base.Must)), base.Resolved.Minus(ended)
	}
	return base
}

// deliveredEnds returns the ended alerts that the receiver of e has certainly got as firing. An alert that it has
// rejected could block the messages of its successor too.
func deliveredEnds(v *view, e *model.Entry) model.AlertSet {
	ended := notifiedAlerts(e).Intersect(v.resolved.Union(v.resolvedMuted))
	undelivered := e.Doubt.Alerts.Union(e.Late())
	return slices.DeleteFunc(slices.Clone(ended), func(h model.AlertHash) bool {
		return !e.Must.Has(h) && !e.Doubt.Delivered.Has(h) && (undelivered.Has(h) || e.Attempt > 0 && !wasOmitted(v.find(h).alert, e))
	})
}
