package fsm

import (
	"slices"

	"tocsin/fsm/command"
	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

func (s *stage) claim(q model.ClaimRequest) command.Result {
	var configRev uint64
	if s.v.config != nil {
		configRev = s.v.config.Rev
	}
	_, member := s.v.Node(q.Node)
	before := s.entry(q.Key)
	after, grant := ledger.Grant(before, q, ledger.ClusterState{
		Index: s.index, Stamp: s.stamp, ConfigRev: configRev, Member: member, Floor: s.v.revFloor,
	})
	if grant.Denied != model.Granted {
		return command.Result{Code: command.CodeDenied, Rev: grant.Rev, Grant: grant, Detail: grant.Denied.String()}
	}
	if after.Rev != before.Rev {
		s.putEntry(after)
	}
	return command.Result{Code: command.CodeOK, Rev: grant.Rev, Grant: grant}
}

func (s *stage) settle(q model.Settlement) command.Result {
	before := s.entry(q.Key)
	after, verdict := ledger.Settle(before, q, s.stamp)
	if verdict == ledger.Accepted {
		s.putEntry(after)
	}
	if verdict == ledger.Accepted && q.Delivery.Outcome != 0 {
		d := q.Delivery
		d.Key = q.Key
		d.Node = q.Node
		d.Token = q.Token
		d.Outcome = model.OutcomeSent
		d.Firing, d.Resolved = uint32(len(q.Firing)), uint32(len(q.Resolved))
		s.addDelivery(d)
	}
	if end, ok := q.Delivery.EndOfGroup(q.Key); ok && verdict == ledger.Accepted {
		s.addDelivery(end)
	}
	return resultOf(after.Rev, verdict, command.CodeConflict)
}

func (s *stage) release(q model.Release) command.Result {
	before := s.entry(q.Key)
	after, verdict := ledger.Release(before, q)
	if verdict == ledger.Accepted && q.Failed {
		d := q.Delivery
		d.Key = q.Key
		d.Node = q.Node
		d.Token = q.Token
		d.Outcome = model.OutcomeFailed
		if c := before.Claim; d.Firing+d.Resolved == 0 {
			d.Firing, d.Resolved = uint32(len(c.Firing)), uint32(len(c.Resolved))
		}
		after.LastFailure = s.addFailure(d, before.LastFailure)
	}
	if verdict == ledger.Accepted {
		s.putEntry(after)
	}
	return resultOf(after.Rev, verdict, command.CodeNotFound)
}

func (s *stage) expire(q model.Expiry) command.Result {
	before := s.entry(q.Key)
	after, verdict := ledger.Expire(before, q)
	if verdict == ledger.Accepted {
		s.putEntry(after)
		c := before.Claim
		s.addDelivery(model.Delivery{
			Key: q.Key, Node: c.Node, Token: c.Token, Outcome: model.OutcomeExpired, Reason: c.Reason,
			Firing: uint32(len(c.Firing)), Resolved: uint32(len(c.Resolved)), At: s.stamp,
		})
	}
	return resultOf(after.Rev, verdict, command.CodeNotFound)
}

func (s *stage) mergeOverlay(o model.Overlay) command.Result {
	before := s.entry(o.Key)
	after, verdict := ledger.Merge(before, o, s.v.revFloor)
	if verdict == ledger.Accepted {
		s.putEntry(after)
		s.addEarlierDeliveries(&before, &o)
	}
	// Add the overlay's delivery to the history, if it has one. It has none if the overlay was
	// saved before the send, or if nothing had to be sent. If the claim's settlement arrived first,
	// the delivery is in the history already.
	if d := o.Delivery; verdict == ledger.Accepted && d.Outcome != 0 && !ledger.HasSettled(&before, d.Token) {
		d.Key, d.Node = o.Key, o.Origin
		d.Degraded = d.Degraded || d.Token.IsZero()
		s.addDelivery(d)
	}
	if end, ok := o.Delivery.EndOfGroup(o.Key); ok && verdict == ledger.Accepted {
		s.addDelivery(end)
	}
	return resultOf(after.Rev, verdict, command.CodeConflict)
}

func (s *stage) resend(c command.Resend) command.Result {
	after, verdict := ledger.Resend(s.entry(c.Key), model.Resend{ID: c.ID, By: c.By, At: s.stamp}, c.BaseGen, s.v.revFloor)
	switch verdict {
	case ledger.Unknown:
		return command.Result{Code: command.CodeConflict, Rev: after.Rev, Detail: "it was notified just now"}
	case ledger.Accepted:
		s.storeEntry(after)
		s.change.Resends = append(s.change.Resends, c.Key)
	}
	return command.Result{Code: command.CodeOK, Rev: after.Rev}
}

// addEarlierDeliveries adds o.Earlier to the history. These deliveries come from older overlays,
// which o replaced before they could be merged.
func (s *stage) addEarlierDeliveries(before *model.Entry, o *model.Overlay) {
	mark := model.OverlayMark{Origin: o.Origin}
	if i := slices.IndexFunc(before.Merged, func(m model.OverlayMark) bool { return m.Origin == o.Origin }); i >= 0 {
		mark = before.Merged[i]
	}
	for _, e := range o.Earlier {
		if d := e.Delivery; !mark.CoversEarlier(e) && !ledger.HasSettled(before, d.Token) {
			d.Key, d.Node = o.Key, o.Origin
			d.Degraded = d.Degraded || d.Token.IsZero()
			s.addDelivery(d)
		}
	}
}

// resultOf converts a verdict of the ledger to a result. codeIfUnknown is the result's code if the
// claim does not exist.
func resultOf(rev uint64, v ledger.Verdict, codeIfUnknown command.Code) command.Result {
	if v == ledger.Unknown {
		return command.Result{Code: codeIfUnknown, Rev: rev, Detail: "no such claim"}
	}
	return command.Result{Code: command.CodeOK, Rev: rev}
}

// entry returns a copy of the ledger entry for k. If none exists, it returns an empty entry with
// that key.
func (s *stage) entry(k model.DeliveryKey) model.Entry {
	if e, ok := s.v.Entry(k); ok {
		return *e
	}
	return model.Entry{Key: k}
}

func (s *stage) putEntry(e model.Entry) { s.storeEntry(ledger.Stamped(e, s.stamp)) }

// storeEntry is like putEntry, but leaves the entry's timestamps unchanged.
func (s *stage) storeEntry(e model.Entry) {
	if e.Attempt == 0 {
		e.LastFailure = 0
	}
	s.addValueToHash('e', &e)
	s.recordErr(s.tx.PutEntry(&e))
	s.v.setEntry(&e)
	s.change.Keys = append(s.change.Keys, e.Key)
}

// deleteEntry deletes e, which must not have a claim.
func (s *stage) deleteEntry(e *model.Entry) {
	s.addValueToHash('E', &e.Key)
	s.recordErr(s.tx.DeleteEntry(e.Key))
	s.v.entries.Delete(e)
	s.v.revFloor = max(s.v.revFloor, e.Rev, e.Gen)
	s.change.Keys = append(s.change.Keys, e.Key)
}
