package sim_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// runInParallel calls t.Parallel, except in a child. A child runs only one scenario, and seeds
// crypto/rand, which a parallel test may not do.
func runInParallel(t *testing.T) {
	if !*simChild {
		t.Parallel()
	}
}

// runScenarioInChild runs the calling test in its own process, in which the seed determines the whole
// run.
func runScenarioInChild(t *testing.T, seed uint64) {
	output, err := scenarioOutput(t.Name(), seed, fmt.Sprint("-sim.log=", *simLog))
	fmt.Fprint(t.Output(), output)
	if err != nil {
		t.Errorf("%v\nto run it again: go run ./cmd/internal/test/sim/build && bin/sim.test -test.run '%s' -sim.seed=%d -sim.log",
			err, patternOf(t.Name()), seed)
	}
}

// scenarioOutput runs the named test in a child, and returns the test's log.
func scenarioOutput(name string, seed uint64, flags ...string) (string, error) {
	dir, err := os.MkdirTemp(".", "scenario")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(context.Background(), scenarioTimeout)
	defer cancel()
	cmd, err := childCommand(ctx, dir, name, append(flags, "-test.v", fmt.Sprint("-sim.seed=", seed)))
	if err != nil {
		return "", err
	}
	out, err := cmd.CombinedOutput()
	if err == nil && !strings.Contains(string(out), "--- PASS: "+name+" (") {
		err = fmt.Errorf("the child did not run %s", name)
	}
	return testStatusLine.ReplaceAllString(string(out), ""), err
}

// testStatusLine matches the lines that package testing adds to a log. Some have real durations.
var testStatusLine = regexp.MustCompile(`(?m)^ *(=== .*|--- (PASS|FAIL): .*|PASS|FAIL)\n`)

// patternOf returns the value of -test.run that selects only the named test.
func patternOf(name string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
}
