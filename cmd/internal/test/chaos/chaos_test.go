//go:build system

package chaos_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/chaos"
	"tocsin/cmd/internal/test/testkit"
)

var (
	runFlag    = flag.String("chaos.run", "", "run the scenarios whose names match; empty: the short set")
	systemFlag = flag.String("chaos.system", chaos.Tocsin, "which systems to run: tocsin, alertmanager, or both, separated by a comma")
	parallel   = flag.Int("chaos.parallel", 8, "how many runs at a time, besides those at the default timings")
	outFlag    = flag.String("chaos.out", "", "file to write the Markdown table to")
	soakFlag   = flag.Duration("chaos.soak", 0, "run random scenarios for this long instead")
	seedFlag   = flag.Uint64("chaos.seed", 0, "seed of the first random scenario (default: the current time)")
	rowsFlag   = flag.String("chaos.rows", "", "file that accumulates results across runs; the table shows all of them")
	logsFlag   = flag.String("chaos.logs", "", "directory for the logs of all runs (default: a temporary one, kept on failure)")
)

// startInterval spreads the starts of the runs, and so their peaks of CPU use.
const startInterval = 500 * time.Millisecond

// TestChaos runs the selected scenarios and checks their notifications.
func TestChaos(t *testing.T) {
	testkit.NeedRoot(t)
	testkit.NeedTool(t, "ip")
	logs := logDir(t)
	next := selectedJobs(t)
	if *soakFlag > 0 {
		next = randomJobs(t)
	}
	var jobs []*job
	slots := make(chan struct{}, *parallel)
	var wg sync.WaitGroup
	// Runs that start together would also inject their faults and notify together.
	starts := time.NewTicker(startInterval)
	defer starts.Stop()
	for ; ; <-starts.C {
		slots <- struct{}{}
		j := next()
		if j == nil {
			break
		}
		i := len(jobs)
		jobs = append(jobs, j)
		if j.scenario.Alone {
			<-slots
			continue
		}
		if j.scenario.Kind == chaos.DefaultTimings {
			<-slots // the run is long and nearly idle, so it does not hold up others
			wg.Go(func() { j.run(t, i, logs) })
			continue
		}
		wg.Go(func() {
			defer func() { <-slots }()
			j.run(t, i, logs)
		})
	}
	wg.Wait()
	var results []chaos.Result
	for i, j := range jobs {
		if j.scenario.Alone {
			j.run(t, i, logs)
		}
		results = append(results, j.result)
	}
	if *rowsFlag != "" {
		recorded, err := chaos.Record(*rowsFlag, results)
		if err != nil {
			t.Fatal(err)
		}
		results = recorded
	}
	publish(t, strings.Join([]string{versions(t), chaos.DefaultsTable(results), chaos.FiringsTable(results), chaos.Summary(results), chaos.Table(results)}, "\n"))
}

// logDir returns -chaos.logs, or a temporary directory that is removed if the test passes.
func logDir(t *testing.T) string {
	if *logsFlag != "" {
		return *logsFlag
	}
	dir, err := os.MkdirTemp("", "tocsin-chaos-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if !t.Failed() {
			_ = os.RemoveAll(dir)
		}
	})
	return dir
}

// selectedJobs returns an iterator over the selected scenarios and systems.
func selectedJobs(t *testing.T) func() *job {
	var list []*job
	for _, sc := range selected(t) {
		for _, sys := range systems(t) {
			list = append(list, &job{scenario: sc, system: sys})
		}
	}
	return func() *job {
		if len(list) == 0 {
			return nil
		}
		j := list[0]
		list = list[1:]
		return j
	}
}

// randomJobs returns an iterator that yields random scenarios for -chaos.soak.
func randomJobs(t *testing.T) func() *job {
	seed, end := *seedFlag, time.Now().Add(*soakFlag)
	if seed == 0 {
		seed = uint64(time.Now().Unix())
	}
	sys := systems(t)[0]
	return func() *job {
		if time.Now().After(end) {
			return nil
		}
		seed++
		return &job{scenario: chaos.Random(seed), system: sys}
	}
}

// job is one run of a scenario on a system.
type job struct {
	scenario chaos.Scenario
	system   chaos.System
	result   chaos.Result
}

func (j *job) run(t *testing.T, i int, logs string) {
	dir, err := os.MkdirTemp("", "tocsin-chaos-data-")
	if err != nil {
		t.Error(err)
		return
	}
	defer os.RemoveAll(dir)
	name := regexp.MustCompile(`[^a-z0-9]+`).ReplaceAllString(strings.ToLower(j.scenario.Name), "-")
	workspace := chaos.Workspace{Prefix: fmt.Sprintf("c%d", i), Dir: dir, Logs: filepath.Join(logs, j.system.Name+"-"+name)}
	j.result = chaos.Run(t.Context(), j.scenario, j.system, workspace)
	t.Log(j.result)
	switch {
	case j.result.Err != nil:
		t.Errorf("%s on %s: %v (logs in %s)", j.scenario.Name, j.system.Name, j.result.Err, workspace.Logs)
	case j.system.Name == chaos.Tocsin && len(j.result.Violations) > 0:
		t.Errorf("%s: %s (logs in %s)", j.scenario.Name, strings.Join(j.result.Violations, "; "), workspace.Logs)
		// Print the anomalies too, because CI does not keep the log files.
		v := j.result.Verdict
		t.Logf("lost %+v\nlate %+v\nduplicates %+v\nfalse resolves %+v\nunresolved %+v", v.Lost, v.Late, v.Duplicates, v.FalseResolves, v.Unresolved)
	}
}

// selected returns the scenarios that -chaos.run selects.
func selected(t *testing.T) []chaos.Scenario {
	pattern, err := regexp.Compile(*runFlag)
	if err != nil {
		t.Fatal(err)
	}
	var out []chaos.Scenario
	for _, sc := range chaos.All() {
		if *runFlag == "" && sc.Short || *runFlag != "" && pattern.MatchString(sc.Name) {
			out = append(out, sc)
		}
	}
	if len(out) == 0 {
		t.Fatalf("no scenario's name matches %q", *runFlag)
	}
	return out
}

// systems returns the systems that -chaos.system selects.
func systems(t *testing.T) []chaos.System {
	var out []chaos.System
	for name := range strings.SplitSeq(*systemFlag, ",") {
		switch name {
		case chaos.Tocsin:
			bin, err := filepath.Abs(os.Getenv(testkit.EnvBinary))
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, chaos.System{Name: name, Argv: []string{bin, "server"}})
		case chaos.Alertmanager:
			path, err := exec.LookPath("prometheus-alertmanager")
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, chaos.System{Name: name, Argv: []string{path}})
		default:
			t.Fatalf("unknown system %q", name)
		}
	}
	return out
}

// versions returns a Markdown list of the versions of the selected systems.
func versions(t *testing.T) (list string) {
	for _, sys := range systems(t) {
		out, err := exec.CommandContext(t.Context(), sys.Argv[0], "--version").CombinedOutput()
		if err != nil {
			t.Errorf("%s --version: %v", sys.Argv[0], err)
		}
		line, _, _ := strings.Cut(string(out), "\n")
		list += "- " + line + "\n"
	}
	return list
}

func publish(t *testing.T, table string) {
	fmt.Print(table)
	if *outFlag == "" {
		return
	}
	if err := os.WriteFile(*outFlag, []byte(table), 0o644); err != nil {
		t.Error(err)
	}
}
