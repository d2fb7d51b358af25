package sim_test

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

var (
	simChild = flag.Bool("sim.child", false, "run one scenario, or the schedule on standard input, in the current directory (internal)")
	simShift = flag.Int("sim.shift", 0, "shift heap addresses by this many rounds of allocations (for TestRepeats)")
)

// These limit the real time of a schedule and of a scenario.
const (
	childTimeout    = 3 * time.Minute
	scenarioTimeout = 10 * time.Minute
)

// childResult is the JSON that a child prints after its transcript.
type childResult struct {
	Violations []violation
	Counts     map[string]int
}

// resultMark starts the line with the childResult.
const resultMark = "\x01account "

// runInChild runs a schedule in its own process, with the same arguments, environment and directory
// each time.
func runInChild(t *testing.T, worker int, s schedule, flags ...string) outcome {
	failed := func(err error, out []byte) outcome {
		return outcome{[]violation{{Rule: "child", Text: err.Error()}}, string(out), nil}
	}
	dir, err := filepath.Abs(fmt.Sprintf("w%03d", worker))
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	input, jerr := json.Marshal(s)
	if err != nil || jerr != nil {
		t.Errorf("prepare a run: %v %v", err, jerr)
		return failed(err, nil)
	}
	ctx, cancel := context.WithTimeout(context.Background(), childTimeout)
	defer cancel()
	cmd, err := childCommand(ctx, dir, "TestSimulation", flags)
	if err != nil {
		return failed(err, nil)
	}
	cmd.Stdin = bytes.NewReader(input)
	out, err := cmd.CombinedOutput()
	text, rest, ok := bytes.Cut(out, []byte(resultMark))
	if !ok {
		return failed(fmt.Errorf("the run crashed: %w", err), out)
	}
	var a childResult
	if err := json.NewDecoder(bytes.NewReader(rest)).Decode(&a); err != nil {
		return failed(fmt.Errorf("read the result of a run: %w", err), out)
	}
	return outcome{a.Violations, string(text), a.Counts}
}

// childCommand returns the command that runs the named test in dir, with one P and no garbage
// collection.
func childCommand(ctx context.Context, dir, test string, flags []string) (*exec.Cmd, error) {
	self := "/proc/self/exe" // this path does not depend on where the binary is
	if !exact {
		var err error
		if self, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	cmd := exec.CommandContext(ctx, self, append([]string{"-test.run=" + patternOf(test), "-sim.child"}, flags...)...)
	cmd.Dir = dir
	cmd.Env = []string{"GOMAXPROCS=1", "GOGC=off", "PWD=/", "TMPDIR=."}
	return cmd, nil
}

// childMain runs the schedule on standard input.
func childMain(t *testing.T) {
	var s schedule
	if err := json.NewDecoder(os.Stdin).Decode(&s); err != nil {
		t.Fatal(err)
	}
	shiftHeap(*simShift)
	out := run(t, s, *simLog)
	b, err := json.Marshal(childResult{out.violations, out.counts})
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(os.Stdout, "%s%s%s\n", out.transcript, resultMark, b)
}

// shifted keeps the allocations of shiftHeap alive.
var shifted [][]byte

// shiftHeap allocates objects of each size class, so that later allocations get different
// addresses.
func shiftHeap(n int) {
	for i := range n {
		for size := 8; size <= 8192; size += size/8 + i%7 + 1 {
			shifted = append(shifted, make([]byte, size))
		}
	}
}
