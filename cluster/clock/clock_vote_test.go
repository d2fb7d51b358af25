package clock_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"tocsin/cluster/clock"
)

const (
	s = clock.Base(time.Second)
	h = clock.Base(time.Hour)
)

func votes(bases ...clock.Base) []clock.Vote {
	var out []clock.Vote
	for _, b := range bases {
		out = append(out, clock.Vote{Wall: b, Believed: b})
	}
	return out
}

func confirmed(b clock.Base) clock.Belief { return clock.Belief{Base: b, Confirmed: true} }

func TestJudge(t *testing.T) {
	corrected := clock.Belief{Base: 0, Confirmed: true, Corrected: true}
	for _, c := range []struct {
		name          string
		evidence      clock.Evidence
		wantBase      clock.Base
		wantCorrected bool
		wantConfirmed bool
	}{
		{"single node follows a jump", clock.Evidence{Own: h, Voters: 1}, h, false, false},
		{"last remaining node follows a jump despite an earlier confirmation", clock.Evidence{Own: h, Voters: 1, Previous: confirmed(0)}, h, false, false},
		{"not in a cluster yet, no peers", clock.Evidence{Own: h}, h, false, false},
		{"three clocks agree", clock.Evidence{Own: s, Votes: votes(0, 2*s), Voters: 3}, s, false, true},
		{"own clock within the tolerance", clock.Evidence{Own: 4 * s, Votes: votes(0, 0), Voters: 3}, 4 * s, false, true},
		{"own clock far ahead", clock.Evidence{Own: h, Votes: votes(0, s), Voters: 3}, s, true, true},
		{"own clock far behind", clock.Evidence{Own: -h, Votes: votes(0, s), Voters: 3}, 0, true, true},
		{"own clock far ahead since startup", clock.Evidence{Own: h, Votes: votes(0, s), Voters: 3, Previous: clock.Belief{Base: h}}, s, true, true},
		{"one peer far ahead", clock.Evidence{Own: 0, Votes: votes(h, s), Voters: 3}, 0, false, true},
		{"all clocks differ", clock.Evidence{Own: -h, Votes: votes(0, h), Voters: 3}, 0, true, false},
		{"correction stays outside the return tolerance", clock.Evidence{Own: 4 * s, Votes: votes(0, 0), Voters: 3, Previous: corrected}, 0, true, true},
		{"correction ends within the return tolerance", clock.Evidence{Own: 2 * s, Votes: votes(0, 0), Voters: 3, Previous: corrected}, 2 * s, false, true},
		{"correction is stable while the median jitters", clock.Evidence{Own: h, Votes: votes(s/4, s/3), Voters: 3, Previous: corrected}, 0, true, true},
		{"five voters, outvoted by two peers", clock.Evidence{Own: h, Votes: votes(0, 0), Voters: 5}, 0, true, false},
		{"five voters, two clocks against two", clock.Evidence{Own: 0, Votes: votes(0, h, h), Voters: 5, Previous: confirmed(0)}, 0, false, true},
		{"seven voters, own clock and one of two peers jumped", clock.Evidence{Own: h, Votes: votes(0, h), Voters: 7, Previous: confirmed(0)}, 0, true, true},

		{"one peer, never confirmed", clock.Evidence{Own: h, Votes: votes(0), Voters: 3}, h, false, false},
		{"one peer that agrees", clock.Evidence{Own: s, Votes: votes(0), Voters: 3}, s, false, true},
		{"one peer, own clock jumped", clock.Evidence{Own: h, Votes: votes(0), Voters: 3, Previous: confirmed(0)}, 0, true, true},
		{"one peer whose clock jumped", clock.Evidence{Own: 0, Votes: votes(h), Voters: 3, Previous: confirmed(0)}, 0, false, true},
		{"one peer, both clocks jumped because this machine was suspended", clock.Evidence{Own: h, Votes: votes(h), Voters: 3, Previous: confirmed(0)}, h, false, true},
		{
			"restarted with a wrong clock, peer has a confirmed time",
			clock.Evidence{Own: h, Votes: []clock.Vote{{Wall: 0, Believed: 0, Confirmed: true}}, Voters: 3},
			0, true, false,
		},
		{
			"restarted, peer has a confirmed time but a wrong clock",
			clock.Evidence{Own: s, Votes: []clock.Vote{{Wall: h, Believed: 0, Confirmed: true}}, Voters: 3},
			s, false, false,
		},
		{"two voters, own clock jumped", clock.Evidence{Own: h, Votes: votes(0), Voters: 2, Previous: confirmed(0)}, 0, true, true},

		{"no peers", clock.Evidence{Own: s, Voters: 3, Previous: confirmed(0)}, s, false, true},
		{"no peers, own clock jumped", clock.Evidence{Own: h, Voters: 3, Previous: confirmed(0), Elapsed: 2 * time.Second}, 0, true, true},
		{"no peers, own clock jumped, never confirmed", clock.Evidence{Own: h, Voters: 3, Previous: clock.Belief{Base: 0}}, h, false, false},
		{"no peers for days, corrected before", clock.Evidence{Own: h, Voters: 3, Previous: corrected, Elapsed: 50 * time.Hour}, 0, true, true},
		{
			"no peers, a jump is followed after six hours",
			clock.Evidence{Own: h, Voters: 3, Previous: clock.Belief{Confirmed: true, Corrected: true, Alone: 6 * time.Hour}, Elapsed: time.Second},
			h, false, false,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := clock.Judge(c.evidence)
			if got.Belief.Base != c.wantBase || got.Belief.Corrected != c.wantCorrected || got.Belief.Confirmed != c.wantConfirmed {
				t.Errorf("base %v, corrected %v, confirmed %v; want %v, %v, %v",
					time.Duration(got.Belief.Base), got.Belief.Corrected, got.Belief.Confirmed, time.Duration(c.wantBase), c.wantCorrected, c.wantConfirmed)
			}
		})
	}
}

