package sim_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var (
	simSeed   = flag.Uint64("sim.seed", 0, "run only this seed")
	simRuns   = flag.Int("sim.runs", 0, "how many seeds each test runs (default: a few, depending on their cost)")
	simFirst  = flag.Uint64("sim.first", 1, "the first seed")
	simNodes  = flag.Int("sim.nodes", 0, "number of nodes; 0 draws 3 to 5")
	simMenu   = flag.String("sim.menu", "", "comma-separated faults to draw from (default all); seeds alternate between lists separated by slashes")
	simLog    = flag.Bool("sim.log", false, "print the transcript with the nodes' logs")
	simProcs  = flag.Int("sim.procs", 1, "how many seeds run at a time")
	simFor    = flag.Duration("sim.for", 0, "minimum duration to keep running seeds")
	simShrink = flag.Bool("sim.shrink", false, "find the smallest schedule that fails like -sim.seed")
	simRule   = flag.String("sim.rule", "", "the only invariant whose violation fails a seed, such as I5; all if empty")
	simKeep   = flag.Bool("sim.keep", false, "continue after a failing seed")
)

// sourceDir is the directory in which the tests were started.
var sourceDir string

func TestMain(m *testing.M) {
	flag.Parse()
	if *simChild {
		runtime.MemProfileRate = 0
		code := m.Run()
		writeSteps()
		os.Exit(code)
	}
	if exact {
		// The patched runtime has no sysmon, so a worker keeps its P while it waits for its child.
		runtime.GOMAXPROCS(2*runtime.NumCPU() + 4**simProcs)
	}
	var err error
	if sourceDir, err = os.Getwd(); err != nil {
		panic(err)
	}
	dir, err := os.MkdirTemp(tmpfsDir(), "sim")
	if err == nil {
		err = os.Chdir(dir)
	}
	if err != nil {
		panic(err)
	}
	code := m.Run()
	os.RemoveAll(dir)
	os.Exit(code)
}

// tmpfsDir returns an in-memory directory, or "" for the default temporary directory. Memory is
// preferred because the nodes' disk writes take real time.
func tmpfsDir() string {
	const dir = "/dev/shm"
	if info, err := os.Stat(dir); err != nil || !info.IsDir() || os.Getenv("TMPDIR") != "" {
		return ""
	}
	return dir
}

// seedCount returns -sim.runs if it is set, and otherwise the test's default, which -short halves.
func seedCount(byDefault int) int {
	switch {
	case *simRuns > 0:
		return *simRuns
	case testing.Short():
		return max(1, byDefault/2)
	default:
		return byDefault
	}
}

// scheduleOf returns the schedule of a seed.
func scheduleOf(seed uint64) schedule {
	menu := faults
	if names := menuOf(seed); names != "" {
		menu = nil
		for _, name := range strings.Split(names, ",") {
			menu = append(menu, op(name))
		}
	}
	return rapid.Custom(func(t *rapid.T) schedule { return drawSchedule(t, *simNodes, menu) }).Example(int(seed))
}

// menuOf returns the faults that -sim.menu selects for a seed, or "" for all.
func menuOf(seed uint64) string {
	menus := strings.Split(*simMenu, "/")
	return menus[seed%uint64(len(menus))]
}

// TestSimulation runs many seeds, or the one that -sim.seed selects.
func TestSimulation(t *testing.T) {
	switch {
	case *simChild:
		childMain(t)
	case *simSeed != 0:
		replay(t, *simSeed)
	default:
		runSeeds(t)
	}
}

