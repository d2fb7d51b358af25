package sim_test

import (
	"time"

	"pgregory.net/rapid"
)

// drawNight draws the steps of a run that is without a quorum for most of its time. The ordinary schedules rarely
// get there, because it takes several faults in order, with firings and long pauses between them.
func drawNight(t *rapid.T) (steps []step) {
	first := draw(t, 3)
	second := (first + 1 + draw(t, 2)) % 3
	third := 3 - first - second
	oneOf := func(ops ...op) op { return ops[draw(t, len(ops))] }
	stages := []step{
		{Op: oneOf(opGossipOnly, opGossipOnly, opDiskFail), A: first},
		{Op: oneOf(opCrash, opStop), A: second},
		{Op: oneOf(opCrash, opCrash, opCut), A: []int{first, third}[draw(t, 2)]},
		{Op: oneOf(opStart, opStart, opHeal), A: second},
	}
	for _, stage := range stages {
		stage.After = drawNightDelay(t)
		steps = append(steps, stage)
		for range 1 + draw(t, 2) {
			steps = append(steps, drawAlertSteps(t)...)
		}
	}
	return append(steps, step{After: drawNightDelay(t), Op: opHeal})
}

// drawAlertSteps draws one change of each alert. Most fire once, and time out.
func drawAlertSteps(t *rapid.T) (steps []step) {
	for alert := range alertNames {
		steps = append(steps, step{Op: []op{opPostOnce, opPostOnce, opPostOnce, opFire, opResolve, opResolve}[draw(t, 6)], Alert: alert, N: 3})
	}
	steps[0].After = drawNightDelay(t)
	return steps
}

// drawNightDelay draws a time that ends before a message, after it, or after the pause that checkPage needs.
func drawNightDelay(t *rapid.T) time.Duration {
	return []time.Duration{3, 9, 16, 50, 50}[draw(t, 5)] * time.Second
}
