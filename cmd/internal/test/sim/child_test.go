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
	simChild = flag.Bool("sim.child", false, "run the schedule on standard input in the current directory (internal)")
	simShift = flag.Int("sim.shift", 0, "shift heap addresses by this many rounds of allocations (for TestRepeats)")
)

// childTimeout limits the real time of a run.
const childTimeout = 3 * time.Minute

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
	self := "/proc/self/exe" // this path does not depend on where the binary is
	if !exact {
		if self, err = os.Executable(); err != nil {
			return failed(err, nil)
		}
	}
	cmd := exec.CommandContext(ctx, self, append([]string{"-test.run=^TestSimulation$", "-sim.child"}, flags...)...)
	cmd.Dir, cmd.Stdin = dir, bytes.NewReader(input)
	cmd.Env = []string{"GOMAXPROCS=1", "GOGC=off", "PWD=/"}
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
