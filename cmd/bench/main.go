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

	"tocsin/cmd/bench/load"
	"tocsin/cmd/bench/server"
)

// plan says what to measure.
type plan struct {
	tocsin server.Program
	// baseline is the program to compare with. Its Path is empty if there is none.
	baseline     server.Program
	selected     []string
	teams        int
	routes       int
	deliveries   int
	repeats      int
	soakDuration time.Duration
}

// These names select the companies in -rows.
const (
	ordinaryName = "ordinary"
	largeName    = "company"
)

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
	fmt.Fprintf(out, "Measured on %s, on %d %s cores.\n", time.Now().Format(time.DateOnly), runtime.NumCPU(), runtime.GOARCH)
	if p.soakDuration > 0 {
		return soak(ctx, p.tocsin, p.soakDuration, out)
	}
	rec, err := readRecord(os.DirFS("."))
	if err != nil {
		return fmt.Errorf("%w\nHint: run bench from the root of the repository", err)
	}
	baseline := "No baseline"
	if p.baseline.Path != "" {
		if baseline, err = p.baseline.Title(ctx); err != nil {
			return err
		}
	}
	companies, companiesErr := p.compareCompanies(ctx, log)
	var results []result
	for _, c := range companies {
		results = append(results, c.rows()...)
	}
	limited, limitedErr := p.compareLimited(ctx, log)
	others, othersErr := p.compare(ctx, false, log)
	commands, commandsErr := p.compare(ctx, true, log)
	growth, growthErr := p.compareSizes(ctx, log)
	views, viewsErr := p.compareViews(ctx, log)
	results = slices.Concat(results, limited, others)
	printErr := errors.Join(
		printResults(out, headings{"Three nodes, per node", "Tocsin", baseline}, results),
		printCapacity(out, companies),
		printResults(out, headings{"Command", "Tocsin, three nodes", baseline + ", one node"}, commands),
		printResults(out, headings{"Tocsin, three nodes", "All routes", "A tenth of them"}, growth),
		printResults(out, headings{"Tocsin, one node", "All deliveries", "The first 10,000"}, views),
	)
	checkErr := rec.check(baseline, slices.Concat(results, commands, growth, views), log)
	return errors.Join(companiesErr, limitedErr, othersErr, commandsErr, growthErr, viewsErr, printErr, checkErr)
}

// compareCompanies runs the company's workload at the selected sizes. It continues after an error,
// so that only the failed size has to be repeated.
func (p plan) compareCompanies(ctx context.Context, log io.Writer) ([]companyResult, error) {
	var all []companyResult
	var errs []error
	sizes := []struct {
		name    string
		company load.Company
		repeats int
	}{
		{ordinaryName, load.Ordinary(), 1}, // it mostly waits, and its runs differ little
		{largeName, load.Company{Teams: p.teams}, p.repeats},
	}
	for _, size := range sizes {
		if !slices.Contains(p.selected, size.name) {
			continue
		}
		c, err := p.alternateCompany(ctx, size.company, size.repeats, log)
		errs = append(errs, err)
		if len(c.tocsin) > 0 {
			all = append(all, c)
		}
	}
	return all, errors.Join(errs...)
}

// alternateCompany runs a company's workload on the two programs in turns. It stops at an error, and
// then also returns the completed runs.
func (p plan) alternateCompany(ctx context.Context, company load.Company, repeats int, log io.Writer) (companyResult, error) {
	c := companyResult{Company: company}
	for _, s := range p.turns(repeats) {
		cost, err := measureCompany(ctx, s, company, log)
		if err != nil {
			return c, err
		}
		if s.isBaseline {
			c.baseline = append(c.baseline, cost)
		} else {
			c.tocsin = append(c.tocsin, cost)
		}
	}
	return c, nil
}

// turns returns the order of the runs. The programs alternate, so that a change in the machine's
// speed affects both.
func (p plan) turns(repeats int) []setup {
	round := []setup{{program: p.tocsin}}
	if p.baseline.Path != "" {
		round = append(round, setup{program: p.baseline, isBaseline: true})
	}
	return slices.Repeat(round, repeats)
}

// compare runs the selected measurements of commands, or those of servers. It continues after an error.
func (p plan) compare(ctx context.Context, commands bool, log io.Writer) ([]result, error) {
	var all []result
	var errs []error
	for _, m := range p.measurements() {
		if m.againstAmtool != commands || !slices.Contains(p.selected, m.name) {
			continue
		}
		results, err := p.alternate(ctx, m, log)
		errs = append(errs, err)
		all = append(all, results...)
	}
	return all, errors.Join(errs...)
}

// alternate measures the two programs in turns, each time in a new cluster.
func (p plan) alternate(ctx context.Context, m measurement, log io.Writer) ([]result, error) {
	repeats := p.repeats
	if m.once {
		repeats = 1
	}
	results := make([]result, len(m.rows))
	for i, r := range m.rows {
		results[i].row = r
	}
	for _, s := range p.turns(repeats) {
		if m.againstAmtool && s.isBaseline {
			s.singleNodeFlags = []string{}
		}
		began := time.Now()
		var got []float64
		if err := s.run(ctx, func(tb *testbed) { got = m.measure(tb) }); err != nil {
			return nil, fmt.Errorf("measure %s of %s: %w", m.name, s.program.Name, err)
		}
		fmt.Fprintf(log, "%s, %s, in %.0f s: %.2f\n", m.name, s.program.Name, time.Since(began).Seconds(), got)
		for i, v := range got {
			if s.isBaseline {
				results[i].baseline = append(results[i].baseline, v)
			} else {
				results[i].tocsin = append(results[i].tocsin, v)
			}
		}
	}
	return results, nil
}

func parse(args []string, log io.Writer) (plan, error) {
	var p plan
	names := []string{ordinaryName, largeName, limitedName, planName, viewsName}
	for _, m := range p.measurements() {
		names = append(names, m.name)
	}
	installed, _ := exec.LookPath("prometheus-alertmanager") // empty if it is not installed
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.SetOutput(log)
	bin := fs.String("bin", "bin/tocsin", "the Tocsin binary")
	am := fs.String("alertmanager", installed, "the Alertmanager binary, with amtool in the same directory; empty for none")
	selectedNames := fs.String("rows", strings.Join(names, ","), "what to measure")
	fs.IntVar(&p.repeats, "repeats", 3, "how often to measure all but ordinary, limited, idle and views")
	fs.IntVar(&p.teams, "teams", 500, "the size of the large company and of commands; each team has 40 alerts and 6 silences")
	fs.IntVar(&p.deliveries, "deliveries", 100_000, "the size of the history for views, in steps of 10000")
	fs.IntVar(&p.routes, "routes", 10000, "the number of routes for check and plan")
	fs.DurationVar(&p.soakDuration, "long", 0,
		"instead, run one node at 80% load for this long (at least 30m), and fail if memory, goroutines or files grow")
	if err := fs.Parse(args); err != nil {
		return p, err
	}
	p.tocsin = server.Tocsin(*bin)
	p.baseline = server.Alertmanager(*am)
	p.selected = strings.Split(*selectedNames, ",")
	for _, name := range p.selected {
		if !slices.Contains(names, name) {
			return p, fmt.Errorf("-rows: %q is not one of %s", name, strings.Join(names, ", "))
		}
	}
	if p.repeats < 1 || p.teams < 1 || p.routes < growthFactor || p.deliveries < roundDeliveries || fs.NArg() > 0 {
		return p, errors.New("-repeats and -teams must be positive, -routes at least 10, " +
			"-deliveries at least 10000, and positional arguments are not accepted")
	}
	return p, nil
}
