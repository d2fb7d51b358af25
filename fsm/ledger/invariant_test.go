package ledger_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// Three nodes, each with its own view of the ledger, claim, send, settle late or never, crash, are
// partitioned, notify without a quorum, gossip and reconnect. A simulated receiver remembers the
// notifications that arrive. At every step, the ledger together with all pending changes must
// describe that receiver correctly (I8): must ⊆ notified as firing ⊆ must ∪ maybe, and every alert
// in Entry.Resolved was last notified as resolved.
//
// The test assumes what fencing and the outbox guarantee: no node sends under a claim that has
// ended, and no overlay is merged while its send is in flight.
func TestMustAndMaybeBoundTheReceiver(t *testing.T) {
	// Run ten times the usual number of schedules, because failures here are rare.
	for range 10 {
		checkRandomSchedules(t)
	}
}

func checkRandomSchedules(t *testing.T) {
	t.Helper()
	rapid.Check(t, func(rt *rapid.T) {
		w := &simCluster{entry: model.Entry{Key: testKey}, notified: map[model.AlertHash]bool{}}
		for _, id := range []model.NodeID{"n1", "n2", "n3"} {
			w.nodes = append(w.nodes, &simNode{id: id, seen: w.entry, epoch: 1, gossiped: map[model.NodeID]model.Overlay{}})
		}
		rt.Repeat(rapid.StateMachineActions(w))
	})
}

// simCluster is the state machine that rapid drives. Its exported methods are the actions.
type simCluster struct {
	entry model.Entry
	floor uint64
	// notified records whether the receiver's last notification about each alert was firing (true) or
	// resolved (false).
	notified map[model.AlertHash]bool
	nodes    []*simNode
	count    int
}

type simNode struct {
	id          model.NodeID
	partitioned bool
	seen        model.Entry // the ledger as this node last saw it

	claim *simClaim
	// degradedSend is the notification being sent without a quorum.
	degradedSend *simMessage
	// overlay is on this node's disk.
	overlay    *model.Overlay
	epoch, seq uint64
	gossiped   map[model.NodeID]model.Overlay
}

type simMessage struct {
	firing, resolved model.AlertSet
	// before is the node's branch at the start of the send.
	before model.Entry
}

// simClaim is a claim that the node was granted.
type simClaim struct {
	token            model.Token
	firing, resolved model.AlertSet
	sent, failed     bool
	overlaySeq       uint64 // the node's epoch and seq at the time of the send
}

func (w *simCluster) drawNode(t *rapid.T, ok func(*simNode) bool) *simNode {
	var eligible []*simNode
	for _, n := range w.nodes {
		if ok(n) {
			eligible = append(eligible, n)
		}
	}
	if len(eligible) == 0 {
		t.Skip("no node meets the precondition")
	}
	return eligible[rapid.IntRange(0, len(eligible)-1).Draw(t, "which")]
}

func drawMessage(t *rapid.T) (firing, resolved model.AlertSet) {
	firing = someAlerts.Draw(t, "firing")
	return firing, someAlerts.Draw(t, "resolved").Minus(firing)
}

// drawSubset draws a subset of s, which is often all of s.
func drawSubset(t *rapid.T, s model.AlertSet, name string) model.AlertSet {
	if rapid.Bool().Draw(t, "all "+name) {
		return s
	}
	return s.Intersect(someAlerts.Draw(t, name))
}

func (w *simCluster) deliver(firing, resolved model.AlertSet) {
	for _, h := range firing {
		w.notified[h] = true
	}
	for _, h := range resolved {
		w.notified[h] = false
	}
}

func (w *simCluster) Partition(t *rapid.T) {
	w.drawNode(t, func(n *simNode) bool { return !n.partitioned }).partitioned = true
}

func (w *simCluster) Heal(t *rapid.T) {
	w.drawNode(t, func(n *simNode) bool { return n.partitioned }).partitioned = false
}

func (w *simCluster) Sync(t *rapid.T) {
	w.drawNode(t, func(n *simNode) bool { return !n.partitioned }).seen = w.entry
}

