package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
)

func main() {
	out := flag.String("o", "bin/sim.test", "the binary to write")
	name := flag.String("mutant", "", "the mutant to build; none if empty")
	list := flag.Bool("list", false, "list each mutant with the faults and node count that expose it, and the invariant that must catch it, if any")
	race := flag.Bool("race", false, "build with the race detector")
	trace := flag.Bool("steps", false, "enable -sim.steps, which records scheduling decisions")
	flag.Parse()
	if *list {
		for _, m := range mutants {
			fmt.Println(m.name, m.faults, m.nodes, mustViolate[m.name])
		}
		return
	}
	o := options{out: *out, runtimePatches: slices.Concat(exact, hooks), tags: "exact", race: *race}
	if *trace {
		o.runtimePatches, o.tags = append(o.runtimePatches, steps...), "exact,steps"
	}
	if *name != "" {
		m, ok := findMutant(*name)
		if !ok {
			fmt.Fprintf(os.Stderr, "there is no mutant %q; -list prints their names\n", *name)
			os.Exit(1)
		}
		o.productPatches = m.patches
	}
	if err := build(o, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// options describes the binary to build.
type options struct {
	out string
	// runtimePatches change Go's source, and tags are the build tags that rely on these patches.
	runtimePatches []patch
	tags           string
	// productPatches change Tocsin's source.
	productPatches []patch
	race           bool
}

// build writes the test binary. If the patches to Go's source do not apply, it prints a warning to
// stderr and builds the binary without them.
func build(o options, stderr io.Writer) error {
	dir, err := os.MkdirTemp("", "simbuild")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := o.checkRuntime(dir); err != nil {
		fmt.Fprintf(stderr, "warning: the simulation's patches do not fit %s: %v\n"+
			"Seeds will run without exact replay, stalls, disk faults and mutants. To get these back, update exact.go and hooks.go in cmd/internal/test/sim/build.\n",
			runtime.Version(), err)
		o.runtimePatches, o.tags = nil, ""
	}
	overlay, err := writeOverlay(dir, slices.Concat(o.runtimePatches, o.productPatches))
	if err != nil {
		return err
	}
	return o.runGo(overlay, "test", "-ldflags=-w", "-vet=off", "-c", "-tags", o.tags, "-o", o.out, "tocsin/cmd/internal/test/sim")
}

// checkRuntime returns an error unless the patches to Go's source apply and compile.
func (o options) checkRuntime(dir string) error {
	overlay, err := writeOverlay(dir, o.runtimePatches)
	if err != nil {
		return err
	}
	return o.runGo(overlay, "build", "context") // context imports all other patched packages
}

// runGo runs a command of the go tool with the overlay. Its error includes the tool's output.
func (o options) runGo(overlay, command string, args ...string) error {
	// The first two flags match the Makefile's, so that both share the build cache.
	flags := []string{command, "-trimpath", "-gcflags=all=-dwarf=false", "-overlay", overlay}
	env := os.Environ()
	if o.race {
		flags = append(flags, "-race")
	} else {
		env = append(env, "CGO_ENABLED=0")
	}
	cmd := exec.Command("go", append(flags, args...)...)
	cmd.Env = env
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go %s: %w\n%s", command, err, out)
	}
	return nil
}
