package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"tocsin/cmd/bench/server"
)

// plan holds the measurements to run and the goals missed so far.
type plan struct {
	setup setup
	// baseline is the program to compare with. Its Path is empty if there is none.
	baseline     server.Program
	selected     []string
	repeats      int
	soakDuration time.Duration
	// checkGoals is set if the baseline is Alertmanager. The goals are relative to Alertmanager, so
	// they do not apply to other baselines.
	checkGoals bool
	// missed lists the rows that missed their goal.
	missed []string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if errors.Is(err, flag.ErrHelp) {
		os.Exit(2)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out, log io.Writer) error {
	p, err := parse(args, log)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s, %s, %d cores\n", time.Now().Format(time.DateOnly), runtime.GOARCH, runtime.NumCPU())
	if p.soakDuration > 0 {
		return soak(ctx, p.setup, p.soakDuration, out)
	}
	for _, program := range []server.Program{p.setup.program, p.baseline} {
		if program.Path == "" {
			continue
		}
		version, err := program.Version(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintln(out, version)
	}
	t := newTable(out, "work", p.baseline.Name, p.setup.program.Name, "ratio", "goal", "reached")
	for _, m := range measurements {
		if err == nil && slices.Contains(p.selected, m.name) {
			err = p.compare(ctx, m, t, log)
		}
	}
	if err = errors.Join(err, t.Flush()); err == nil && slices.Contains(p.selected, "growth") {
		err = measureGrowth(ctx, p.setup, out)
	}
	if err == nil && len(p.missed) > 0 {
		err = fmt.Errorf("goals missed: %s", strings.Join(p.missed, "; "))
	}
	return err
}

// compare measures the two programs alternately, and adds the rows to t.
func (p *plan) compare(ctx context.Context, m measurement, t table, log io.Writer) error {
	programs := []server.Program{p.setup.program, p.baseline}
	if m.tocsinOnly || p.baseline.Path == "" {
		programs = programs[:1]
	}
	values := make([][2][]float64, len(m.rows))
	for turn := range p.repeats * len(programs) {
		s, which := p.setup, turn%len(programs)
		s.program, s.nodes, s.notify = programs[which], m.nodes, s.notify || m.notify
		var got []float64
		if err := s.run(ctx, func(tb *testbed) { got = m.measure(tb) }); err != nil {
			return fmt.Errorf("measure %s of %s: %w", m.name, s.program.Name, err)
		}
		fmt.Fprintf(log, "%s, %s: %.2f\n", m.name, s.program.Name, got)
		for i, v := range got {
			values[i][which] = append(values[i][which], v)
		}
	}
	for i, r := range m.rows {
		if !p.checkGoals {
			r.goal = 0
		}
		cells, missed := r.cells(values[i][0], values[i][1])
		t.addRow(cells...)
		if missed {
			p.missed = append(p.missed, m.name+": "+r.title)
		}
	}
	return nil
}

func parse(args []string, log io.Writer) (plan, error) {
	var names []string
	for _, m := range measurements {
		names = append(names, m.name)
	}
	names = append(names, "growth")
	installed, _ := exec.LookPath("prometheus-alertmanager") // empty if it is not installed
	p := plan{setup: setup{routes: 50, rules: 1}}
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.SetOutput(log)
	bin := fs.String("bin", "bin/tocsin", "the Tocsin binary")
	am := fs.String("alertmanager", installed, "the Alertmanager binary; empty for none")
	base := fs.String("base", "", "another Tocsin binary, to compare with instead of Alertmanager")
	selectedNames := fs.String("rows", strings.Join(names, ","), "what to measure")
	fs.IntVar(&p.repeats, "repeats", 3, "how often to measure each row")
	fs.BoolVar(&p.setup.notify, "notify", false, "also send notifications for the bulk alerts of post, get, million and growth")
	fs.DurationVar(&p.soakDuration, "long", 0, "instead, run at 80% load for this long (at least 30m), and fail if memory, goroutines or files grow")
	if err := fs.Parse(args); err != nil {
		return p, err
	}
	p.setup.program, p.baseline, p.selected = server.Tocsin(*bin), server.Alertmanager(*am), strings.Split(*selectedNames, ",")
	if p.checkGoals = *base == ""; !p.checkGoals {
		p.baseline = server.Tocsin(*base)
		p.baseline.Name = "base"
	}
	for _, name := range p.selected {
		if !slices.Contains(names, name) {
			return p, fmt.Errorf("-rows: %q is not one of %s", name, strings.Join(names, ", "))
		}
	}
	if p.repeats < 1 || fs.NArg() > 0 {
		return p, errors.New("-repeats must be positive, and positional arguments are not accepted")
	}
	return p, nil
}