func (w *simCluster) Claim(t *rapid.T) {
	n := w.drawNode(t, func(n *simNode) bool { return !n.partitioned && n.claim == nil })
	if rapid.IntRange(0, 3).Draw(t, "fresh") > 0 {
		n.seen = w.entry
	}
	firing, resolved := drawMessage(t)
	w.count++
	q := model.ClaimRequest{
		Key: testKey, Token: token(fmt.Sprint("t", w.count)), Node: n.id, BaseRev: n.seen.Rev, Firing: firing, Resolved: resolved,
	}
	after, grant := ledger.Grant(w.entry, q, ledger.ClusterState{Index: uint64(w.count), Member: true, Floor: w.floor})
	if grant.Denied == model.Granted {
		w.entry, n.seen = after, after
		n.claim = &simClaim{token: q.Token, firing: firing, resolved: resolved}
	}
}

// Send sends a notification under a live claim. The lease guarantees that the claim is still live,
// even during a partition.
func (w *simCluster) Send(t *rapid.T) {
	n := w.drawNode(t, func(n *simNode) bool {
		return n.claim != nil && !n.claim.sent && n.degradedSend == nil && w.entry.Claim != nil && w.entry.Claim.Token == n.claim.token
	})
	firing, resolved := drawSubset(t, n.claim.firing, "firing"), drawSubset(t, n.claim.resolved, "resolved")
	switch rapid.SampledFrom([]string{"taken", "taken", "lost", "no answer"}).Draw(t, "outcome") {
	case "taken":
		w.deliver(firing, resolved)
	case "no answer":
		w.deliver(firing, resolved)
		n.claim.failed = true
	case "lost":
		n.claim.failed = true
	}
	n.claim.sent, n.claim.overlaySeq = true, n.epoch<<32+n.seq
	n.claim.firing, n.claim.resolved = firing, resolved
}

// Report reports the outcome to the ledger, arbitrarily late and possibly twice.
func (w *simCluster) Report(t *rapid.T) {
	n := w.drawNode(t, func(n *simNode) bool { return !n.partitioned && n.claim != nil })
	switch {
	case n.claim.sent && !n.claim.failed:
		w.entry, _ = ledger.Settle(w.entry, model.Settlement{
			Token: n.claim.token, Node: n.id, Firing: n.claim.firing, Resolved: n.claim.resolved,
			Delivery: model.Delivery{Outcome: model.OutcomeSent, InLease: rapid.Bool().Draw(t, "in time")},
		}, model.Millis(w.count))
	default:
		w.entry, _ = ledger.Release(w.entry, model.Release{Token: n.claim.token, Node: n.id, Failed: n.claim.failed})
	}
	if rapid.IntRange(0, 3).Draw(t, "answer lost") > 0 {
		n.claim = nil
	}
}

// SaveSettlementAsOverlay saves a settlement that got no response as an overlay, before the node
// sends anything else. The node also keeps retrying the settlement. The sender bases that overlay on the
// entry of the grant, which it read before the send, and never on a later one.
func (w *simCluster) SaveSettlementAsOverlay(t *rapid.T) {
	n := w.drawNode(t, func(n *simNode) bool {
		return n.claim != nil && n.claim.sent && !n.claim.failed && n.claim.overlaySeq == n.epoch<<32+n.seq &&
			n.seen.Claim != nil && n.seen.Claim.Token == n.claim.token && n.seen.Rev == n.seen.Claim.Rev
	})
	// The overlay holds only the settlement if the node knows of no other overlay.
	onlySettlement := n.overlay == nil && len(n.gossiped) == 0
	n.saveOverlay(withMessage(w.nodeView(t, n), n.claim.firing, n.claim.resolved), n.seen.Rev)
	n.overlay.Delivery = model.Delivery{Token: n.claim.token, Outcome: model.OutcomeSent, InLease: onlySettlement && rapid.Bool().Draw(t, "in time")}
}

// withMessage returns a branch after one more notification has arrived.
func withMessage(branch model.Entry, firing, resolved model.AlertSet) model.Entry {
	branch.Claim = &model.Claim{Token: token("alone"), Rev: branch.Rev}
	branch, _ = ledger.Settle(branch, model.Settlement{Token: token("alone"), Firing: firing, Resolved: resolved}, 0)
	return branch
}

