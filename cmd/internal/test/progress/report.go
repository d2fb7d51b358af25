package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// event is a line of go test -json. See go doc cmd/test2json.
type event struct {
	Action, Package, Test, Output string
	// Elapsed is the duration of a test that has ended, in seconds.
	Elapsed float64
}

// hasListedTime reports whether e is about a test or a slow subtest. The time of a test excludes its
// parallel subtests.
func (e event) hasListedTime() bool {
	return e.Test != "" && (!strings.Contains(e.Test, "/") || e.Elapsed >= 10)
}

// packageOutput holds the output of a running package. It omits the tests that have passed.
type packageOutput struct {
	byTest map[string][]string
	// own is the output outside tests. Its last line is the package's result.
	own    []string
	failed []string
}

// report prints the results of packages, and collects the summary.
type report struct {
	out        io.Writer
	showsTimes bool
	isVerbose  bool

	began    time.Time
	running  map[string]*packageOutput
	passed   int
	failures []string
}

func newReport(out io.Writer) *report {
	return &report{out: out, began: time.Now(), running: make(map[string]*packageOutput)}
}

// add processes a line. A line that is no event is printed as it is.
func (r *report) add(line []byte) {
	var e event
	if json.Unmarshal(line, &e) != nil {
		fmt.Fprintf(r.out, "%s", line)
		return
	}
	if e.Package == "" { // the compiler's output
		fmt.Fprint(r.out, e.Output)
		return
	}
	p := r.running[e.Package]
	if p == nil {
		p = &packageOutput{byTest: make(map[string][]string)}
		r.running[e.Package] = p
	}
	ended := e.Action == "pass" || e.Action == "skip" || e.Action == "fail"
	if r.showsTimes && ended && e.hasListedTime() {
		fmt.Fprintf(r.out, "%s %6.1fs  %s %s\n", e.Action, e.Elapsed, path.Base(e.Package), e.Test)
	}
	switch {
	case r.isVerbose && e.Action == "output":
		fmt.Fprint(r.out, e.Output)
	case e.Test == "" && ended:
		r.endPackage(e, p)
	case e.Test == "" && e.Action == "output":
		p.own = append(p.own, e.Output)
	case e.Action == "output" && !strings.HasPrefix(e.Output, "=== "):
		p.byTest[e.Test] = append(p.byTest[e.Test], e.Output)
	case e.Action == "fail":
		p.failed = append(p.failed, e.Test)
	case ended:
		delete(p.byTest, e.Test)
	}
}

// endPackage prints a package's result. After a failure, that includes the output of the tests that
// never ended, because a crash or a timeout is reported there.
func (r *report) endPackage(e event, p *packageOutput) {
	delete(r.running, e.Package)
	switch {
	case e.Action == "fail":
		for _, test := range slices.Sorted(maps.Keys(p.byTest)) {
			fmt.Fprint(r.out, strings.Join(p.byTest[test], ""))
		}
		fmt.Fprint(r.out, strings.Join(p.own, ""))
		r.failures = append(r.failures, strings.Join(append([]string{e.Package}, p.failed...), "\n\t"))
	case e.Action == "pass":
		if len(p.own) > 0 {
			fmt.Fprint(r.out, p.own[len(p.own)-1])
		}
		r.passed++
	}
}

func (r *report) printStatus() {
	status := "compiling"
	if len(r.running) > 0 {
		status = "running " + strings.Join(slices.Sorted(maps.Keys(r.running)), ", ")
	}
	fmt.Fprintf(r.out, "... %v: %s\n", r.elapsed(), status)
}

func (r *report) printSummary() {
	fmt.Fprintf(r.out, "\nPackages: %d passed and %d failed in %v\n", r.passed, len(r.failures), r.elapsed())
	for _, failure := range r.failures {
		fmt.Fprintln(r.out, "FAIL", failure)
	}
}

func (r *report) elapsed() time.Duration { return time.Since(r.began).Round(time.Second) }
