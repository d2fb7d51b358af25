//go:build linux

package chaos

import (
	"context"
	"fmt"
	"time"

	"tocsin/cmd/internal/test/fault"
)

// clockScenarios returns the scenarios that make the nodes' wall clocks jump.
func clockScenarios() []Scenario {
	var out []Scenario
	for _, asLeader := range []bool{false, true} {
		for _, offset := range []time.Duration{time.Hour, -time.Hour} {
			role := "follower"
			if asLeader {
				role = "leader"
			}
			out = append(out, Scenario{
				Name: fmt.Sprintf("wall clock of the %s stepped by %+.0f h, and back", role, offset.Hours()),
				Plan: longPlan, Arrange: pickFirstNodeAs(asLeader), Want: noAnomalies(baseDelay + 0.5),
				Steps: []Step{
					{faultStart, "step the clock", func(_ context.Context, tb *Testbed) error { return tb.stepClock(tb.Victim, offset) }},
					{faultEnd, "step it back", func(_ context.Context, tb *Testbed) error { return tb.stepClock(tb.Victim, 0) }},
				},
			})
		}
	}
	return append(out, Scenario{
		Name: "wall clocks minutes apart", Plan: longPlan, Want: noAnomalies(baseDelay + 0.5),
		Arrange: func(_ context.Context, tb *Testbed) error {
			if err := tb.stepClock(tb.Nodes[0], 3*time.Minute); err != nil {
				return err
			}
			return tb.stepClock(tb.Nodes[1], -2*time.Minute)
		},
	})
}

// stepClock sets the offset of a node's wall clock.
func (tb *Testbed) stepClock(n *Node, offset time.Duration) error {
	c := tb.clocks[n]
	if c == nil {
		var err error
		if c, err = fault.OpenClock(n.PID()); err != nil {
			return err
		}
		tb.clocks[n] = c
	}
	return c.Step(offset)
}
