package turn_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/sender/turn"
	"tocsin/fsm/model"
)

const (
	ms    = time.Millisecond
	sec   = time.Second
	never = time.Hour
)

var t0 = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// scenario is a message that becomes due at t0 on one of three nodes. No claim gets a response.
type scenario struct {
	rank     int
	failures uint32
	// quorum returns the node's view at a time after t0.
	quorum         func(time.Duration) model.Quorum
	news, unmerged bool
	// slow is set if an earlier claim has just timed out, and refused if claims are rejected.
	slow, refused bool
}

// play returns the time of the first claim, and of the send without a claim.
func (sc scenario) play() (claim, send time.Duration) {
	claim = never
	var s turn.State
	tracker := turn.Tracker{PeerTimeout: 15 * sec, StartedAt: t0}
	if sc.slow {
		tracker.MarkSlow(t0)
	}
	for now := t0; now.Before(t0.Add(3 * time.Minute)); {
		m := tracker.Observe(sc.quorum(now.Sub(t0)), now, now)
		s.Observe(t0, sc.failures, m, now)
		action, until := s.Next(turn.Input{Now: now, Mode: m, Rank: sc.rank, Nodes: 3, FallbackRank: sc.rank, Urgent: sc.news, Unmerged: sc.unmerged})
		switch {
		case action == turn.SendWithoutClaim:
			return claim, now.Sub(t0)
		case action == turn.Wait:
			now = until
		case sc.refused:
			claim = min(claim, now.Sub(t0))
			s.Refused(now)
		default:
			claim = min(claim, now.Sub(t0))
			proposed := now
			now = now.Add(min(max(until.Sub(now), 500*ms), turn.ClaimTimeout))
			s.Unanswered(model.Token{1}, proposed, sc.quorum(now.Sub(t0)).Held)
		}
	}
	return claim, never
}

func always(q model.Quorum) func(time.Duration) model.Quorum {
	return func(time.Duration) model.Quorum { return q }
}

func lostAt(d time.Duration) model.Quorum {
	return model.Quorum{LostAt: model.At(t0.Add(d)), Voters: 3, Reachable: 2}
}

func TestTurns(t *testing.T) {
	held := model.Quorum{Held: true, Voters: 3, Reachable: 3}
	inTouch, slowDisks, elsewhere := held, lostAt(-sec), lostAt(-time.Minute)
	inTouch.InTouch, slowDisks.InTouch, elsewhere.Elsewhere = true, true, true
	flapping := func(d time.Duration) model.Quorum {
		if d%(4*sec) >= 3*sec {
			return held
		}
		return lostAt(d.Truncate(4 * sec))
	}
	returns := func(d time.Duration) model.Quorum {
		if d >= 20*sec {
			return held
		}
		return lostAt(0)
	}
	election := func(d time.Duration) model.Quorum {
		if d < sec {
			return slowDisks
		}
		return inTouch
	}
	for name, tt := range map[string]struct {
		scenario
		claim, send time.Duration
	}{
		"first rank":                  {scenario{quorum: always(held), news: true}, 0, 17500 * ms},
		"third rank":                  {scenario{rank: 2, quorum: always(held), news: true}, sec, 48500 * ms},
		"second rank after a failure": {scenario{rank: 1, failures: 1, quorum: always(held)}, 0, 32500 * ms},
		"unmerged overlay":            {scenario{quorum: always(held), unmerged: true}, 5 * sec, 22500 * ms},
		"claims are refused":          {scenario{quorum: always(held), refused: true}, 0, 0},

		"partition":                 {scenario{quorum: always(lostAt(0)), news: true}, never, 17500 * ms},
		"partition, second rank":    {scenario{rank: 1, quorum: always(lostAt(0)), news: true}, never, 32500 * ms},
		"grace period is over":      {scenario{quorum: always(lostAt(-time.Minute))}, never, 0},
		"quorum elsewhere":          {scenario{quorum: always(elsewhere), news: true}, never, never},
		"flapping quorum":           {scenario{quorum: flapping, news: true}, 3 * sec, 17500 * ms},
		"only voter":                {scenario{quorum: always(model.Quorum{LostAt: model.At(t0), Voters: 1})}, never, 3 * sec},
		"returning quorum is tried": {scenario{rank: 1, quorum: returns}, 20 * sec, 32500 * ms},

		"slow leader":                  {scenario{quorum: always(inTouch), news: true}, 0, 3 * sec},
		"slow leader, after a failure": {scenario{failures: 3, quorum: always(inTouch), news: true}, 0, 17500 * ms},
		"election is not slowness":     {scenario{rank: 1, quorum: election, news: true}, sec, 31500 * ms},
		"slow leader, repeat":          {scenario{quorum: always(inTouch)}, 0, 17500 * ms},
		"slow leader, second rank":     {scenario{rank: 1, quorum: always(inTouch), news: true, slow: true}, 15 * sec, 47500 * ms},
		"slow disks cost the quorum":   {scenario{quorum: always(slowDisks), news: true}, never, 3 * sec},
		"slow disks, second rank":      {scenario{rank: 1, quorum: always(slowDisks), news: true}, never, 31500 * ms},
		"slow, but a node is missing":  {scenario{rank: 1, quorum: always(held), news: true, slow: true}, 500 * ms, 33 * sec},
	} {
		if claim, send := tt.play(); claim != tt.claim || send != tt.send {
			t.Errorf("%s: claims at %v and sends without a claim at %v, want %v and %v", name, claim, send, tt.claim, tt.send)
		}
	}
}

