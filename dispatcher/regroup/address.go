package regroup

import (
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Suppose that DiskFull has paged the wrong team, and somebody corrects the routing_key. The integration keeps its
// ledger entries, so the right team would hear nothing until the next repeat. The same goes for a global URL or a
// route label. So each message records a fingerprint of its address, the settings that select its recipient
// (fingerprint.go), and the firing alerts are notified again after an edit of the address.
//
// New content in a file or in a template's definition notifies no one again. It is usually a renewed secret or
// another team's line, and nodes can disagree about a file for months. The exception is a group whose key has changed
// since its last message: Alertmanager would then notify again and reach any new recipient, so Tocsin does too.

// Address is the address of an integration on this node.
type Address struct {
	config.Address
	// changedAt is when this process last saw the digest change, or 0.
	changedAt model.Millis
}

// AddressBook has the addresses of integrations, under keys without a group. It is immutable.
type AddressBook map[model.DeliveryKey]Address

// Of returns the address of the integration of key. It is zero if that is no longer configured.
func (b AddressBook) Of(key model.DeliveryKey) Address {
	return b[model.DeliveryKey{Receiver: key.Receiver, Integration: key.Integration}]
}

// Updated returns a book of the current addresses, which remembers those that differ from b as changed now.
func (b AddressBook) Updated(current map[model.DeliveryKey]config.Address, now model.Millis) AddressBook {
	out := make(AddressBook, len(current))
	for key, a := range current {
		old := b[key]
		next := Address{a, old.changedAt}
		if a.Digest == "" {
			next.Digest = old.Digest // a file is unreadable, and may return with the same content
		} else if old.Digest != "" && old.Digest != a.Digest {
			next.changedAt = now
		}
		out[key] = next
	}
	return out
}

// Destination returns where the group's messages to the integration of key go.
func (g *Group) Destination(key model.DeliveryKey) *Destination {
	groupKey := route.GroupKeyOf(g.Key)
	if g.ContinuesKey {
		groupKey = g.Route.GroupKey(g.Labels)
	}
	return &Destination{Secret: g.Secret(), Address: g.Addresses().Of(key).Address, Route: g.Route, GroupKey: groupKey}
}

// IsReaddressed reports whether an edit has given the integration of key another recipient since the last message of e.
func (g *Group) IsReaddressed(key model.DeliveryKey, e *model.Entry) bool {
	if len(e.Must) == 0 {
		return false
	}
	// Only an older message counts. A node that lacks an edit must not undo the message that the edit has caused.
	hasChanged := e.Tick() < g.Addresses().Of(key).changedAt
	return (hasChanged || e.Tick() < g.EditedAt) && g.Destination(key).Replaces(e, hasChanged)
}

// SameRecipient reports whether the integration of key is known to reach the recipient of the last message of e,
// apart from route labels. The two may be in different receivers, as after a receiver was renamed.
func (w *World) SameRecipient(key model.DeliveryKey, e *model.Entry) bool {
	if !config.SameDestination(key.Integration, e.Key.Integration) {
		return false
	}
	last, ok := w.LastAddress(e)
	digest := w.Addresses().Of(key).Digest
	return ok && digest != "" && last == newHash(w.Secret(), digest)
}

// LastAddress returns the hash of the address of the last message of e, if e records it.
func (w *World) LastAddress(e *model.Entry) (_ Hash, ok bool) {
	f, ok := fingerprintIn(e, w.Secret())
	return f.settings, ok
}

// MayShareService reports whether the integrations of two keys may lead to the same service, and so share incidents.
func (w *World) MayShareService(a, b model.DeliveryKey) bool {
	book := w.Addresses()
	if x, y := book.Of(a).Service, book.Of(b).Service; x != nil && y != nil {
		return x.MayEqual(y)
	}
	return config.SameDestination(a.Integration, b.Integration) // one is no longer configured
}
