package turn_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/sender/turn"
	"tocsin/fsm/model"
)

// wait is a message that becomes due at t0 on the second of three nodes. The functions take the time
// since t0, and may be nil.
type wait struct {
	// quorum defaults to a quorum that is always held.
	quorum func(time.Duration) model.Quorum
	// claim returns the token of another node's live claim.
	claim func(time.Duration) model.Token
	// respond records the ledger's response to a claim. By default there is none.
	respond func(s *turn.State, now time.Time)
	// rank defaults to 1.
	rank           func(time.Duration) int
	unmerged, slow bool
}

// play is like scenario.play, but also waits for a live claim, and lets the ledger respond.
func (w wait) play() (claim, send time.Duration) {
	claim = never
	var s turn.State
	tracker := turn.Tracker{PeerTimeout: 15 * sec, StartedAt: t0}
	quorumAt := func(now time.Time) model.Quorum {
		if w.quorum == nil {
			return model.Quorum{Held: true, Voters: 3, Reachable: 3, InTouch: w.slow}
		}
		return w.quorum(now.Sub(t0))
	}
	for now := t0; now.Before(t0.Add(never)); {
		if w.slow {
			tracker.MarkSlow(now)
		}
		m := tracker.Observe(quorumAt(now), now, now)
		s.Observe(t0, 0, m, now)
		if w.claim != nil {
			if until := s.ClaimWait(w.claim(now.Sub(t0)), false, m, now); until.After(now) {
				now = until
				continue
			}
		}
		rank := 1
		if w.rank != nil {
			rank = w.rank(now.Sub(t0))
		}
		switch action, until := s.Next(turn.Input{Now: now, Mode: m, Rank: rank, Nodes: 3, FallbackRank: rank, Urgent: true, Unmerged: w.unmerged}); action {
		case turn.SendWithoutClaim:
			return claim, now.Sub(t0)
		case turn.Wait:
			now = until
		case turn.Claim:
			claim = min(claim, now.Sub(t0))
			proposed := now
			now = now.Add(500 * ms)
			if w.respond != nil {
				w.respond(&s, now)
			} else {
				s.Unanswered(model.Token{9}, proposed, quorumAt(now).Held)
			}
		}
	}
	return claim, never
}

// elections returns a quorum that is lost for a second each time that it has been held for heldFor.
func elections(heldFor time.Duration) func(time.Duration) model.Quorum {
	return func(d time.Duration) model.Quorum {
		if start := d.Truncate(heldFor + sec); d >= start+heldFor {
			return lostAt(start + heldFor)
		}
		return model.Quorum{Held: true, Voters: 3, Reachable: 3}
	}
}

// Each wait for another node ends, unless fresh evidence that the others work renews it (I10).
func TestEveryWaitEnds(t *testing.T) {
	sameClaim := func(time.Duration) model.Token { return model.Token{1} }
	newClaims := func(d time.Duration) model.Token { return model.Token{1, byte(d / (10 * sec))} }
	denied := func(s *turn.State, _ time.Time) { s.Progress() }
	deniedForAMinute := func(s *turn.State, now time.Time) {
		if now.Sub(t0) < time.Minute {
			s.Progress()
		} else {
			s.Unanswered(model.Token{9}, now.Add(-500*ms), true)
		}
	}
	ineligible := func(s *turn.State, now time.Time) {
		s.Progress()
		s.Ineligible(now)
	}
	elsewhereUntil := func(end time.Duration) func(time.Duration) model.Quorum {
		return func(d time.Duration) model.Quorum {
			q := lostAt(0)
			q.Elsewhere, q.ElsewhereAt = d <= end, t0.Add(d)
			return q
		}
	}
	member := func(d time.Duration) model.Quorum {
		return model.Quorum{LostAt: model.At(t0), MemberSeenAt: t0.Add(d)}
	}
	changingRank := func(d time.Duration) int { return 2 - int(d/sec)%2 }

	for name, tt := range map[string]struct {
		wait
		claim, send time.Duration
	}{
		"live claim, nothing is committed": {wait{claim: sameClaim}, 15 * sec, 47500 * ms},
		"live claim, no quorum":            {wait{claim: sameClaim, quorum: always(lostAt(-time.Minute))}, never, 20 * sec},
		"live claim, elections":            {wait{claim: sameClaim, quorum: elections(4 * sec)}, 15 * sec, 47500 * ms},
		"live claim, denials end":          {wait{claim: sameClaim, respond: deniedForAMinute}, 15 * sec, 97 * sec},
		"unmerged overlay":                 {wait{unmerged: true}, 5 * sec, 37500 * ms},
		"unmerged overlay, elections":      {wait{unmerged: true, quorum: elections(4 * sec)}, 5 * sec, 36500 * ms},
		"unmerged overlay, rare elections": {wait{unmerged: true, quorum: elections(10 * sec)}, 5 * sec, 37500 * ms},
		"first rank, Raft stays slow":      {wait{slow: true}, 15 * sec, 47500 * ms},
		"ranks keep changing":              {wait{rank: changingRank, quorum: always(lostAt(0))}, never, 47500 * ms},
		"ineligible":                       {wait{respond: ineligible}, 500 * ms, 46 * sec},
		"quorum elsewhere ends":            {wait{quorum: elsewhereUntil(time.Minute)}, never, 92500 * ms},
		"member keeps responding":          {wait{quorum: member}, never, 135 * sec},

		"renewed by denials":            {wait{claim: sameClaim, respond: denied}, 15 * sec, never},
		"renewed by new claims":         {wait{claim: newClaims}, never, never},
		"renewed by a quorum elsewhere": {wait{quorum: elsewhereUntil(never)}, never, never},
	} {
		if claim, send := tt.play(); claim != tt.claim || send != tt.send {
			t.Errorf("%s: claims at %v and sends without a claim at %v, want %v and %v", name, claim, send, tt.claim, tt.send)
		}
	}
}