// A node whose claims are refused gets another turn after a send has failed (I1).
func TestRefusedNodeSendsAgain(t *testing.T) {
	var s turn.State
	m := turn.Mode{Stable: true, GracePeriod: 17500 * ms, PeerTimeout: 15 * sec}
	s.Refused(t0)
	s.Progress()
	for _, step := range []struct {
		at   time.Duration
		want turn.Action
	}{{time.Minute, turn.Wait}, {time.Minute + m.PeerTimeout, turn.SendWithoutClaim}} {
		now := t0.Add(step.at)
		s.Observe(t0, 0, m, now)
		if got, _ := s.Next(turn.Input{Now: now, Mode: m, FallbackRank: 1}); got != step.want {
			t.Errorf("at %v: action = %v, want %v", step.at, got, step.want)
		}
	}
}

func TestClaimWait(t *testing.T) {
	for name, tt := range map[string]struct {
		mode         turn.Mode
		unused, want bool
	}{
		"quorum":               {turn.Mode{Stable: true}, false, true},
		"quorum, unused claim": {turn.Mode{Stable: true}, true, true},
		"lease has run out":    {turn.Mode{NoQuorum: true}, false, false},
	} {
		var s turn.State
		if !s.ClaimWait(model.Token{1}, tt.unused, tt.mode, t0).After(t0) {
			t.Errorf("%s: does not wait for a new claim", name)
		}
		now := t0.Add(model.LeaseTTL)
		if got := s.ClaimWait(model.Token{1}, tt.unused, tt.mode, now).After(now); got != tt.want {
			t.Errorf("%s: waits after a lease = %v, want %v", name, got, tt.want)
		}
	}
}

// A node that has just started does not know the voters for a moment. A single voter must not count
// as isolated then, because that would hold back alerts that timed out.
func TestStartIsNotIsolated(t *testing.T) {
	tracker := turn.Tracker{PeerTimeout: 15 * sec}
	for _, step := range []struct {
		name   string
		at     time.Duration
		quorum model.Quorum
		want   bool
	}{
		{"voters are unknown", 0, model.Quorum{LostAt: model.At(t0)}, false},
		{"only voter", 150 * ms, model.Quorum{Held: true, Voters: 1, Reachable: 1}, false},
		{"unknown again", sec, model.Quorum{LostAt: model.At(t0.Add(sec))}, false},
		// A node that keeps waiting to become a member may be the only survivor.
		{"unknown for long", sec + turn.ClaimTimeout, model.Quorum{LostAt: model.At(t0.Add(sec))}, true},
	} {
		if got := tracker.Observe(step.quorum, t0.Add(step.at), t0.Add(step.at)).Isolated; got != step.want {
			t.Errorf("%s: Isolated = %v, want %v", step.name, got, step.want)
		}
	}
}

// A node that is not admitted yet waits while a member responds, but not beyond two minutes (I28).
func TestWaitForAMember(t *testing.T) {
	const grace = 17500 * ms
	for name, test := range map[string]struct {
		// The member responds between from and until, except during the gap that begins after a minute.
		from, until, gap time.Duration
		want             time.Duration
	}{
		"no member":                     {from: never, want: grace},
		"the member keeps responding":   {until: never, want: 2 * time.Minute},
		"the member is found late":      {from: 15 * sec, until: never, want: 2 * time.Minute},
		"the member restarts":           {until: never, gap: 15 * sec, want: 2 * time.Minute},
		"the member dies":               {until: 30 * sec, want: 30*sec + grace},
		"the member dies near the end":  {until: 105 * sec, want: 2 * time.Minute},
		"the member is gone for longer": {until: never, gap: 30 * sec, want: time.Minute + grace},
	} {
		_, got := scenario{news: true, quorum: func(at time.Duration) model.Quorum {
			q := model.Quorum{LostAt: model.At(t0)}
			if at > time.Minute && at < time.Minute+test.gap {
				at = time.Minute
			}
			if at >= test.from {
				q.MemberSeenAt = t0.Add(min(at, test.until))
			}
			return q
		}}.play()
		if got != test.want {
			t.Errorf("%s: sent after %v, want %v", name, got, test.want)
		}
	}
}

// A node that has given up its vote is not alone, although its cluster has only one voter. That voter
// may be notifying, and may have newer alerts (I10).
func TestNonVoterIsNotTheOnlyVoter(t *testing.T) {
	tracker := turn.Tracker{PeerTimeout: 15 * sec}
	m := tracker.Observe(model.Quorum{Voters: 1, NonVoter: true, LostAt: model.At(t0)}, t0, t0)
	if m.GracePeriod != 17500*ms || !m.Isolated {
		t.Errorf("mode = %+v, want the full grace period, and isolation", m)
	}
}
