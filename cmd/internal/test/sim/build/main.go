package main

import (
	"flag"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path"
	"runtime"
	"slices"
	"strings"
)

// patchedGo is the release of Go whose runtime the patches are written for.
const patchedGo = "go1.26"

func main() {
	out := flag.String("o", "bin/sim.test", "the binary to write")
	name := flag.String("mutant", "", "the mutant to build; none if empty")
	list := flag.Bool("list", false, "list each mutant with the faults or the scenario and the node count that expose it, and the invariant that must catch it, if any")
	race := flag.Bool("race", false, "build with the race detector")
	trace := flag.Bool("steps", false, "enable -sim.steps, which records scheduling decisions")
	listMenus := flag.Bool("menus", false, "print a value for -sim.menu that covers every kind of fault in few seeds")
	pkg := flag.String("pkg", "cmd/internal/test/sim", "the directory of the package whose tests to build")
	flag.Parse()
	if *listMenus {
		fmt.Println(strings.Join(menus(), "/"))
		return
	}
	if *list {
		for _, m := range mutants {
			fmt.Println(m.name, m.faults, m.nodes, mustViolate[m.name])
		}
		return
	}
	if version.Lang(runtime.Version()) != patchedGo {
		fmt.Fprintf(os.Stderr, "the simulation patches the runtime of %s, but this is %s; see \"Upgrading Go\" in .github/CONTRIBUTING.md\n",
			patchedGo, runtime.Version())
		os.Exit(1)
	}
	o := options{out: *out, pkg: *pkg, patches: slices.Concat(exact, hooks), tags: "exact", race: *race}
	if *trace {
		o.patches, o.tags = append(o.patches, steps...), "exact,steps"
	}
	if *name != "" {
		m, ok := findMutant(*name)
		if !ok {
			fmt.Fprintf(os.Stderr, "there is no mutant %q; -list prints their names\n", *name)
			os.Exit(1)
		}
		if m.faults == pagesTest {
			o = options{out: *out, pkg: "dispatcher", race: *race}
		}
		if dir, _, ok := strings.Cut(m.faults, ":"); ok {
			o = options{out: *out, pkg: dir, race: *race}
		}
		o.patches = append(o.patches, m.patches...)
	}
	if err := build(o); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// options describes the binary to build.
type options struct {
	out     string
	pkg     string // relative to the module root
	patches []patch
	tags    string // the build tags that rely on the patches
	race    bool
}

// build writes the test binary. It returns an error if a patch does not apply or compile.
func build(o options) error {
	dir, err := os.MkdirTemp("", "simbuild")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	overlay, err := writeOverlay(dir, o.patches)
	if err != nil {
		return err
	}
	module, err := exec.Command("go", "list", "-m").Output()
	if err != nil {
		return fmt.Errorf("go list -m: %w", err)
	}
	// The first two flags match the Makefile's, so that both share the build cache.
	cmd := exec.Command("go", "test", "-trimpath", "-gcflags=all=-dwarf=false", "-overlay", overlay,
		"-ldflags=-w", "-vet=off", "-c", "-tags", o.tags, "-o", o.out, path.Join(strings.TrimSpace(string(module)), o.pkg))
	if o.race {
		cmd.Args = append(cmd.Args, "-race")
	} else {
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("compile the simulation: %w\n%s", err, out)
	}
	return nil
}
