package chaos

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"
)

// changeScenarios change the configuration or create a silence during a partition.
func changeScenarios() []Scenario {
	cutOff := Link{Cut: true}
	late := Plan{From: faultStart, To: faultEnd, Shift: 6}
	want := Want{PerState: 1, First: []FirstWant{{Span{-1, forever}, baseDelay + 1.5}}}
	return []Scenario{
		{
			Name: "configuration applied during a cut", Plan: late, Settle: pickFollower, Want: want,
			Steps: []Step{cut(faultStart, cutOff), {faultStart + 3, "apply a configuration", applySecond}, heal(faultEnd)},
			Check: checkSecond,
		},
		{
			Name: "silence created during a cut", Plan: late, Settle: pickFollower, Want: want, Workload: silencedWorkload,
			Steps: []Step{cut(faultStart, cutOff), {faultStart + 3, "silence g25 to g29", silenceLast}, heal(faultEnd)},
			Check: checkSilence,
		},
	}
}

// applySecond gives the majority a configuration that routes groups g20 to g29 to a second
// receiver. Alertmanager needs a reload on each node.
func applySecond(ctx context.Context, w *Testbed) error {
	text := strings.Replace(w.configText(), "receivers:\n", `  routes:
  - matchers: ['alertname=~"g2."']
    receiver: second
receivers:
- name: second
  webhook_configs:
  - url: http://`+fmt.Sprintf("%s:%d", addr(sinkHost), sinkPort)+"/second\n", 1)
	for i, n := range w.Others(w.Victim) {
		if err := os.WriteFile(n.Config(), []byte(text), 0o600); err != nil {
			return err
		}
		if w.Sys.Name != Tocsin {
			if err := n.Signal(syscall.SIGHUP); err != nil {
				return err
			}
			continue
		}
		if i == 0 { // the cluster replicates it
			if err := n.Do(ctx, "POST", "/-/reload", nil, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkSecond checks that the majority used the new configuration at once, and all nodes did after
// the partition.
func checkSecond(w *Testbed) []string {
	var out []string
	for _, a := range w.arrivals() {
		if a.Code/100 != 2 || !strings.HasPrefix(a.Group, "g2") {
			continue
		}
		island := a.Node == w.Victim.Name && a.At < faultEnd+5
		if a.Receiver == "hook" && !island {
			out = append(out, fmt.Sprintf("%s was notified by %s under the old configuration at %.1f s", a.Group, a.Node, a.At))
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

// silenceLast silences the groups g25 to g29 on a node that is not cut off.
func silenceLast(ctx context.Context, w *Testbed) error {
	now := time.Now().UTC()
	body := map[string]any{
		"matchers":  []map[string]any{{"name": "alertname", "value": "g2[5-9]", "isRegex": true}},
		"startsAt":  now,
		"endsAt":    now.Add(time.Hour),
		"createdBy": "chaos", "comment": "during a cut",
	}
	return w.Others(w.Victim)[0].Do(ctx, "POST", "/api/v2/silences", body, nil)
}

// checkSilence checks that the majority honored the silence at once, and all nodes did after the
// partition.
func checkSilence(w *Testbed) []string {
	var out []string
	for _, t := range w.accepted() {
		island := t.Node == w.Victim.Name && t.At < faultEnd+1
		if t.Group >= "g25" && !island {
			out = append(out, fmt.Sprintf("%s was notified by %s at %.1f s, though silenced", t.Group, t.Node, t.At))
		}
	}
	return out
}
