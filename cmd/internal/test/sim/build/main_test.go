package main

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// If the patches do not apply, the seeds still run, even concurrently as `make test` runs them, and
// both the builder and the binary print a warning.
func TestSeedsRunWithoutPatches(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the simulation")
	}
	binary := filepath.Join(t.TempDir(), "sim.test")
	var warning bytes.Buffer
	inapplicable := []patch{{"go/runtime/proc.go", "text that no version of Go has", ""}}
	if err := build(options{out: binary, runtimePatches: inapplicable, tags: "exact"}, &warning); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(warning.String(), "without exact replay") {
		t.Errorf("the builder printed %q, want a warning", &warning)
	}
	out, err := exec.Command(binary, "-test.run=TestRepeats|TestSimulation", "-sim.runs=4", "-sim.procs=2", "-sim.menu=/stall,disk-hang").CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("without exact replay")) || !bytes.Contains(out, []byte("4 runs")) {
		t.Errorf("the simulation returned %v, want 4 runs and a warning; output:\n%s", err, out)
	}
}

func TestCheckRuntimeRejectsPatchThatDoesNotCompile(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the compiler")
	}
	o := options{runtimePatches: []patch{{"go/context/context.go", "\npackage context\n", "\npackage context\nnot Go\n"}}}
	if err := o.checkRuntime(t.TempDir()); err == nil || !strings.Contains(err.Error(), "go build") {
		t.Errorf("checkRuntime() = %v, want the compiler's error", err)
	}
}
