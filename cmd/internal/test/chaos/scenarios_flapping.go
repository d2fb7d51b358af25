//go:build linux

package chaos

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"

	"tocsin/cmd/internal/test/testkit"
)

// FlappingAlerts is the Kind of the scenarios whose alerts fire several times.
const FlappingAlerts = "Flapping alerts"

// flappingAlertScenarios returns a scenario with two everyday events that move a group's messages
// away from its usual flushes. Neither may lose a firing, or delay the ones that follow.
func flappingAlertScenarios() []Scenario {
	plan := Plan{From: 150, To: 160, Length: 260}
	reload := Step{50, "reload", reloadAll}
	outage := respondWith(testkit.SinkResponse{Code: http.StatusServiceUnavailable}, Span{plan.From, plan.To})
	return []Scenario{{
		Name: "flapping alerts, a reload, receiver down for 10 s", Plan: plan, Workload: flappingWorkload,
		Steps: append([]Step{reload}, outage...),
		Want:  Want{OnTime: true},
	}}
}

// flappingWorkload returns groups whose alerts fire and resolve throughout the run. A third of them
// have one alert, so they end and begin again. In the others, an alert begins soon after every flush.
// Every second group's receiver lacks send_resolved.
//
// Each firing and each pause contains a flush, whenever the group flushes. So both systems have to
// notify every firing, and the verdict needs no knowledge of their timers.
func flappingWorkload(p Plan) Workload {
	const pause, busyGroupSize = 60, 16
	w := Workload{Length: p.Length, Timing: shortTiming, Outage: Span{p.From, p.To}}
	duration := w.Timing.notifyDeadline()
	period := duration + pause
	for g := range allGroups {
		size := busyGroupSize
		if g%3 == 0 {
			size = 1
		}
		for i := range size {
			a := AlertTimeline{
				Group: fmt.Sprintf("g%02d", g), Instance: string(rune('a' + i)),
				Source: i % sourceCount, FiringOnly: g%2 == 1,
			}
			first := float64(g) + period*float64(i)/busyGroupSize
			for from := first; from < w.Length; from += period {
				a.Firing = append(a.Firing, Span{from, from + duration})
			}
			w.Alerts = append(w.Alerts, a)
		}
	}
	return w
}

// reloadAll reloads every node with a changed file. The change affects no notification of the run.
func reloadAll(ctx context.Context, tb *Testbed) error {
	text := strings.Replace(tb.configText(), "repeat_interval: 4h", "repeat_interval: 5h", 1)
	for _, n := range tb.Nodes {
		if err := os.WriteFile(n.Config(), []byte(text), 0o600); err != nil {
			return err
		}
		if err := n.Do(ctx, http.MethodPost, "/-/reload", nil, nil); err != nil {
			return err
		}
	}
	return nil
}
