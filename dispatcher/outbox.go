package dispatcher

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// sendTracker tracks this node's unfinished sends, and mirrors them in the outbox.
//
// A claim is in use from before it is proposed until it is clear that nothing was sent on it, or
// the ledger has acknowledged the result. The ledger may have other claims of this node: some are
// granted after the delivery gave up, and some belong to the previous process. They would block
// their keys until they expire, so sweep releases them.
//
// The outbox tells the next process which sends were started and which were delivered. That process
// settles the delivered ones, and counts them as delivered until the ledger does. It lets the
// claims of started sends expire. It releases claims without a record with their alerts in doubt,
// in case the record did not reach the disk.
type sendTracker struct {
	opts   *Options
	quorum *quorumState
	outbox Outbox
	// process is the random prefix of all tokens of this process.
	process [8]byte

	mu   sync.Mutex // guards keys and the sends in it
	keys map[model.DeliveryKey][]*trackedSend
}

// trackedSend is one unfinished send.
type trackedSend struct {
	key   model.DeliveryKey
	token model.Token // zero for a send without a claim
	// recorded is set if the outbox has a record of the send.
	recorded bool
	// settlement or release is set to a result that the ledger has not acknowledged yet.
	settlement *model.Settlement
	release    *model.Release
}

// newSendTracker returns a tracker with the sends that the previous process left in the outbox.
func newSendTracker(opts *Options, quorum *quorumState) *sendTracker {
	s := &sendTracker{opts: opts, quorum: quorum, outbox: opts.Outbox, keys: make(map[model.DeliveryKey][]*trackedSend)}
	// rand.Read never fails.
	_, _ = rand.Read(s.process[:])
	stored, err := s.outbox.Sends()
	if err != nil {
		opts.Logger.Error("Failed to read outbox; notifications that were in flight may be sent twice", "err", err)
	}
	for _, r := range stored {
		send := &trackedSend{key: r.Key, token: r.Token, recorded: true}
		if r.Phase == model.SendDone {
			send.settlement = &r.Settlement
		}
		s.keys[r.Key] = append(s.keys[r.Key], send)
	}
	return s
}

// beginClaimed starts to track a send, with the token for a new claim.
func (s *sendTracker) beginClaimed(key model.DeliveryKey) *trackedSend {
	send := &trackedSend{key: key}
	copy(send.token[:], s.process[:])
	_, _ = rand.Read(send.token[len(s.process):])
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys[key] = append(s.keys[key], send)
	return send
}

// beginDegraded starts to track a send without a claim. It returns nil if the key already has one:
// no claim prevents a second send, and a delivery from before a reload may still be sending when
// its successor starts.
func (s *sendTracker) beginDegraded(key model.DeliveryKey) *trackedSend {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.find(key, model.Token{}) != nil {
		return nil
	}
	send := &trackedSend{key: key}
	s.keys[key] = append(s.keys[key], send)
	return send
}

// find returns the send with this key and token, or nil. The caller must hold s.mu.
func (s *sendTracker) find(key model.DeliveryKey, token model.Token) *trackedSend {
	i := slices.IndexFunc(s.keys[key], func(send *trackedSend) bool { return send.token == token })
	if i < 0 {
		return nil
	}
	return s.keys[key][i]
}

// has reports whether a send with this key and token is unfinished.
func (s *sendTracker) has(key model.DeliveryKey, token model.Token) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.find(key, token) != nil
}

// isOwn reports whether this process created token.
func (s *sendTracker) isOwn(token model.Token) bool { return [8]byte(token[:8]) == s.process }

// record writes the phase of a send to the outbox. st is used only with SendDone.
func (s *sendTracker) record(send *trackedSend, phase model.SendPhase, st model.Settlement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	send.recorded = true
	s.outbox.PutSend(model.Send{Key: send.key, Token: send.token, Phase: phase, Settlement: st})
}

// settleLater hands a settlement to sweep for a retry, after the ledger did not acknowledge it in
// time.
func (s *sendTracker) settleLater(send *trackedSend, st model.Settlement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	send.settlement = &st
}

// releaseLater hands a release to sweep for a retry, after the ledger did not acknowledge it in
// time.
func (s *sendTracker) releaseLater(send *trackedSend, r model.Release) {
	s.mu.Lock()
	defer s.mu.Unlock()
	send.release, send.recorded = &r, false
	// Without a record, the next process releases the claim instead of waiting for it to expire.
	s.outbox.DropSend(send.token)
}

// end stops tracking a send, unless its result is still to be reported.
func (s *sendTracker) end(send *trackedSend) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if send.settlement == nil && send.release == nil {
		s.forget(send)
	}
}

// forget removes a send. The caller must hold s.mu.
func (s *sendTracker) forget(send *trackedSend) {
	if send.recorded {
		s.outbox.DropSend(send.token)
	}
	if rest := slices.DeleteFunc(slices.Clone(s.keys[send.key]), func(o *trackedSend) bool { return o == send }); len(rest) > 0 {
		s.keys[send.key] = rest
	} else {
		delete(s.keys, send.key)
	}
}

