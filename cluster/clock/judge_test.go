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
		name      string
		given     clock.Evidence
		base      clock.Base
		corrected bool
		sure      bool
	}{
		{"alone in its cluster, set", clock.Evidence{Own: h, Voters: 1}, h, false, false},
		{"alone in its cluster, sure before the others left it", clock.Evidence{Own: h, Voters: 1, Previous: confirmed(0)}, h, false, false},
		{"waiting, no peers", clock.Evidence{Own: h}, h, false, false},
		{"three agree", clock.Evidence{Own: s, Votes: votes(0, 2*s), Voters: 3}, s, false, true},
		{"a little off", clock.Evidence{Own: 4 * s, Votes: votes(0, 0), Voters: 3}, 4 * s, false, true},
		{"far off", clock.Evidence{Own: h, Votes: votes(0, s), Voters: 3}, s, true, true},
		{"far off, behind", clock.Evidence{Own: -h, Votes: votes(0, s), Voters: 3}, 0, true, true},
		{"far off from the first", clock.Evidence{Own: h, Votes: votes(0, s), Voters: 3, Previous: clock.Belief{Base: h}}, s, true, true},
		{"another is far off", clock.Evidence{Own: 0, Votes: votes(h, s), Voters: 3}, 0, false, true},
		{"all differ", clock.Evidence{Own: -h, Votes: votes(0, h), Voters: 3}, 0, true, false},
		{"corrected and almost back", clock.Evidence{Own: 4 * s, Votes: votes(0, 0), Voters: 3, Previous: corrected}, 0, true, true},
		{"corrected and back", clock.Evidence{Own: 2 * s, Votes: votes(0, 0), Voters: 3, Previous: corrected}, 2 * s, false, true},
		{"corrected, the median trembles", clock.Evidence{Own: h, Votes: votes(s/4, s/3), Voters: 3, Previous: corrected}, 0, true, true},
		{"two peers of five", clock.Evidence{Own: h, Votes: votes(0, 0), Voters: 5}, 0, true, false},
		{"four of five, two against two", clock.Evidence{Own: 0, Votes: votes(0, h, h), Voters: 5, Previous: confirmed(0)}, 0, false, true},
		{"three of seven, set", clock.Evidence{Own: h, Votes: votes(0, h), Voters: 7, Previous: confirmed(0)}, 0, true, true},

		{"one peer, never confirmed", clock.Evidence{Own: h, Votes: votes(0), Voters: 3}, h, false, false},
		{"one peer, agrees", clock.Evidence{Own: s, Votes: votes(0), Voters: 3}, s, false, true},
		{"one peer, set", clock.Evidence{Own: h, Votes: votes(0), Voters: 3, Previous: confirmed(0)}, 0, true, true},
		{"one peer, which was set", clock.Evidence{Own: 0, Votes: votes(h), Voters: 3, Previous: confirmed(0)}, 0, false, true},
		{"one peer, both moved: this machine slept", clock.Evidence{Own: h, Votes: votes(h), Voters: 3, Previous: confirmed(0)}, h, false, true},
		{
			"restarted with a wrong clock, the other is sure",
			clock.Evidence{Own: h, Votes: []clock.Vote{{Wall: 0, Believed: 0, Confirmed: true}}, Voters: 3},
			0, true, false,
		},
		{
			"restarted, the other is sure and knows its own clock is wrong",
			clock.Evidence{Own: s, Votes: []clock.Vote{{Wall: h, Believed: 0, Confirmed: true}}, Voters: 3},
			s, false, false,
		},
		{"two voters, set", clock.Evidence{Own: h, Votes: votes(0), Voters: 2, Previous: confirmed(0)}, 0, true, true},

		{"no peers", clock.Evidence{Own: s, Voters: 3, Previous: confirmed(0)}, s, false, true},
		{"no peers, set", clock.Evidence{Own: h, Voters: 3, Previous: confirmed(0), Elapsed: 2 * time.Second}, 0, true, true},
		{"no peers, set, never confirmed", clock.Evidence{Own: h, Voters: 3, Previous: clock.Belief{Base: 0}}, h, false, false},
		{"no peers for days, corrected before", clock.Evidence{Own: h, Voters: 3, Previous: corrected, Elapsed: 50 * time.Hour}, 0, true, true},
		{
			"no peers for hours, set meanwhile",
			clock.Evidence{Own: h, Voters: 3, Previous: clock.Belief{Confirmed: true, Corrected: true, Alone: 6 * time.Hour}, Elapsed: time.Second},
			h, false, false,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := clock.Judge(c.given)
			if got.Belief.Base != c.base || got.Belief.Corrected != c.corrected || got.Belief.Confirmed != c.sure {
				t.Errorf("base %v, corrected %v, confirmed %v; want %v, %v, %v",
					time.Duration(got.Belief.Base), got.Belief.Corrected, got.Belief.Confirmed, time.Duration(c.base), c.corrected, c.sure)
			}
		})
	}
}

// I16: while fewer than half of the clocks are wrong, every node whose clock was once right stays
// within the tolerance, whichever peers it reaches.
func TestJudgeToleratesWrongMinority(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.SampledFrom([]int{3, 5}).Draw(t, "size")
		wrong := rapid.IntRange(0, (size-1)/2).Draw(t, "wrong")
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
			for j := range wrong {
				if rapid.Bool().Draw(t, "set") {
					walls[j] = clock.Base(rapid.Int64Range(int64(-2*h), int64(2*h)).Draw(t, "to"))
				}
			}
			i := rapid.IntRange(0, size-1).Draw(t, "node")
			unreachable := rapid.IntRange(0, 1<<size-1).Draw(t, "unreachable")
			// Wrong clocks must be a minority of those that the node compares, including its own
			// clock and its confirmed time.
			judge(i, func(j int) bool { return j >= wrong || unreachable&(1<<j) == 0 && unreachable&(1<<(size-1)) == 0 })
			judge(i, func(j int) bool { return unreachable&(1<<j) == 0 && j >= wrong })
			if off := time.Duration(beliefs[i].Belief.Base).Abs(); off > clock.Tolerance+time.Second {
				t.Fatalf("node %d of %d is off by %v: %+v", i, size, off, beliefs[i])
			}
		}
	})
}
