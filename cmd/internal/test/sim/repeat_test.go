package sim_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"
)

var simRepeats = flag.Int("sim.repeats", 25, "how many seeds TestRepeats runs")

// TestRepeats checks that a seed gives an identical run every time, regardless of memory addresses
// and logging.
func TestRepeats(t *testing.T) {
	if !exact {
		t.Skip("only the binary of cmd/internal/test/sim/build repeats a run: make sim")
	}
	differ := 0
	for seed := *simFirst; seed < *simFirst+uint64(*simRepeats); seed++ {
		s := scheduleOf(seed)
		first := runInChild(t, 0, s, stepFlags(0)...).transcript
		for i, flags := range [][]string{nil, {"-sim.shift=3"}, {"-sim.shift=40", "-sim.log"}} {
			again := runInChild(t, 0, s, append(stepFlags(i+1), flags...)...).transcript
			if len(flags) == 2 {
				again = withoutLogs(again)
			}
			if a, b, at := firstDifference(first, again); at > 0 {
				differ++
				t.Errorf("seed %d with %v: line %d of the transcript is\n%s\nwant, as in the first run,\n%s", seed, flags, at, b, a)
				break
			}
		}
	}
	t.Logf("%d of %d seeds repeat exactly", *simRepeats-differ, *simRepeats)
}

// TestScenariosRepeat is like TestRepeats, for scenarios with plain connections and with TLS.
func TestScenariosRepeat(t *testing.T) {
	if !exact {
		t.Skip("only the binary of cmd/internal/test/sim/build repeats a run: make sim-scenarios")
	}
	for _, test := range []string{"TestOnCall", "TestRandomScaling", "TestRefusedNode", "TestReturningNode"} {
		name := fmt.Sprint(test, "/seed=", *simFirst)
		logOf := func(flags ...string) string {
			output, err := scenarioOutput(name, *simFirst, flags...)
			if err != nil {
				t.Fatalf("%s: %v\n%s", name, err, output)
			}
			return withoutLogs(output)
		}
		if a, b, at := firstDifference(logOf(), logOf("-sim.log", "-sim.shift=40")); at > 0 {
			t.Errorf("%s: line %d of the log is\n%s\nwant, as in the first run,\n%s", name, at, b, a)
		}
	}
}

// firstDifference returns the first line in which two texts differ, and its line number. The number
// is 0 if the texts are equal.
func firstDifference(a, b string) (lineOfA, lineOfB string, number int) {
	if a == b {
		return "", "", 0
	}
	as, bs := strings.Split(a, "\n"), strings.Split(b, "\n")
	for i := range max(len(as), len(bs)) {
		x, y := "(nothing)", "(nothing)"
		if i < len(as) {
			x = as[i]
		}
		if i < len(bs) {
			y = bs[i]
		}
		if x != y {
			return x, y, i + 1
		}
	}
	return "", "", 0
}

// withoutLogs removes the nodes' log lines from a transcript or a scenario's log.
func withoutLogs(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "t=") && !strings.HasPrefix(line, "    time=") {
			b.WriteString(line)
		}
	}
	return b.String()
}
