package sender

import (
	"slices"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// records holds all that this node has about the messages of one key. Whatever asks what the receiver knows must get
// the answer from records.known. With two answers, one rule would undo the message of another, again and again.
type records struct {
	// entry is the ledger's entry. If there is none, it has the generation with which a new one starts.
	entry model.Entry
	// overlays record the messages that were sent without a claim. marks identifies those that came from
	// Options.Overlay, to detect a change.
	overlays []model.Overlay
	marks    []model.OverlayMark
	// unmerged is set if the ledger has yet to learn of an overlay that matters.
	unmerged bool
	// known is what the receiver has been notified of: the entry, plus the messages that it lacks so far. Those are in
	// the outbox after a restart, or in overlays.
	known model.Entry
}

// readRecords collects the records of a key. local comes from the key's Sender.
func (n *Node) readRecords(key model.DeliveryKey, local *localOverlays) records {
	var r records
	e, ok := n.opts.Ledger.Entry(key)
	if !ok {
		e = &model.Entry{Key: key}
	}
	r.entry = *e
	if !ok {
		r.entry.Gen = n.opts.FirstGen()
	}
	stored := n.opts.Overlay.Overlays(key)
	r.marks = marksOf(stored)
	r.unmerged = len(local.withoutSettled(stored)) > 0
	r.overlays = local.withLast(stored, r.entry.Gen)
	r.known = ledger.WithOverlays(n.sends.withDelivered(*e), local.withoutSettled(r.overlays))
	return r
}

// Known returns what the receiver has been notified of. It is the Base that [Sender.Read] passes to its owner.
func (s *Sender) Known() model.Entry { return s.node.readRecords(s.Key, s.local.Load()).known }

// Known is like [Sender.Known], for a key that may have no Sender, such as the one from before a route edit.
func (n *Node) Known(key model.DeliveryKey) model.Entry {
	return n.readRecords(key, &noLocalOverlays).known
}

// localOverlays is what a Sender remembers about overlays, beyond what Options.Overlay stores. It is immutable.
type localOverlays struct {
	// last is this node's last overlay for the key, or nil. It is obsolete once the ledger has recorded a message, which
	// raises the entry's generation above lastGen.
	last    *model.Overlay
	lastGen uint64
	// settledWith identifies the overlays that this node knew when it last recorded a message in the ledger.
	settledWith []model.OverlayMark
}

// noLocalOverlays is shared by the Senders that remember nothing.
var noLocalOverlays localOverlays

// withLast adds this node's last overlay to the stored ones if they lack it. That happens if it was too large to store,
// or if its message could not be sent. gen is the entry's generation.
func (l *localOverlays) withLast(stored []model.Overlay, gen uint64) []model.Overlay {
	if l.last == nil || l.lastGen != gen {
		return stored
	}
	out := make([]model.Overlay, 0, len(stored)+1)
	for _, o := range stored {
		if o.Origin != l.last.Origin {
			out = append(out, o)
		} else if o.Mark().Covers(*l.last) {
			return stored
		}
	}
	return append(out, *l.last)
}

// withoutSettled omits the overlays that this node already knew when it sent a later message with a claim. If they
// stayed, the node would keep sending the same message until they are merged into the ledger.
func (l *localOverlays) withoutSettled(overlays []model.Overlay) []model.Overlay {
	if len(l.settledWith) == 0 {
		return overlays
	}
	return slices.DeleteFunc(slices.Clone(overlays), func(o model.Overlay) bool { return o.IsCoveredBy(l.settledWith) })
}

// rememberLast keeps o, which this node has just built from p, as its last overlay.
func (s *Sender) rememberLast(p *Plan, o model.Overlay) {
	s.local.Store(&localOverlays{last: &o, lastGen: p.Entry.Gen, settledWith: s.local.Load().settledWith})
}

// rememberSettled records that the ledger has the message of p, which came after all overlays of p.
func (s *Sender) rememberSettled(p *Plan) {
	if len(p.overlays) == 0 {
		s.local.Store(&noLocalOverlays)
		return
	}
	s.local.Store(&localOverlays{settledWith: marksOf(p.overlays)})
}
