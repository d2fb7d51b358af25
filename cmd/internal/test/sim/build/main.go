// Command build compiles the simulation's test binary in a form in which a seed
// gives the same run every time: see exact.go. That binary can also stall
// goroutines and break disks: see hooks.go. With -mutant it breaks a rule of the
// product first: see mutants.go.
//
// No file of the tree or of Go is changed: the compiler is given changed copies in
// their place (go build -overlay). On a version of Go that the changes do not fit,
// build prints a warning and writes a plain test binary.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

func main() {
	out := flag.String("o", "bin/sim.test", "the binary to write")
	name := flag.String("mutant", "", "the mutant to build; none if empty")
	list := flag.Bool("list", false, "print the names of all mutants, the faults and the number of nodes that bring them to light, and the invariant that must fail, if one is set")
	race := flag.Bool("race", false, "build with the race detector")
	trace := flag.Bool("steps", false, "have -sim.steps write what the scheduler ran")
	flag.Parse()
	if *list {
		for _, m := range mutants {
			fmt.Println(m.name, m.menu, m.nodes, mustViolate[m.name])
		}
		return
	}
	o := options{out: *out, runtime: slices.Concat(exact, hooks), tags: "exact", race: *race}
	if *trace {
		o.runtime, o.tags = append(o.runtime, steps...), "exact,steps"
	}
	if *name != "" {
		m, ok := mutantOf(*name)
		if !ok {
			fmt.Fprintf(os.Stderr, "there is no mutant %q; -list prints their names\n", *name)
			os.Exit(1)
		}
		o.product = m.changes
	}
	if err := build(o, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// options say which binary to build.
type options struct {
	out string
	// runtime are the changes to Go's own source, and tags the build tags that rely on them.
	runtime []change
	tags    string
	// product are the changes to the tree.
	product []change
	race    bool
}

// build writes the test binary. If the changes to Go's source do not fit this version of Go, it
// prints a warning to stderr and builds the binary without them.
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
		o.runtime, o.tags = nil, ""
	}
	overlay, err := writeOverlay(dir, slices.Concat(o.runtime, o.product))
	if err != nil {
		return err
	}
	return o.runGo(overlay, "test", "-ldflags=-w", "-vet=off", "-c", "-tags", o.tags, "-o", o.out, "tocsin/cmd/internal/test/sim")
}

// checkRuntime returns an error unless the changes to Go's source apply and compile.
func (o options) checkRuntime(dir string) error {
	overlay, err := writeOverlay(dir, o.runtime)
	if err != nil {
		return err
	}
	return o.runGo(overlay, "build", "context") // it imports all other packages that are changed
}

// runGo runs a command of the go tool with the overlay. Its error includes the tool's output.
func (o options) runGo(overlay, command string, args ...string) error {
	// The first two flags are the Makefile's: with or without make, it is the same in the build cache.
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

// change puts text in the place of other text, which must be in the file once.
type change struct {
	// file is a path below the tree, or below Go's own source with "go/" before.
	file     string
	old, new string
}

// writeOverlay makes the changes in copies of the files, and returns the file
// that names the copies to the compiler.
func writeOverlay(dir string, changes []change) (string, error) {
	roots, err := goEnv("GOROOT", "GOMOD")
	if err != nil {
		return "", err
	}
	texts := make(map[string]string)
	for _, c := range changes {
		path := filepath.Join(filepath.Dir(roots[1]), c.file)
		if rest, ok := strings.CutPrefix(c.file, "go/"); ok {
			path = filepath.Join(roots[0], "src", rest)
		}
		if _, ok := texts[path]; !ok {
			b, err := os.ReadFile(path)
			if err != nil {
				return "", err
			}
			texts[path] = string(b)
		}
		if n := strings.Count(texts[path], c.old); n != 1 {
			return "", fmt.Errorf("%s has %d times %q: the change no longer fits", path, n, c.old)
		}
		texts[path] = strings.Replace(texts[path], c.old, c.new, 1)
	}
	replace := make(map[string]string)
	for path, text := range texts {
		to := filepath.Join(dir, fmt.Sprintf("%d.go", len(replace)))
		if err := os.WriteFile(to, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[path] = to
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, b, 0o600)
}

func goEnv(names ...string) ([]string, error) {
	b, err := exec.Command("go", append([]string{"env"}, names...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	return strings.Split(strings.TrimSpace(string(b)), "\n"), nil
}