func (w *simCluster) Expire(t *rapid.T) {
	if w.entry.Claim == nil {
		t.Skip("no claim")
	}
	w.entry, _ = ledger.Expire(w.entry, model.Expiry{Token: w.entry.Claim.Token})
}

// Crash discards everything that is not on disk. The outbox may or may not have recorded a send.
func (w *simCluster) Crash(t *rapid.T) {
	n := w.drawNode(t, func(*simNode) bool { return true })
	if n.claim != nil && !(n.claim.sent && rapid.Bool().Draw(t, "in the outbox")) {
		n.claim = nil
	}
	n.degradedSend = nil
	n.epoch, n.seq = n.epoch+1, 0
	clear(n.gossiped)
}

// nodeView returns a node's view: the ledger as the node last saw it, joined with its own overlay
// and perhaps with overlays from gossip. The node cannot tell which senders knew of each other, so
// no branch supersedes another.
func (w *simCluster) nodeView(t *rapid.T, n *simNode) model.Entry {
	const now = 1 << 40
	branch := n.seen
	branch.Rev, branch.Claim, branch.Branches, branch.Merged = now, nil, nil, nil
	add := func(o model.Overlay) {
		if o.BaseRev == n.seen.Rev {
			o.BaseRev = now
		} else {
			o.BaseRev = 0
		}
		branch, _ = ledger.Merge(branch, o, 0)
	}
	if n.overlay != nil {
		add(*n.overlay)
	}
	for _, o := range w.nodes {
		if h, ok := n.gossiped[o.id]; ok && o != n && rapid.Bool().Draw(t, "believe "+string(o.id)) {
			add(h)
		}
	}
	return branch
}

// BeginDegradedSend starts a notification without a quorum. The node first saves an overlay that
// puts the notification's alerts in doubt.
func (w *simCluster) BeginDegradedSend(t *rapid.T) {
	n := w.drawNode(t, func(n *simNode) bool { return n.partitioned && n.degradedSend == nil })
	firing, resolved := drawMessage(t)
	n.degradedSend = &simMessage{firing, resolved, w.nodeView(t, n)}
	base := n.seen.Rev
	if n.overlay != nil && rapid.Bool().Draw(t, "old base") {
		base = n.overlay.BaseRev
	}
	doubt := n.degradedSend.before
	doubt.Claim = &model.Claim{Token: token("alone"), Firing: firing, Resolved: resolved}
	doubt, _ = ledger.Expire(doubt, model.Expiry{Token: token("alone")})
	n.saveOverlay(doubt, base)
}

func (n *simNode) saveOverlay(e model.Entry, base uint64) {
	n.seq++
	n.overlay = &model.Overlay{
		Key: testKey, Origin: n.id, Epoch: n.epoch, Seq: n.seq, BaseRev: base,
		Must: e.Must, Maybe: e.Maybe, Resolved: e.Resolved,
	}
}

// DeliverDegradedSend delivers a node's degraded notification. The response may be lost.
func (w *simCluster) DeliverDegradedSend(t *rapid.T) {
	n := w.drawNode(t, func(n *simNode) bool { return n.degradedSend != nil })
	w.deliver(n.degradedSend.firing, n.degradedSend.resolved)
	if rapid.IntRange(0, 3).Draw(t, "answered") > 0 {
		n.saveOverlay(withMessage(n.degradedSend.before, n.degradedSend.firing, n.degradedSend.resolved), n.overlay.BaseRev)
	}
	n.degradedSend = nil
}

// LoseDegradedSend loses a node's degraded notification, so its alerts stay in doubt.
func (w *simCluster) LoseDegradedSend(t *rapid.T) {
	w.drawNode(t, func(n *simNode) bool { return n.degradedSend != nil }).degradedSend = nil
}

// Gossip gives a node another node's overlay, for finished sends only.
func (w *simCluster) Gossip(t *rapid.T) {
	from := w.drawNode(t, func(n *simNode) bool { return n.overlay != nil && n.degradedSend == nil })
	to := w.drawNode(t, func(n *simNode) bool { return n != from })
	to.gossiped[from.id] = *from.overlay
}

