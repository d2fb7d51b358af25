package chaos

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

// Result is the outcome of one run.
type Result struct {
	System, Scenario string
	Verdict          Verdict
	Posts            PostSummary
	// Violations lists the unmet expectations. It is empty if the run passed.
	Violations []string
	// Err is set if the run could not be completed.
	Err error `json:"-"`
	// Logs is the run's log directory.
	Logs string
}

// Workspace holds the names and directories that a run may use.
type Workspace struct {
	// Prefix makes the names of its namespaces unique.
	Prefix string
	// Dir is for data, and the caller removes it. Logs is kept.
	Dir, Logs string
}

// Run runs a scenario on a system.
func Run(ctx context.Context, sc Scenario, sys System, at Workspace) Result {
	row := Result{System: sys.Name, Scenario: sc.Name, Logs: at.Logs}
	if row.Err = os.MkdirAll(at.Logs, 0o700); row.Err != nil {
		return row
	}
	w, err := newTestbed(ctx, sys, at.Prefix, at.Dir, at.Logs)
	defer w.close()
	if err == nil {
		err = w.play(ctx, sc)
	}
	if err != nil {
		row.Err = err
		w.Logf("error: %v", err)
	}
	if w.Sink == nil || w.zero.IsZero() {
		w.report(row)
		return row
	}
	var posts []Post
	for _, s := range w.Sources {
		posts = append(posts, s.posts()...)
	}
	row.Verdict = Evaluate(w.Workload, w.accepted())
	row.Posts = summarize(filterPosts(posts, false), Span{0, forever})
	if sc.Want.Posts != nil {
		row.Posts = summarize(filterPosts(posts, false), sc.Want.Posts.Span)
		w.Logf("requests to the control: p99 %v", postAllowance(posts, sc.Want.Posts.Span)/2)
	}
	if err := w.countSplits(); err != nil {
		w.Logf("failed to count split votes: %v", err)
	}
	row.Violations = sc.Want.violations(row.Verdict, posts, &w.noise)
	if sc.Check != nil {
		row.Violations = append(row.Violations, sc.Check(w)...)
	}
	w.report(row)
	return row
}

// play starts the cluster and the sources, and executes the scenario's steps.
func (w *Testbed) play(ctx context.Context, sc Scenario) error {
	w.Workload = sc.Plan.Workload()
	if sc.Workload != nil {
		w.Workload = sc.Workload(sc.Plan)
	}
	if sc.Interval != 0 {
		w.timing.Interval = sc.Interval
	}
	ctx, cancel := context.WithTimeout(ctx, seconds(w.Workload.Length)+3*time.Minute)
	defer cancel()
	if err := w.setUp(ctx, sc); err != nil {
		return err
	}
	w.zero = time.Now()
	w.Logf("workload starts")
	stop := w.startSources(ctx, sc.Want.Posts != nil)
	defer stop()
	for _, step := range sc.Steps {
		if err := w.sleepUntil(ctx, step.At); err != nil {
			return err
		}
		w.Logf("%s", step.What)
		if err := step.Do(ctx, w); err != nil {
			return fmt.Errorf("%s: %w", step.What, err)
		}
		w.Logf("done: %s (about %s)", step.What, w.victimName())
	}
	return w.sleepUntil(ctx, w.Workload.Length)
}

// setUp starts the cluster and the auxiliary servers.
func (w *Testbed) setUp(ctx context.Context, sc Scenario) error {
	if sc.Prepare != nil {
		if err := sc.Prepare(ctx, w); err != nil {
			return err
		}
	}
	if err := w.launch(ctx); err != nil {
		return err
	}
	if sc.Settle != nil {
		if err := sc.Settle(ctx, w); err != nil {
			return err
		}
	}
	c, err := newControl(w.hosts[sinkHost])
	if err != nil {
		return err
	}
	w.control = c
	return w.startBalancer(sc.Balanced)
}

func (w *Testbed) victimName() string {
	if w.Victim == nil {
		return "none"
	}
	return w.Victim.Name
}

// startBalancer starts the load balancer if wanted is set.
func (w *Testbed) startBalancer(wanted bool) (err error) {
	if wanted {
		w.balancer, err = newBalancer(w.hosts[balancerHost], w.Nodes)
	}
	return err
}

// startSources starts the sources and the probes, and returns a function that stops them. If
// measured is set, the sources also post to the control.
func (w *Testbed) startSources(ctx context.Context, measured bool) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	for i := range sources {
		var targets [][2]string
		if w.balancer != nil {
			targets = [][2]string{{"lb", fmt.Sprintf("http://%s:%d", addr(balancerHost), webPort)}}
		} else {
			for _, n := range w.Nodes {
				targets = append(targets, [2]string{n.Name, n.URL()})
			}
		}
		if measured {
			targets = append(targets, w.control.target())
		}
		alerts := slices.DeleteFunc(slices.Clone(w.Workload.Alerts), func(a AlertTimeline) bool { return a.Source != i })
		s := newSource(w.hosts[sourceHost+byte(i)], alerts, w.zero, targets)
		w.Sources = append(w.Sources, s)
		all.Go(func() { s.run(ctx) })
	}
	all.Go(func() {
		if err := w.runProbes(ctx); err != nil {
			w.Logf("load probe failed: %v", err)
		}
	})
	return func() { cancel(); all.Wait() }
}

// sleepUntil waits until a time of the run.
func (w *Testbed) sleepUntil(ctx context.Context, at float64) error {
	select {
	case <-time.After(seconds(at - w.Now())):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
