//go:build exact

package sim_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

var mutantRuns = flag.Int("sim.mutant.runs", 300, "number of seeds within which a mutant must be caught; a scenario gets a tenth")

// TestMutants injects one bug at a time, which the checker must catch within -sim.mutant.runs
// seeds. It needs the Go toolchain and must be run from inside the source tree.
//
// Each mutant is a subtest that uses one CPU. It prints its result at once, so that an interrupted
// run is of use.
func TestMutants(t *testing.T) {
	for _, line := range strings.Split(strings.TrimSpace(runBuilder(t, "-list")), "\n") {
		fields := append(strings.Fields(line), "")
		name, menu, nodes, rule := fields[0], fields[1], fields[2], fields[3]
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			binary := filepath.Join(t.TempDir(), "mutant.test")
			runBuilder(t, "-o", binary, "-mutant", name)
			building := time.Since(began)
			finding, err := catchMutant(binary, menu, nodes, rule)
			times := fmt.Sprintf("build %.0fs, run %.0fs", building.Seconds(), (time.Since(began) - building).Seconds())
			if err != nil {
				fmt.Fprintf(os.Stdout, "MISSED %s (%s): %v\n", name, times, err)
				t.FailNow()
			}
			fmt.Fprintf(os.Stdout, "caught %s (%s): %.120s\n", name, times, finding)
		})
	}
}

// catchMutant runs a mutant's binary until a test fails as it should, and returns the finding.
func catchMutant(binary, menu, nodes, rule string) (string, error) {
	_, test, isUnitTest := strings.Cut(menu, ":")
	switch {
	case isUnitTest:
		return findInOutput(binary, "--- FAIL: "+test, "-test.run=^"+test+"$", "-test.failfast")
	case menu == "TestPages":
		return findInOutput(binary, "VIOLATION I34.*", "-test.run=^TestPages$", "-test.failfast")
	case strings.HasPrefix(menu, "Test"):
		return catchInScenario(binary, menu, rule)
	default:
		return catchInSimulation(binary, menu, nodes, rule)
	}
}

// findInOutput runs a test binary, and returns the first match of pattern in its output.
func findInOutput(binary, pattern string, args ...string) (string, error) {
	out, err := runMutant(binary, args...)
	finding := regexp.MustCompile(pattern).FindString(out)
	if finding == "" {
		return "", fmt.Errorf("no %q in the output (%w):\n%s", pattern, err, out)
	}
	return finding, nil
}

// catchInSimulation runs seeds with the faults of menu, until one violates rule, or any invariant if
// rule is empty.
func catchInSimulation(binary, menu, nodes, rule string) (string, error) {
	out, err := runMutant(binary, "-test.run=^TestSimulation$", "-sim.menu="+menu, "-sim.nodes="+nodes, "-sim.rule="+rule,
		fmt.Sprint("-sim.runs=", *mutantRuns))
	if err == nil {
		return "", fmt.Errorf("no violation in %d seeds with the faults %s", *mutantRuns, menu)
	}
	_, failure, failed := strings.Cut(out, "FAIL: seed ")
	if !failed || !strings.Contains(out, "VIOLATION") {
		return "", fmt.Errorf("the simulation failed without a violation:\n%s", out)
	}
	first, _, _ := strings.Cut(failure, "\n")
	return "seed " + first, nil
}

// catchInScenario runs the scenario that pattern selects, until a seed violates rule, or any invariant
// if rule is empty. It tries fewer seeds than -sim.mutant.runs, because these runs are long.
func catchInScenario(binary, pattern, rule string) (string, error) {
	runs := max(1, *mutantRuns/10)
	violation := regexp.MustCompile(`VIOLATION (-sim\.seed=\d+: )?` + rule + ".*")
	for seed := 1; seed <= runs; seed++ {
		out, err := runMutant(binary, "-test.run="+pattern, fmt.Sprint("-sim.seed=", seed))
		if err == nil {
			continue
		}
		if first := violation.FindString(out); first != "" {
			return fmt.Sprintf("seed %d: %s", seed, first), nil
		}
		if !strings.Contains(out, "VIOLATION") {
			return "", fmt.Errorf("seed %d failed without a violation:\n%s", seed, out)
		}
	}
	return "", fmt.Errorf("no violation in %d seeds of %s", runs, pattern)
}

// runMutant runs a mutant's binary and returns its output.
func runMutant(binary string, args ...string) (string, error) {
	out, err := exec.Command(binary, append(args, "-test.timeout=30m")...).CombinedOutput()
	return string(out), err
}

// runBuilder runs the build command in the source tree and returns its output.
func runBuilder(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command("go", append([]string{"run", "tocsin/cmd/internal/test/sim/build"}, args...)...)
	cmd.Dir, cmd.Stderr = sourceDir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("build %v: %v", args, err)
	}
	return string(out)
}