// Merge merges a node's own overlay. The response may be lost.
func (w *simCluster) Merge(t *rapid.T) {
	n := w.drawNode(t, func(n *simNode) bool { return !n.partitioned && n.overlay != nil && n.degradedSend == nil })
	w.entry, _ = ledger.Merge(w.entry, *n.overlay, w.floor)
	if rapid.IntRange(0, 3).Draw(t, "answer lost") > 0 {
		n.overlay, n.seen = nil, w.entry
	}
}

// MergeGossiped merges an overlay that a node has received, which may be outdated.
func (w *simCluster) MergeGossiped(t *rapid.T) {
	n := w.drawNode(t, func(n *simNode) bool { return !n.partitioned && len(n.gossiped) > 0 })
	for _, o := range w.nodes {
		if h, ok := n.gossiped[o.id]; ok {
			w.entry, _ = ledger.Merge(w.entry, h, w.floor)
		}
	}
}

// Collect deletes the entry, long after all nodes have healed.
func (w *simCluster) Collect(t *rapid.T) {
	e := &w.entry
	if e.Rev == 0 || e.Claim != nil || len(e.Must)+len(e.Maybe) > 0 || slices.ContainsFunc(w.nodes, func(n *simNode) bool {
		return n.overlay != nil || n.claim != nil || n.partitioned || len(n.gossiped) > 0
	}) {
		t.Skip("the entry cannot be collected yet")
	}
	w.floor = max(w.floor, e.Rev)
	w.entry = model.Entry{Key: testKey}
	for _, n := range w.nodes {
		n.seen = w.entry
	}
}

// Check verifies the ledger as it will be once all pending changes are applied: a live claim
// expires, and the overlays arrive in any order.
func (w *simCluster) Check(t *rapid.T) {
	e := w.entry
	if e.Claim != nil {
		e, _ = ledger.Expire(e, model.Expiry{Token: e.Claim.Token})
	}
	var pending []model.Overlay
	for _, n := range w.nodes {
		if n.overlay != nil {
			pending = append(pending, *n.overlay)
		}
	}
	if len(pending) > 1 && rapid.Bool().Draw(t, "the other way round") {
		slices.Reverse(pending)
	}
	for _, o := range pending {
		e, _ = ledger.Merge(e, o, w.floor)
	}
	if e.Must.Intersects(e.Maybe) {
		t.Fatalf("must %v and maybe %v overlap", e.Must, e.Maybe)
	}
	for h := model.AlertHash('a'); h <= 'e'; h++ {
		firing, mentioned := w.notified[h]
		switch {
		case e.Must.Has(h) && !firing:
			t.Fatalf("alert %c is in Must, but was not notified as firing: %+v", rune(h), e)
		case firing && !e.Must.Has(h) && !e.Maybe.Has(h):
			t.Fatalf("alert %c was notified as firing, but is in neither Must nor Maybe: %+v", rune(h), e)
		case e.Resolved.Has(h) && (firing || !mentioned):
			t.Fatalf("alert %c is in Resolved, but was not notified as resolved: %+v", rune(h), e)
		}
	}
	w.checkNextNotification(t, e)
}

// checkNextNotification checks a small version of I1: once views are stable, a node that consults
// the ledger sends a notification unless the receiver is already up to date.
func (w *simCluster) checkNextNotification(t *rapid.T, e model.Entry) {
	actuallyFiring := someAlerts.Draw(t, "truth")
	var ended model.AlertSet
	for h := model.AlertHash('a'); h <= 'e'; h++ {
		if _, mentioned := w.notified[h]; mentioned && !actuallyFiring.Has(h) {
			ended = append(ended, h)
		}
	}
	due := !actuallyFiring.SubsetOf(e.Must) || ended.Intersects(e.Maybe) || len(actuallyFiring) == 0 && len(e.Must) > 0 || !ended.SubsetOf(e.Resolved)
	for h := model.AlertHash('a'); h <= 'e' && !due; h++ {
		if w.notified[h] != actuallyFiring.Has(h) {
			t.Fatalf("no notification is due, but the receiver is wrong about alert %c (firing = %v): %+v", rune(h), actuallyFiring.Has(h), e)
		}
	}
}
