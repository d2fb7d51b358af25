package app

import (
	"cmp"
	"slices"

	"tocsin/cluster/offline"
	"tocsin/fsm/model"
)

// overlays are those of the cluster, and what its partner or an Alertmanager has sent.
type overlays struct {
	*offline.Deliveries
	n *Node
}

// Overlays implements dispatcher.Overlay.
func (o overlays) Overlays(key model.DeliveryKey) []model.Overlay {
	all := o.Deliveries.Overlays(key)
	if sent, ok := o.n.partner.Overlay(key); ok {
		all = withOverlay(all, sent)
	}
	in := o.n.inherited.Load()
	if in == nil {
		return all
	}
	old, ok := in.Sent[key]
	if !ok || old.SupersededBy(all) {
		return all
	}
	if e, ok := o.n.machine.View().Entry(key); ok && e.Stamp >= old.Stamp {
		return all
	}
	return withOverlay(all, old)
}

// withOverlay adds one to a copy of all, in the order of the origins.
func withOverlay(all []model.Overlay, o model.Overlay) []model.Overlay {
	i, _ := slices.BinarySearchFunc(all, o.Origin, func(a model.Overlay, n model.NodeID) int { return cmp.Compare(a.Origin, n) })
	return slices.Insert(slices.Clone(all), i, o)
}
