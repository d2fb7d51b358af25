package dispatcher

import (
	"slices"

	"tocsin/fsm/model"
)

// overlayState is what a delivery remembers about overlays, beyond what Options.Overlay stores.
type overlayState struct {
	// sent counts the messages sent without a quorum since the entry's generation became gen. It
	// keeps their delivery IDs distinct.
	gen, sent uint64
	// last is this node's last overlay for the key. localOnly is set if it is about a message that
	// could not be sent, and that peers do not learn of.
	last      *model.Overlay
	localOnly bool
	// settledWith identifies the overlays that this node knew when it last settled a message.
	settledWith []model.OverlayMark
}

// observe records the entry's generation, and reports whether it has changed.
func (s *overlayState) observe(gen uint64) bool {
	if s.gen == gen {
		return false
	}
	s.gen, s.sent, s.last, s.localOnly = gen, 0, nil, false
	return true
}

// remember records o as this node's last overlay.
func (s *overlayState) remember(o model.Overlay) { s.last, s.localOnly = &o, false }

// rememberUnsent records the overlay of a message that could not be sent. Its alerts stay in doubt
// on this node only, so that an alert that resolves before it was ever notified still gets its
// resolved notification.
func (s *overlayState) rememberUnsent(o model.Overlay) { s.last, s.localOnly = &o, true }

// unsent returns the overlay from rememberUnsent, if the entry's generation is still gen.
func (s *overlayState) unsent(gen uint64) []model.Overlay {
	if !s.localOnly || s.last.BaseGen != gen {
		return nil
	}
	return []model.Overlay{*s.last}
}

// withLast adds this node's last overlay if it is missing because it could not be written to disk.
// Without it, the node would keep sending the same message.
func (s *overlayState) withLast(overlays []model.Overlay) []model.Overlay {
	if s.last == nil {
		return overlays
	}
	out := make([]model.Overlay, 0, len(overlays)+1)
	for _, o := range overlays {
		if o.Origin != s.last.Origin {
			out = append(out, o)
		} else if markOf(o).Covers(*s.last) {
			return overlays
		}
	}
	return append(out, *s.last)
}

// withoutSuperseded removes the overlays that a later message of this node includes: those that its
// own overlay is based on, and those known at its last settlement. Until they are merged, they
// would make the node keep sending the same message.
func (s *overlayState) withoutSuperseded(overlays []model.Overlay, self model.NodeID) []model.Overlay {
	if len(overlays) == 0 {
		return nil
	}
	var included []model.OverlayMark
	if i := slices.IndexFunc(overlays, func(o model.Overlay) bool { return o.Origin == self }); i >= 0 {
		included = overlays[i].Includes
	}
	return slices.DeleteFunc(slices.Clone(overlays), func(o model.Overlay) bool {
		return isCovered(o, s.settledWith) || isCovered(o, included)
	})
}

func isCovered(o model.Overlay, by []model.OverlayMark) bool {
	return slices.ContainsFunc(by, func(m model.OverlayMark) bool { return m.Covers(o) })
}

func markOf(o model.Overlay) model.OverlayMark {
	return model.OverlayMark{Origin: o.Origin, Epoch: o.Epoch, Seq: o.Seq}
}

func marksOf(overlays []model.Overlay) []model.OverlayMark {
	var marks []model.OverlayMark
	for _, o := range overlays {
		marks = append(marks, markOf(o))
	}
	return marks
}
