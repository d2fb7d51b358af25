package app

import (
	"cmp"
	"slices"

	"tocsin/cluster"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// inherited is what an Alertmanager left in the data folder, as it counts on this node
// until the cluster has it. Immutable.
type inherited struct {
	silences map[string]*model.Silence
	sent     map[model.DeliveryKey]model.Overlay
}

// inherit is what the commands would bring into the cluster.
func inherit(cmds []command.Command) *inherited {
	in := &inherited{make(map[string]*model.Silence), make(map[model.DeliveryKey]model.Overlay)}
	for _, c := range cmds {
		switch c := c.(type) {
		case command.PutSilence:
			in.silences[c.Silence.ID] = &c.Silence
		case command.MergeOverlay:
			in.sent[c.Overlay.Key] = c.Overlay
		}
	}
	return in
}

// overlays are those of the cluster, and what its partner or an Alertmanager has sent.
type overlays struct {
	*cluster.Node
	n *Node
}

// Overlays implements dispatcher.Overlay.
func (o overlays) Overlays(key model.DeliveryKey) []model.Overlay {
	all := o.Node.Overlays(key)
	if sent, ok := o.n.partner.Overlay(key); ok {
		all = withOverlay(all, sent)
	}
	in := o.n.inherited.Load()
	if in == nil {
		return all
	}
	old, ok := in.sent[key]
	if !ok || newer(all, old) {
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

// newer reports whether one of the overlays is of a later message than old: then it was
// built on that, and says all that is still true of it.
func newer(overlays []model.Overlay, old model.Overlay) bool {
	return slices.ContainsFunc(overlays, func(o model.Overlay) bool { return o.Stamp > old.Stamp })
}
