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

// sends are the sends that this node has not finished. A claim is in use from before it is
// proposed until nothing was sent on it or the ledger has acknowledged the result. The
// ledger may have more claims of this node: some are granted after the delivery gave up,
// and some are of the process before this one. They would block their keys until they
// expire, so sweep releases them.
type sends struct {
	core   *Dispatcher
	outbox Outbox
	// process is the prefix of all tokens of this process, and of no others.
	process [8]byte

	mu   sync.Mutex // guards keys, and what is in them
	keys map[model.DeliveryKey][]*send
}

// send is one of them.
type send struct {
	key   model.DeliveryKey
	token model.Token // of the claim; zero without a quorum
	// begun: the outbox has a record of it.
	begun bool
	// settlement or release is the result that the ledger has not acknowledged.
	settlement *model.Settlement
	release    *model.Release
}

// newSends reads what the process before left in the outbox.
func newSends(core *Dispatcher) *sends {
	s := &sends{core: core, outbox: core.opts.Outbox, keys: make(map[model.DeliveryKey][]*send)}
	// It never fails: the runtime ends the process if there is no randomness.
	_, _ = rand.Read(s.process[:])
	left, err := s.outbox.Sends()
	if err != nil {
		core.opts.Logger.Error("the records of earlier sends cannot be read; what was being sent may be sent twice", "err", err)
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

// propose returns a send with the token of a new claim.
func (s *sends) propose(key model.DeliveryKey) *send {
	u := &send{key: key}
	copy(u.token[:], s.process[:])
	_, _ = rand.Read(u.token[len(s.process):])
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys[key] = append(s.keys[key], u)
	return u
}

// degrade returns a send without a claim, nil if there is one for the key already. Claims
// prevent two sends for one key; without claims, a delivery of the epoch before a reload may
// still be sending when its successor wants to.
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

// find returns nil if there is no such send. s.mu is held.
func (s *sends) find(key model.DeliveryKey, token model.Token) *send {
	i := slices.IndexFunc(s.keys[key], func(u *send) bool { return u.token == token })
	if i < 0 {
		return nil
	}
	return s.keys[key][i]
}

// has reports whether there is such a send.
func (s *sends) has(key model.DeliveryKey, token model.Token) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.find(key, token) != nil
}

// own reports whether a token was made by this process.
func (s *sends) own(token model.Token) bool { return [8]byte(token[:8]) == s.process }

// record writes to the outbox how far a send is. st is for SendDone.
func (s *sends) record(u *send, phase model.SendPhase, st model.Settlement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.begun = true
	s.outbox.PutSend(model.Send{Key: u.key, Token: u.token, Phase: phase, Settlement: st})
}

// settleLater and releaseLater have the result reported that the ledger did not acknowledge
// in time.
func (s *sends) settleLater(u *send, st model.Settlement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.settlement = &st
}

func (s *sends) releaseLater(u *send, r model.Release) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.release, u.begun = &r, false
	// A start of this node does not have to wait for its expiry.
	s.outbox.DropSend(u.token)
}

// end is called when the delivery is done with a send.
func (s *sends) end(u *send) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u.settlement == nil && u.release == nil {
		s.forget(u)
	}
}

// forget removes a send. s.mu is held.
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

// withArrived returns the entry as it will be once the messages that arrived in the process
// before are settled.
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
	// sweepInterval is short because a flapping quorum may be there for half a second only,
	// and claims expire meanwhile.
	sweepInterval = 250 * time.Millisecond
	// maxReports limits the reports in flight.
	maxReports = 64
	// restartFor is how long claims of the process before may still show up once there is a
	// quorum: longer than any claim lives that nobody renews.
	restartFor = 30 * time.Second
)

// run sweeps while there is a quorum, until ctx ends.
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

// unreported returns the sends with a result.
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

// unused returns the releases of this node's claims that are not in use. On one of this
// process nothing was sent. Most likely that is so for one of the process before, too; but
// its record may not have reached the disk, so its alerts are put in doubt.
func (s *sends) unused() []*send {
	opts := &s.core.opts
	var out []*send
	for e := range opts.Claims() {
		c := e.Claim
		// In this order: a claim that ended a moment ago is not in the ledger any more.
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

// live reports whether the ledger has the claim.
func (s *sends) live(key model.DeliveryKey, token model.Token) bool {
	e, ok := s.core.opts.Ledger.Entry(key)
	return ok && e.Claim != nil && e.Claim.Token == token
}

// report tells the ledger a result.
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
		opts.Logger.Debug("result of a claim is not acknowledged", "key", u.key.String(), "token", u.token, "err", err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(u)
}

// wanted reports whether the ledger can still use a result after it answered with err. While
// the claim is live it stays in use, even if the result is refused: it must expire, and not
// be released as if nothing had been sent.
func (s *sends) wanted(u *send, err error) bool {
	if s.live(u.key, u.token) {
		return true
	}
	e, ok := s.core.opts.Ledger.Entry(u.key)
	return ok && u.settlement != nil && !s.core.opts.Final(err) &&
		slices.ContainsFunc(e.ExpiredClaims, func(c model.Claim) bool { return c.Token == u.token })
}

// forgetBegun forgets what the process before had begun to send. Those claims have expired.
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
