package chaos

import (
	"context"
	"fmt"
	"time"

	"tocsin/cmd/internal/test/fault"
)

// clockScenarios step wall clocks.
func clockScenarios() []Scenario {
	var out []Scenario
	for _, lead := range []bool{false, true} {
		for _, by := range []time.Duration{time.Hour, -time.Hour} {
			role := "follower"
			if lead {
				role = "leader"
			}
			out = append(out, Scenario{
				Name: fmt.Sprintf("wall clock of the %s stepped by %+.0f h, and back", role, by.Hours()),
				Plan: long, Settle: pickFirstAs(lead), Want: clean(baseDelay + 0.5),
				Steps: []Step{
					{faultStart, "step the clock", func(_ context.Context, w *Testbed) error { return w.stepClock(w.Victim, by) }},
					{faultEnd, "step it back", func(_ context.Context, w *Testbed) error { return w.stepClock(w.Victim, 0) }},
				},
			})
		}
	}
	return append(out, Scenario{
		Name: "wall clocks minutes apart", Plan: long, Want: clean(baseDelay + 0.5),
		Settle: func(_ context.Context, w *Testbed) error {
			if err := w.stepClock(w.Nodes[0], 3*time.Minute); err != nil {
				return err
			}
			return w.stepClock(w.Nodes[1], -2*time.Minute)
		},
	})
}

// stepClock sets the offset of a node's wall clock.
func (w *Testbed) stepClock(n *Node, by time.Duration) error {
	c := w.clocks[n]
	if c == nil {
		var err error
		if c, err = fault.OpenClock(n.PID()); err != nil {
			return err
		}
		w.clocks[n] = c
	}
	return c.Step(by)
}
