//go:build linux

package chaos

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher/loop"
)

// Result is the outcome of one run.
type Result struct {
	System, Scenario, Kind string
	Verdict                Verdict
	Posts                  PostSummary
	// Violations lists the unmet expectations. It is empty if the run passed.
	Violations []string
	// Err is set if the run could not be completed.
	Err error `json:"-"`
	// Logs is the run's log directory.
	Logs string
}

// Workspace holds the names and directories that a run may use.
type Workspace struct {
	// Prefix makes the names of the run's network namespaces unique.
	Prefix string
	// Dir is the directory for data, which the caller removes. Logs is the directory for logs,
	// which is kept.
	Dir, Logs string
}

// Run runs a scenario on a system.
func Run(ctx context.Context, sc Scenario, sys System, ws Workspace) Result {
	result := Result{System: sys.Name, Scenario: sc.Name, Kind: sc.Kind, Logs: ws.Logs}
	result.Err = os.MkdirAll(ws.Logs, 0o700)
	if result.Err != nil {
		return result
	}
	tb, err := newTestbed(ctx, sys, ws.Prefix, ws.Dir, ws.Logs)
	defer tb.close()
	if err == nil {
		err = tb.play(ctx, sc)
	}
	if err != nil {
		result.Err = err
		tb.Logf("error: %v", err)
	}
	if tb.Sink == nil || tb.startTime.IsZero() {
		tb.report(result)
		return result
	}
	var posts []Post
	for _, s := range tb.Sources {
		posts = append(posts, s.posts()...)
	}
	result.Verdict = Evaluate(tb.Workload, tb.accepted())
	result.Posts = summarize(filterPosts(posts, false), Span{0, forever})
	if sc.Want.Posts != nil {
		result.Posts = summarize(filterPosts(posts, false), sc.Want.Posts.Span)
		tb.Logf("requests to the control: p99 %v", postAllowance(posts, sc.Want.Posts.Span)/2)
	}
	if err := tb.findSplitVotes(); err != nil {
		tb.Logf("failed to count split votes: %v", err)
	}
	result.Violations = sc.Want.violations(result.Verdict, posts, &tb.noise)
	if sc.Check != nil {
		result.Violations = append(result.Violations, sc.Check(tb)...)
	}
	tb.report(result)
	return result
}

// play starts the cluster and the sources, and executes the scenario's steps.
func (tb *Testbed) play(ctx context.Context, sc Scenario) error {
	tb.Workload = sc.Plan.Workload()
	if sc.Workload != nil {
		tb.Workload = sc.Workload(sc.Plan)
	}
	ctx, cancel := context.WithTimeout(ctx, seconds(tb.Workload.Length)+3*time.Minute)
	defer cancel()
	if err := tb.setUp(ctx, sc); err != nil {
		return err
	}
	tb.startTime = time.Now()
	tb.Logf("workload starts")
	stop := tb.startSources(ctx, sc.Want.Posts != nil)
	defer stop()
	for _, step := range sc.Steps {
		if err := tb.sleepUntil(ctx, step.At); err != nil {
			return err
		}
		tb.Logf("%s", step.Description)
		if err := step.Do(ctx, tb); err != nil {
			return fmt.Errorf("%s: %w", step.Description, err)
		}
		tb.Logf("done: %s (victim: %s)", step.Description, tb.victimName())
	}
	return tb.sleepUntil(ctx, tb.Workload.Length)
}

// setUp starts the cluster and the auxiliary servers.
func (tb *Testbed) setUp(ctx context.Context, sc Scenario) error {
	if sc.Prepare != nil {
		if err := sc.Prepare(ctx, tb); err != nil {
			return err
		}
	}
	if err := tb.launch(ctx); err != nil {
		return err
	}
	if sc.Arrange != nil {
		if err := sc.Arrange(ctx, tb); err != nil {
			return err
		}
	}
	c, err := newControl(tb.hosts[sinkHost])
	if err != nil {
		return err
	}
	tb.control = c
	return tb.startBalancer(sc.Balanced)
}

func (tb *Testbed) victimName() string {
	if tb.Victim == nil {
		return "none"
	}
	return tb.Victim.Host.Name
}

// startBalancer starts the load balancer if the scenario uses one.
func (tb *Testbed) startBalancer(wanted bool) (err error) {
	if wanted {
		tb.balancer, err = newBalancer(tb.hosts[balancerHost], tb.Nodes)
	}
	return err
}

// startSources starts the sources and the probes, and returns a function that stops them. If
// withControl is set, the sources also post to the control server.
func (tb *Testbed) startSources(ctx context.Context, withControl bool) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for i := range sourceCount {
		var targets [][2]string
		if tb.balancer != nil {
			targets = [][2]string{{"lb", fmt.Sprintf("http://%s:%d", addr(balancerHost), webPort)}}
		} else {
			for _, n := range tb.Nodes {
				targets = append(targets, [2]string{n.Host.Name, n.URL()})
			}
		}
		if withControl {
			targets = append(targets, tb.control.target())
		}
		alerts := slices.DeleteFunc(slices.Clone(tb.Workload.Alerts), func(a AlertTimeline) bool { return a.Source != i })
		s := newSource(tb.hosts[sourceHost+byte(i)], alerts, tb.Workload.Timing.Repost, tb.startTime, targets)
		tb.Sources = append(tb.Sources, s)
		wg.Go(func() { s.run(ctx) })
	}
	wg.Go(func() {
		if err := tb.runProbes(ctx); err != nil {
			tb.Logf("load probe failed: %v", err)
		}
	})
	return func() { cancel(); wg.Wait() }
}

// sleepUntil waits until the given number of seconds after the start of the run.
func (tb *Testbed) sleepUntil(ctx context.Context, at float64) error {
	if !loop.Sleep(ctx, seconds(at-tb.Now())) {
		return context.Cause(ctx)
	}
	return nil
}
