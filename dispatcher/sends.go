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
type sends struct {
	core   *Dispatcher
	outbox Outbox
	// process is the random prefix of all tokens of this process.
	process [8]byte

	mu   sync.Mutex // guards keys and the sends in it
	keys map[model.DeliveryKey][]*send
}

// trackedSend is one unfinished send.
type send struct {
	key   model.DeliveryKey
	token model.Token // zero for a send without a claim
	// recorded is set if the outbox has a record of the send.
	begun bool
	// settlement or release is set to a result that the ledger has not acknowledged yet.
	settlement *model.Settlement
	release    *model.Release
}

// newSendTracker returns a tracker with the sends that the previous process left in the outbox.
func newSends(core *Dispatcher) *sends {
	s := &sends{core: core, outbox: core.opts.Outbox, keys: make(map[model.DeliveryKey][]*send)}
	// rand.Read never fails.
	_, _ = rand.Read(s.process[:])
	left, err := s.outbox.Sends()
	if err != nil {
		core.opts.Logger.Error("Failed to read outbox; notifications that were in flight may be sent twice", "err", err)
	}
	for _, r := range left {
		u := &send{key: r.Key, token: r.Token, begun: true}
		if r.Phase == model.SendDone {
			u.settlement = &r.Settlement
		}
		s.keys[r.Key] = append(s.keys[r.Key], u)
	}
	return s
}

// beginClaimed starts to track a send, with the token for a new claim.
func (s *sends) propose(key model.DeliveryKey) *send {
	u := &send{key: key}
	copy(u.token[:], s.process[:])
	_, _ = rand.Read(u.token[len(s.process):])
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys[key] = append(s.keys[key], u)
	return u
}

// beginDegraded starts to track a send without a claim. It returns nil if the key already has one:
// no claim prevents a second send, and a delivery from before a reload may still be sending when
// its successor starts.
func (s *sends) degrade(key model.DeliveryKey) *send {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.find(key, model.Token{}) != nil {
		return nil
	}
	u := &send{key: key}
	s.keys[key] = append(s.keys[key], u)
	return u
}

// find returns the send with this key and token, or nil. The caller must hold s.mu.
func (s *sends) find(key model.DeliveryKey, token model.Token) *send {
	i := slices.IndexFunc(s.keys[key], func(u *send) bool { return u.token == token })
	if i < 0 {
		return nil
	}
	return s.keys[key][i]
}

// has reports whether a send with this key and token is unfinished.
func (s *sends) has(key model.DeliveryKey, token model.Token) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.find(key, token) != nil
}

// isOwn reports whether this process created token.
func (s *sends) own(token model.Token) bool { return [8]byte(token[:8]) == s.process }

// record writes the phase of a send to the outbox. st is used only with SendDone.
func (s *sends) record(u *send, phase model.SendPhase, st model.Settlement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.begun = true
	s.outbox.PutSend(model.Send{Key: u.key, Token: u.token, Phase: phase, Settlement: st})
}

// settleLater leaves a settlement that the ledger did not acknowledge in time to sweep.
func (s *sends) settleLater(u *send, st model.Settlement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.settlement = &st
}

// releaseLater leaves a release that the ledger did not acknowledge in time to sweep.
func (s *sends) releaseLater(u *send, r model.Release) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.release, u.begun = &r, false
	// Without a record, the next process releases the claim instead of waiting for it to expire.
	s.outbox.DropSend(u.token)
}

// end stops tracking a send, unless its result is still to be reported.
func (s *sends) end(u *send) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u.settlement == nil && u.release == nil {
		s.forget(u)
	}
}

// forget removes a send. The caller must hold s.mu.
func (s *sends) forget(u *send) {
	if u.begun {
		s.outbox.DropSend(u.token)
	}
	if rest := slices.DeleteFunc(slices.Clone(s.keys[u.key]), func(o *send) bool { return o == u }); len(rest) > 0 {
		s.keys[u.key] = rest
	} else {
		delete(s.keys, u.key)
	}
}

