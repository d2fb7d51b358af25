package ledgerview

import (
	"cmp"
	"slices"

	"tocsin/fsm"
	"tocsin/fsm/model"
)

// OverlayStore holds the overlays of this cluster's nodes. *offline.Deliveries implements it.
type OverlayStore interface {
	Keep(model.Overlay) error
	Announce(model.Overlay)
	Withdraw(model.Overlay)
	Overlays(model.DeliveryKey) []model.Overlay
}

// Partner returns the partner cluster's last notification for a key. *partner.Link implements it.
type Partner interface {
	Overlay(model.DeliveryKey) (model.Overlay, bool)
}

// WithExternal wraps an OverlayStore. Writes go to the wrapped store. Reads also return the
// notifications that the partner cluster has sent, and the notifications in data that is still
// being imported. The inherited function must return that data, or nil if there is none.
func WithExternal(local OverlayStore, partner Partner, inherited func() *model.Inherited, state func() *fsm.View) OverlayStore {
	return &combined{OverlayStore: local, partner: partner, inherited: inherited, state: state}
}

type combined struct {
	OverlayStore
	partner   Partner
	inherited func() *model.Inherited
	state     func() *fsm.View
}

// Overlays returns the overlays of key, sorted by origin.
func (c *combined) Overlays(key model.DeliveryKey) []model.Overlay {
	overlays := c.OverlayStore.Overlays(key)
	if sent, ok := c.partner.Overlay(key); ok {
		overlays = insertSorted(overlays, sent)
	}
	inherited := c.inherited()
	if inherited == nil {
		return overlays
	}
	imported, ok := inherited.Sent[key]
	if !ok || imported.SupersededBy(overlays) {
		return overlays
	}
	if e, ok := c.state().Entry(key); ok && e.Stamp >= imported.Stamp {
		return overlays
	}
	return insertSorted(overlays, imported)
}

// insertSorted returns a copy of overlays, which is sorted by origin, with o inserted at the right
// position.
func insertSorted(overlays []model.Overlay, o model.Overlay) []model.Overlay {
	i, _ := slices.BinarySearchFunc(overlays, o.Origin, func(a model.Overlay, n model.NodeID) int { return cmp.Compare(a.Origin, n) })
	return slices.Insert(slices.Clone(overlays), i, o)
}