// runSeeds runs consecutive seeds and prints a summary.
func runSeeds(t *testing.T) {
	if !exact {
		fmt.Fprintln(os.Stdout, "simulation: this binary has an unpatched Go runtime, so the seeds run without exact replay, stalls and disk faults")
		defer debug.SetGCPercent(debug.SetGCPercent(400))
	}
	began, lastReport := time.Now(), time.Now()
	seeds := make(chan uint64)
	var failed, done atomic.Int64
	var workers sync.WaitGroup
	var effective faultCounts
	for worker := range *simProcs {
		workers.Go(func() {
			for seed := range seeds {
				if !runSeed(t, worker, seed, &effective) {
					failed.Add(1)
				}
				done.Add(1)
			}
		})
	}
	ran := 0
	for seed := *simFirst; ran < seedCount(20) || time.Since(began) < *simFor; seed++ {
		if failed.Load() > 0 && !*simKeep {
			break
		}
		seeds <- seed
		ran++
		if time.Since(lastReport) > time.Minute {
			lastReport = time.Now()
			fmt.Fprintf(os.Stdout, "simulation: %d runs in %v, %d failed\n", done.Load(), time.Since(began).Round(time.Second), failed.Load())
		}
	}
	close(seeds)
	workers.Wait()
	took := time.Since(began)
	fmt.Fprintf(os.Stdout, "simulation: seeds %d to %d, %d runs in %v (%v each), %d failed\n", *simFirst, *simFirst+uint64(max(ran, 1))-1, ran,
		took.Round(time.Millisecond), (took / time.Duration(max(1, ran))).Round(time.Microsecond), failed.Load())
	fmt.Fprintf(os.Stdout, "simulation: faults that took effect: %s\n", &effective)
	if failed.Load() > 0 {
		t.Fail()
	}
}

// faultCounts counts the faults that took effect. It is safe for concurrent use.
type faultCounts struct {
	mu     sync.Mutex
	counts map[string]int // guarded by mu
}

func (t *faultCounts) add(counts map[string]int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = make(map[string]int)
	}
	for fault, n := range counts {
		t.counts[fault] += n
	}
}

func (t *faultCounts) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var parts []string
	for _, fault := range slices.Sorted(maps.Keys(t.counts)) {
		parts = append(parts, fmt.Sprintf("%s %d", fault, t.counts[fault]))
	}
	return strings.Join(parts, ", ")
}

// runSeed runs a seed and reports whether it passed. On failure it prints the schedule and
// transcript.
func runSeed(t *testing.T, worker int, seed uint64, effective *faultCounts) bool {
	s := scheduleOf(seed)
	out := runSchedule(t, worker, s)
	effective.add(out.counts)
	out.violations = slices.DeleteFunc(out.violations, func(v violation) bool { return *simRule != "" && v.Rule != *simRule })
	if len(out.violations) == 0 {
		return true
	}
	replayCommand := fmt.Sprintf("go run ./cmd/internal/test/sim/build && bin/sim.test -test.run TestSimulation -sim.seed=%d%s -sim.log", seed, scheduleFlags(seed))
	if !exact {
		replayCommand += " (same schedule, different interleaving)"
	}
	fmt.Fprintf(os.Stdout, "FAIL: seed %d: %v\nits schedule: %v\nits transcript:\n%s\nto run it again: %s\n", seed, out.violations, s, out.transcript, replayCommand)
	return false
}

// scheduleFlags returns the flags that affect the schedule of a seed.
func scheduleFlags(seed uint64) string {
	flags := ""
	if *simNodes != 0 {
		flags += fmt.Sprintf(" -sim.nodes=%d", *simNodes)
	}
	if menu := menuOf(seed); menu != "" {
		flags += " -sim.menu=" + menu
	}
	return flags
}

// runSchedule runs a schedule. The deterministic binary uses one process per run, so that no run
// inherits memory from another and a crash ends only one run. Concurrent runs need separate
// processes in any binary, because they would otherwise share their directory and random numbers.
func runSchedule(t *testing.T, worker int, s schedule, flags ...string) outcome {
	if exact || *simProcs > 1 {
		return runInChild(t, worker, s, flags...)
	}
	return run(t, s, *simLog)
}

// replay runs one seed and prints its schedule and transcript.
func replay(t *testing.T, seed uint64) {
	var flags []string
	if *simLog {
		flags = append(flags, "-sim.log")
	}
	s := scheduleOf(seed)
	out := runSchedule(t, 0, s, flags...)
	fmt.Fprintf(os.Stdout, "%v\n%s\n", s, out.transcript)
	for _, v := range out.violations {
		t.Error(v)
	}
	if len(out.violations) == 0 || !*simShrink {
		return
	}
	small := s.shrink(func(s schedule) bool {
		return slices.ContainsFunc(runSchedule(t, 0, s).violations, func(v violation) bool { return v.Rule == out.violations[0].Rule })
	}, 80)
	fmt.Fprintf(os.Stdout, "the smallest schedule that fails in the same way:\n%v\n%s\n", small, runSchedule(t, 0, small, flags...).transcript)
}

// stacks returns the stacks of all goroutines.
func stacks() string {
	b := make([]byte, 1<<20)
	return string(b[:runtime.Stack(b, true)])
}