// withDelivered returns e as it will be once the messages that the previous process delivered are
// settled.
func (s *sends) withArrived(e model.Entry) model.Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.keys[e.Key] {
		if u.settlement != nil && !s.own(u.token) {
			e = ledger.WithSettlement(e, *u.settlement)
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
	restartFor = 30 * time.Second
)

// run sweeps periodically while there is a quorum, until ctx is canceled.
func (s *sends) run(ctx context.Context) {
	var held time.Duration
	for sleep(ctx, sweepInterval) {
		if !s.core.opts.Peers.Quorum().Held {
			continue
		}
		s.sweep(ctx)
		if held += sweepInterval; held == restartFor {
			s.forgetBegun()
		}
	}
}

// sweep reports the results that the ledger has not acknowledged, and releases the claims
// that are not in use.
func (s *sends) sweep(ctx context.Context) {
	var reports sync.WaitGroup
	defer reports.Wait()
	room := make(chan struct{}, maxReports)
	for _, u := range append(s.unreported(), s.unused()...) {
		room <- struct{}{}
		reports.Go(func() {
			defer func() { <-room }()
			s.report(ctx, u)
		})
	}
}

// unreported returns the sends whose result the ledger has not acknowledged.
func (s *sends) unreported() []*send {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*send
	for _, of := range s.keys {
		for _, u := range of {
			if u.settlement != nil || u.release != nil {
				out = append(out, u)
			}
		}
	}
	return out
}

// unused returns a release for each claim of this node that is not in use. Nothing was sent on such
// a claim of this process. That is likely for a claim of the previous process too, but its record
// may not have reached the disk, so its alerts are put in doubt.
func (s *sends) unused() []*send {
	opts := &s.core.opts
	var out []*send
	for e := range opts.Claims() {
		c := e.Claim
		// Check the ledger last: a claim whose send ended a moment ago is no longer live.
		if c.Node != opts.Node || s.has(e.Key, c.Token) || !s.live(e.Key, c.Token) {
			continue
		}
		r := &model.Release{Key: e.Key, Token: c.Token, Node: c.Node}
		if !s.own(c.Token) {
			r.Failed = true
			r.Delivery = model.Delivery{
				ID:     notify.DeliveryID(opts.Cluster(), e.Key, e.Gen, c.Firing, c.Resolved),
				Reason: c.Reason, At: millis(opts.Now()),
				Error: "the node was restarted before it sent",
			}
		}
		out = append(out, &send{key: e.Key, token: c.Token, release: r})
	}
	return out
}

// isLive reports whether the ledger has the claim.
func (s *sends) live(key model.DeliveryKey, token model.Token) bool {
	e, ok := s.core.opts.Ledger.Entry(key)
	return ok && e.Claim != nil && e.Claim.Token == token
}

// report sends the result of u to the ledger.
func (s *sends) report(ctx context.Context, u *send) {
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	opts := &s.core.opts
	var err error
	if u.settlement != nil {
		err = opts.Ledger.Settle(ctx, *u.settlement)
	} else {
		err = opts.Ledger.Release(ctx, *u.release)
	}
	if err == nil || opts.Behind(err) {
		s.core.quorum.claimAnswered()
	} else if s.wanted(u, err) {
		opts.Logger.Debug("Result of claim not acknowledged", "key", u.key.String(), "token", u.token, "err", err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(u)
}

// shouldRetry reports whether the ledger can still use a result after it responded with err. A live
// claim stays in use even if the result is rejected: it must expire, and not be released as if
// nothing had been sent.
func (s *sends) wanted(u *send, err error) bool {
	if s.live(u.key, u.token) {
		return true
	}
	e, ok := s.core.opts.Ledger.Entry(u.key)
	return ok && u.settlement != nil && !s.core.opts.Final(err) &&
		slices.ContainsFunc(e.ExpiredClaims, func(c model.Claim) bool { return c.Token == u.token })
}

// forgetOldSends drops the sends that the previous process had started. Their claims have expired
// by now.
func (s *sends) forgetBegun() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, of := range s.keys {
		for _, u := range of {
			if u.begun && !s.own(u.token) && u.settlement == nil {
				s.forget(u)
			}
		}
	}
}
