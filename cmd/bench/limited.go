package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"tocsin/cmd/bench/load"
	"tocsin/cmd/bench/server"
)

const (
	// limitedName selects the burst under a CPU limit in -rows.
	limitedName = "limited"
	// limitMillicores is the CPU limit that kube-prometheus sets.
	limitMillicores = 100
)

// limitedOutcome is what a burst has caused on nodes with a CPU limit.
type limitedOutcome struct {
	// seconds runs from when the groups were due until each had a message.
	seconds               float64
	duplicates, elections float64
}

// compareLimited runs the burst, if it is selected and cgroups are available. The programs run side
// by side, because all their nodes together get less than one core.
func (p plan) compareLimited(ctx context.Context, log io.Writer) ([]result, error) {
	if !slices.Contains(p.selected, limitedName) {
		return nil, nil
	}
	var baseline limitedOutcome
	var baselineErr error
	var wg sync.WaitGroup
	if p.baseline.Path != "" {
		wg.Go(func() { baseline, baselineErr = measureLimited(ctx, setup{program: p.baseline, isBaseline: true}) })
	}
	tocsin, err := measureLimited(ctx, setup{program: p.tocsin})
	wg.Wait()
	if errors.Is(err, server.ErrNoCgroup) {
		fmt.Fprintln(log, "Skipped:", err)
		return nil, nil
	}
	if err != nil {
		return nil, errors.Join(err, baselineErr)
	}
	fmt.Fprintf(log, "%s: %+v, baseline %+v\n", limitedName, tocsin, baseline)
	detail := func(what string, ours, theirs float64) result {
		r := result{row: row{title: "1,000 groups at 100m: " + what, noLimit: true}, tocsin: sample{ours}}
		if baseline != (limitedOutcome{}) {
			r.baseline = sample{theirs}
		}
		return r
	}
	return []result{
		detail("s until all are notified", tocsin.seconds, baseline.seconds),
		detail("duplicates", tocsin.duplicates, baseline.duplicates),
		detail("elections", tocsin.elections, baseline.elections),
	}, baselineErr
}

// measureLimited runs the burst in a new cluster.
func measureLimited(ctx context.Context, s setup) (limitedOutcome, error) {
	s.program.Millicores = limitMillicores
	slack := load.NewRemoteSlack()
	defer slack.Close()
	files := server.Files{server.ConfigFile: load.BurstConfig(slack), load.TemplateFile: load.Template}
	var outcome limitedOutcome
	if err := s.runWith(ctx, files, func(tb *testbed) { outcome = tb.slackBurst(slack) }); err != nil {
		return limitedOutcome{}, fmt.Errorf("measure the burst of %s at %dm: %w", s.program.Name, limitMillicores, err)
	}
	return outcome, nil
}

func (tb *testbed) slackBurst(slack *load.Slack) limitedOutcome {
	tb.pause(settleDelay)
	oldTerm := tb.leaderTerm()
	began := time.Now()
	tb.post(load.BurstAlerts(began), companyLifetime)
	tb.await(100*time.Millisecond, func() error {
		if got := slack.Received().Firing; got < load.BurstGroups {
			return fmt.Errorf("%d of %d groups were notified", got, load.BurstGroups)
		}
		return nil
	})
	took := time.Since(began) - load.BurstWait

	tb.pause(staggerDelay - settleDelay)
	messages := slack.Received().Messages
	tb.await(settleDelay, func() error {
		earlier := messages
		messages = slack.Received().Messages
		if messages > earlier {
			return errors.New("duplicates are still arriving")
		}
		return nil
	})
	return limitedOutcome{
		seconds:    took.Seconds(),
		duplicates: float64(messages - load.BurstGroups),
		elections:  tb.leaderTerm() - oldTerm,
	}
}