// withDelivered returns e as it will be once the messages that the previous process delivered are
// settled.
func (s *sendTracker) withDelivered(e model.Entry) model.Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, send := range s.keys[e.Key] {
		if send.settlement != nil && !s.isOwn(send.token) {
			e = ledger.WithSettlement(e, *send.settlement)
		}
	}
	return e
}

const (
	// sweepInterval is short because a flapping quorum may last for only half a second, and claims
	// expire meanwhile.
	sweepInterval = 250 * time.Millisecond
	// maxReports limits the reports in flight.
	maxReports = 64
	// oldClaimTTL is how long claims of the previous process may still appear once there is a
	// quorum. It exceeds the lifetime of any claim that is not renewed.
	oldClaimTTL = 30 * time.Second
)

// run sweeps periodically while there is a quorum, until ctx is canceled.
func (s *sendTracker) run(ctx context.Context) {
	var held time.Duration
	for sleep(ctx, sweepInterval) {
		if !s.opts.Peers.Quorum().Held {
			continue
		}
		s.sweep(ctx)
		if held += sweepInterval; held == oldClaimTTL {
			s.forgetOldSends()
		}
	}
}

// sweep reports the results that the ledger has not acknowledged, and releases the claims
// that are not in use.
func (s *sendTracker) sweep(ctx context.Context) {
	var reports sync.WaitGroup
	defer reports.Wait()
	slots := make(chan struct{}, maxReports)
	for _, send := range append(s.unreported(), s.unused()...) {
		slots <- struct{}{}
		reports.Go(func() {
			defer func() { <-slots }()
			s.report(ctx, send)
		})
	}
}

// unreported returns the sends whose result the ledger has not acknowledged.
func (s *sendTracker) unreported() []*trackedSend {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*trackedSend
	for _, sends := range s.keys {
		for _, send := range sends {
			if send.settlement != nil || send.release != nil {
				out = append(out, send)
			}
		}
	}
	return out
}

// unused returns a release for each claim of this node that is not in use. Nothing was sent on such
// a claim of this process. That is likely for a claim of the previous process too, but its record
// may not have reached the disk, so its alerts are put in doubt.
func (s *sendTracker) unused() []*trackedSend {
	var out []*trackedSend
	for e := range s.opts.Claims() {
		c := e.Claim
		// Check the ledger last: a claim whose send ended a moment ago is no longer live.
		if c.Node != s.opts.Node || s.has(e.Key, c.Token) || !s.isLive(e.Key, c.Token) {
			continue
		}
		r := &model.Release{Key: e.Key, Token: c.Token, Node: c.Node}
		if !s.isOwn(c.Token) {
			r.Failed = true
			r.Delivery = model.Delivery{
				ID:     notify.DeliveryID(s.opts.ClusterID(), e.Key, e.Gen, c.Firing, c.Resolved),
				Reason: c.Reason, At: millis(s.opts.Now()),
				Error: "the node was restarted before it sent",
			}
		}
		out = append(out, &trackedSend{key: e.Key, token: c.Token, release: r})
	}
	return out
}

// isLive reports whether the ledger has the claim.
func (s *sendTracker) isLive(key model.DeliveryKey, token model.Token) bool {
	e, ok := s.opts.Ledger.Entry(key)
	return ok && e.Claim != nil && e.Claim.Token == token
}

// report sends the settlement or the release of send to the ledger.
func (s *sendTracker) report(ctx context.Context, send *trackedSend) {
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	var err error
	if send.settlement != nil {
		err = s.opts.Ledger.Settle(ctx, *send.settlement)
	} else {
		err = s.opts.Ledger.Release(ctx, *send.release)
	}
	if err == nil || s.opts.IsBehind(err) {
		s.quorum.claimAnswered()
	} else if s.shouldRetry(send, err) {
		s.opts.Logger.Debug("Result of claim not acknowledged", "key", send.key.String(), "token", send.token, "err", err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(send)
}

// shouldRetry reports whether the ledger can still use a result after it responded with err. A live
// claim stays in use even if the result is rejected: it must expire, and not be released as if
// nothing had been sent.
func (s *sendTracker) shouldRetry(send *trackedSend, err error) bool {
	if s.isLive(send.key, send.token) {
		return true
	}
	e, ok := s.opts.Ledger.Entry(send.key)
	return ok && send.settlement != nil && !s.opts.IsPermanent(err) &&
		slices.ContainsFunc(e.ExpiredClaims, func(c model.Claim) bool { return c.Token == send.token })
}

// forgetOldSends drops the sends that the previous process had started. Their claims have expired
// by now.
func (s *sendTracker) forgetOldSends() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sends := range s.keys {
		for _, send := range sends {
			if send.recorded && !s.isOwn(send.token) && send.settlement == nil {
				s.forget(send)
			}
		}
	}
}
