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
)

var (
	mutantName = flag.String("sim.mutant", "", "the only mutant to try")
	mutantRuns = flag.Int("sim.mutant.runs", 300, "number of seeds within which a mutant must be caught; a scenario gets a tenth")
)

// TestMutants injects one bug at a time, which the checker must catch within -sim.mutant.runs
// seeds. It needs the Go toolchain and must be run from inside the source tree.
func TestMutants(t *testing.T) {
	for _, line := range strings.Split(strings.TrimSpace(runBuilder(t, "-list")), "\n") {
		fields := append(strings.Fields(line), "")
		name, menu, nodes, rule := fields[0], fields[1], fields[2], fields[3]
		if *mutantName != "" && *mutantName != name {
			continue
		}
		t.Run(name, func(t *testing.T) {
			binary := filepath.Join(t.TempDir(), "mutant.test")
			runBuilder(t, "-o", binary, "-mutant", name)
			if _, test, ok := strings.Cut(menu, ":"); ok {
				if out, _ := exec.Command(binary, "-test.run=^"+test+"$").CombinedOutput(); !strings.Contains(string(out), "--- FAIL: "+test) {
					t.Fatalf("%s did not catch the mutant:\n%s", test, out)
				}
				return
			}
			if menu == "TestPages" {
				catchInPages(t, binary)
				return
			}
			if strings.HasPrefix(menu, "Test") {
				catchInScenario(t, binary, menu, rule)
				return
			}
			cmd := exec.Command(binary, "-test.run=^TestSimulation$", "-sim.menu="+menu, "-sim.nodes="+nodes, "-sim.rule="+rule,
				fmt.Sprintf("-sim.runs=%d", *mutantRuns), fmt.Sprintf("-sim.procs=%d", *simProcs))
			cmd.Dir = sourceDir
			out, err := cmd.CombinedOutput()
			if err == nil {
				t.Fatalf("the mutant was not caught in %d seeds with the faults %s", *mutantRuns, menu)
			}
			at := strings.Index(string(out), "FAIL: seed")
			if at < 0 || !strings.Contains(string(out), "VIOLATION") {
				t.Fatalf("the simulation failed without a violation:\n%s", out)
			}
			first, _, _ := strings.Cut(string(out[at:]), "\n")
			t.Log(first)
		})
	}
}

// catchInScenario runs the scenario that pattern selects, until a seed violates rule, or any invariant
// if rule is empty. It tries fewer seeds than -sim.mutant.runs, because these runs are long.
func catchInScenario(t *testing.T, binary, pattern, rule string) {
	runs := max(1, *mutantRuns/10)
	violation := regexp.MustCompile(`VIOLATION (-sim\.seed=\d+: )?` + rule + ".*")
	for seed := 1; seed <= runs; seed++ {
		cmd := exec.Command(binary, "-test.run="+pattern, fmt.Sprint("-sim.seed=", seed))
		cmd.Dir = sourceDir
		out, err := cmd.CombinedOutput()
		if err == nil {
			continue
		}
		if first := violation.Find(out); first != nil {
			t.Logf("seed %d: %s", seed, first)
			return
		}
		if !strings.Contains(string(out), "VIOLATION") {
			t.Fatalf("seed %d failed without a violation:\n%s", seed, out)
		}
	}
	t.Fatalf("the mutant was not caught in %d seeds of %s", runs, pattern)
}

// catchInPages runs the dispatcher's TestPages with the seeds that every commit gets.
func catchInPages(t *testing.T, binary string) {
	out, err := exec.Command(binary, "-test.run=^TestPages$", "-test.failfast").CombinedOutput()
	_, fault, ok := strings.Cut(string(out), "VIOLATION I34")
	if !ok {
		t.Fatalf("TestPages found no violation (%v):\n%s", err, out)
	}
	first, _, _ := strings.Cut(fault, "\n")
	t.Log(first)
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