// I16: as long as fewer than half of the clocks are wrong, every node whose time was once confirmed
// stays within the tolerance, no matter which peers it can reach.
func TestJudgeToleratesWrongMinority(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.SampledFrom([]int{3, 5}).Draw(t, "size")
		wrongClocks := rapid.IntRange(0, (size-1)/2).Draw(t, "wrong")
		jitter := rapid.Custom(func(t *rapid.T) clock.Base {
			return clock.Base(rapid.Int64Range(int64(-s/2), int64(s/2)).Draw(t, "jitter"))
		})
		walls := make([]clock.Base, size)
		beliefs := make([]clock.Verdict, size)
		for i := range walls {
			walls[i] = jitter.Draw(t, "wall")
			beliefs[i].Belief.Base = walls[i]
		}
		judge := func(i int, reaches func(j int) bool) {
			e := clock.Evidence{Own: walls[i], Voters: size, Previous: beliefs[i].Belief, Elapsed: 2 * time.Second}
			for j := range walls {
				if j != i && reaches(j) {
					e.Votes = append(e.Votes, clock.Vote{Wall: walls[j], Believed: beliefs[j].Belief.Base, Confirmed: beliefs[j].Belief.Confirmed})
				}
			}
			beliefs[i] = clock.Judge(e)
		}
		for i := range walls {
			judge(i, func(int) bool { return true })
		}
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			for j := range wrongClocks {
				if rapid.Bool().Draw(t, "set") {
					walls[j] = clock.Base(rapid.Int64Range(int64(-2*h), int64(2*h)).Draw(t, "to"))
				}
			}
			i := rapid.IntRange(0, size-1).Draw(t, "node")
			unreachable := rapid.IntRange(0, 1<<size-1).Draw(t, "unreachable")
			// Wrong clocks must be a minority of those that the node compares, including its own
			// clock and its confirmed time.
			judge(i, func(j int) bool { return j >= wrongClocks || unreachable&(1<<j) == 0 && unreachable&(1<<(size-1)) == 0 })
			judge(i, func(j int) bool { return unreachable&(1<<j) == 0 && j >= wrongClocks })
			if off := time.Duration(beliefs[i].Belief.Base).Abs(); off > clock.Tolerance+time.Second {
				t.Fatalf("node %d of %d is off by %v: %+v", i, size, off, beliefs[i])
			}
		}
	})
}
