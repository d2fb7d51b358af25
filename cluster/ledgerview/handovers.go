package ledgerview

import (
	"slices"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// Handovers returns the state of each key that may have been notified, sorted by key. It includes the
// notifications without a quorum, because the last node that switches back has none, and those in
// inherited, which may be nil.
func (h *History) Handovers(inherited *model.Inherited) []model.Handover {
	entries := make(map[model.DeliveryKey]model.Entry)
	for e := range h.Entries() {
		entries[e.Key] = *e
	}
	overlays := make(map[model.DeliveryKey][]model.Overlay)
	for _, o := range h.overlays() {
		overlays[o.Key] = insertSorted(overlays[o.Key], o)
	}
	if inherited != nil {
		for key, o := range inherited.Sent {
			if entries[key].Stamp < o.Stamp && !o.SupersededBy(overlays[key]) {
				overlays[key] = insertSorted(overlays[key], o)
			}
		}
	}
	for key, list := range overlays {
		e := entries[key]
		e.Key = key
		entries[key] = ledger.WithOverlays(e, list)
	}
	var all []model.Handover
	for key, e := range entries {
		at, isOpen := e.Stamp, e.IsOpen() || e.Claim != nil
		if len(e.Maybe) > 0 || e.Claim != nil { // a later message may have arrived
			at = max(at, e.Changed)
		}
		if at > 0 || isOpen {
			all = append(all, model.Handover{
				Group:       key.Group,
				Receiver:    key.Receiver,
				Integration: key.Integration,
				At:          model.AtMillis(at),
				Open:        isOpen,
			})
		}
	}
	slices.SortFunc(all, func(a, b model.Handover) int { return a.Key().Compare(b.Key()) })
	return all
}
