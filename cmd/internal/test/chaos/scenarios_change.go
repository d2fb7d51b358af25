//go:build linux

package chaos

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"
)

// changeScenarios returns the scenarios that change the configuration or create a silence during a
// partition.
func changeScenarios() []Scenario {
	cutOff := Link{Cut: true}
	shiftedPlan := Plan{From: faultStart, To: faultEnd, Shift: 6}
	want := Want{PerState: 1, First: []FirstWant{{Span{-1, forever}, baseDelay + 1.5}}}
	return []Scenario{
		{
			Name: "configuration applied during a cut", Plan: shiftedPlan, Arrange: pickFollower, Want: want,
			Steps: []Step{isolateVictim(faultStart, cutOff), {faultStart + 3, "apply a configuration", applySecondReceiver}, heal(faultEnd)},
			Check: checkSecondReceiver,
		},
		{
			Name: "silence created during a cut", Plan: shiftedPlan, Arrange: pickFollower, Want: want, Workload: silencedWorkload,
			Steps: []Step{isolateVictim(faultStart, cutOff), {faultStart + 3, "silence g25 to g29", silenceLastGroups}, heal(faultEnd)},
			Check: checkSilence,
		},
	}
}

// applySecondReceiver applies a new configuration on the majority side of the partition. It routes
// groups g20 to g29 to a second receiver. Alertmanager needs a reload on each node.
func applySecondReceiver(ctx context.Context, tb *Testbed) error {
	text := strings.Replace(tb.configText(), "receivers:\n", `  - matchers: ['alertname=~"g2."']
    receiver: second
receivers:
- name: second
  webhook_configs:
  - url: http://`+fmt.Sprintf("%s:%d", addr(sinkHost), sinkPort)+"/second\n", 1)
	for i, n := range tb.OtherNodes(tb.Victim) {
		if err := os.WriteFile(n.Config(), []byte(text), 0o600); err != nil {
			return err
		}
		if tb.Sys.Name != Tocsin {
			if err := n.Signal(syscall.SIGHUP); err != nil {
				return err
			}
			continue
		}
		if i == 0 { // Tocsin replicates the configuration, so one reload is enough
			if err := n.Do(ctx, "POST", "/-/reload", nil, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkSecondReceiver checks that the majority used the new configuration at once, and that all
// nodes used it after the partition.
func checkSecondReceiver(tb *Testbed) []string {
	var out []string
	for _, a := range tb.arrivals() {
		if a.Code/100 != 2 || !strings.HasPrefix(a.Notification.Group, "g2") {
			continue
		}
		fromMinority := a.Notification.Node == tb.Victim.Host.Name && a.Notification.At < faultEnd+5
		if a.Notification.Receiver == "hook" && !fromMinority {
			out = append(out, fmt.Sprintf("%s was notified by %s under the old configuration at %.1f s", a.Notification.Group, a.Notification.Node, a.Notification.At))
		}
	}
	return out
}

// silencedWorkload returns the standard workload with groups g25 to g29 optional.
func silencedWorkload(p Plan) Workload {
	s := p.Workload()
	for i := range s.Alerts {
		if s.Alerts[i].Group >= "g25" {
			s.Alerts[i].Optional = true
		}
	}
	return s
}

// silenceLastGroups silences the groups g25 to g29 on a node that is not cut off.
func silenceLastGroups(ctx context.Context, tb *Testbed) error {
	now := time.Now().UTC()
	body := map[string]any{
		"matchers":  []map[string]any{{"name": "alertname", "value": "g2[5-9]", "isRegex": true}},
		"startsAt":  now,
		"endsAt":    now.Add(time.Hour),
		"createdBy": "chaos", "comment": "during a cut",
	}
	return tb.OtherNodes(tb.Victim)[0].Do(ctx, "POST", "/api/v2/silences", body, nil)
}

// checkSilence checks that the majority honored the silence at once, and that all nodes honored it
// after the partition.
func checkSilence(tb *Testbed) []string {
	var out []string
	notified := make(map[string]bool)
	for _, t := range tb.accepted() {
		fromMinority := t.Node == tb.Victim.Host.Name && t.At < faultEnd+1
		// A webhook learns of the end of a group that it was notified of, in spite of the silence.
		endsGroup := notified[t.Group] && len(t.Firing) == 0
		notified[t.Group] = true
		if t.Group >= "g25" && !fromMinority && !endsGroup {
			out = append(out, fmt.Sprintf("%s was notified by %s at %.1f s, though silenced", t.Group, t.Node, t.At))
		}
	}
	return out
}
