package dispatcher_test

import (
	"flag"
	"fmt"
	"math"
	"strings"
	"testing"
	"text/tabwriter"
)

// The files of TestConsumers, after the prefix differential_consumers_:
//
//	scenario, story   what happens: at random, and in a few fixed cases
//	kinds             the services that read a webhook, and what they make of the messages

var (
	consumersFirst = flag.Uint64("consumers.first", 0, "the first seed of TestConsumers")
	consumersRuns  = flag.Uint64("consumers.runs", 0, "how many seeds TestConsumers runs, instead of 200, or 24 with -short")
)

// TestConsumers checks that a webhook pages where Alertmanager's would, whoever reads it (I34). It plays scenarios
// against both programs, and feeds their messages to each usual kind of consumer.
//
// In the fixed stories, Tocsin must do no worse. In random scenarios, the times of the flushes decide some pages, so
// each program has some that the other lacks. The test limits their share. With -consumers.runs=1, it also shows the
// scenario and the messages.
func TestConsumers(t *testing.T) {
	for name, s := range hostStories() {
		t.Run(name, func(t *testing.T) {
			r := s.play(t)
			for _, c := range consumers {
				if ours, theirs := r.countsFor(c); ours.lost > 0 || ours.falseCloses > theirs.falseCloses || ours.open > theirs.open {
					t.Errorf("%s: Tocsin has %+v, and Alertmanager %+v", c.name, ours, theirs)
				}
			}
			if t.Failed() {
				t.Log(r)
			}
		})
	}

	tally := make(consumerTally)
	runs := consumerRuns()
	for n := range runs {
		r := newHostScenario(*consumersFirst + n).play(t)
		tally.add(*consumersFirst+n, r)
		if runs == 1 {
			t.Log(r)
		}
	}
	for row, total := range tally {
		for _, fault := range total.faults(row) {
			t.Errorf("VIOLATION I34 for %s, %s: %s; see the seeds %v", row.consumer, row.kind, fault, total.seeds)
		}
	}
	t.Log(tally)
}

// usualLosses holds, for each kind of scenario and consumer, for how many of 1,000 firings only Alertmanager pages.
// With max_alerts, it pages again after it has closed an incident that still fires. After an edit, it pages again
// under the new group key.
var usualLosses = map[string]map[string]float64{
	withoutLimit: {"groupKey": 1, "groupLabels": 1, "groupLabels, own status": 1, "some labels": 4, "title": 4},
	withLimit: {
		"groupKey": 11, "groupLabels": 11, "groupLabels, own status": 4, "some labels": 5, "title": 23,
		"fingerprint": 4, "fingerprint, no bursts": 4,
	},
	withEdit: {"groupKey": 30, "groupLabels": 3, "groupLabels, own status": 3, "some labels": 5, "title": 8, "fingerprint, no bursts": 20},
	withFailures: {
		"groupKey": 9, "groupLabels": 9, "groupLabels, own status": 9, "some labels": 10, "title": 10,
		"fingerprint": 6, "fingerprint, no bursts": 6,
	},
}

// usualLatePages is for how many of 1,000 firings only Tocsin pages after their end, because the receiver was failing (I1).
const usualLatePages = 25

// faults returns the counts that are clearly too high.
func (n consumerTotals) faults(row consumerRow) (all []string) {
	thousands := float64(n.firings) / 1000
	extra := float64(n.theirs.extra)
	if row.kind == withFailures {
		extra += usualLatePages * thousands
	}
	check := func(name string, got int, expected float64) {
		// Three standard deviations, for events that come in threes, as several hosts do.
		if limit := expected + 3*math.Sqrt(3*expected) + 3; float64(got) > limit {
			all = append(all, fmt.Sprintf("%d %s, want at most %.0f", got, name, limit))
		}
	}
	check("firings for which only Alertmanager pages", n.ours.lost, usualLosses[row.kind][row.consumer]*thousands)
	check("extra pages", n.ours.extra, extra)
	check("false closes", n.ours.falseCloses, float64(n.theirs.falseCloses))
	check("incidents left open", n.ours.open, float64(n.theirs.open))
	return all
}

func consumerRuns() uint64 {
	switch {
	case *consumersRuns > 0:
		return *consumersRuns
	case testing.Short():
		return 24
	default:
		return 200
	}
}

// hostResult holds the messages that the webhook has accepted from each program.
type hostResult struct {
	*hostScenario
	tocsin, alertmanager []webhookMessage
}

func (s *hostScenario) play(t *testing.T) *hostResult {
	tocsin, _ := s.playTocsin(t)
	return &hostResult{s, tocsin.webhooks(), s.playAlertmanager(t).webhooks()}
}

func (r *hostResult) String() string {
	return fmt.Sprintf("%v\nTocsin: %v\nAlertmanager: %v", r.hostScenario, r.tocsin, r.alertmanager)
}

// consumerCounts sums up the results of one program. See consumerResult.
type consumerCounts struct {
	// lost counts the firings for which only the other program pages.
	lost                               int
	extra, falseCloses, open, requests int
}

func (c *consumerCounts) add(o consumerCounts) {
	c.lost += o.lost
	c.extra += o.extra
	c.falseCloses += o.falseCloses
	c.open += o.open
	c.requests += o.requests
}

func (r *hostResult) countsFor(c consumer) (ours, theirs consumerCounts) {
	count := func(own, other consumerResult, requests int) consumerCounts {
		n := consumerCounts{extra: own.extra, falseCloses: own.falseCloses, open: len(own.open), requests: requests}
		for i := range other.paged {
			if !own.paged[i] {
				n.lost++
			}
		}
		return n
	}
	tocsin, alertmanager := c.read(r.hostScenario, r.tocsin), c.read(r.hostScenario, r.alertmanager)
	return count(tocsin, alertmanager, len(r.tocsin)), count(alertmanager, tocsin, len(r.alertmanager))
}

// consumerRow names a kind of scenario and a consumer.
type consumerRow struct{ kind, consumer string }

type consumerTotals struct {
	scenarios, firings int
	ours, theirs       consumerCounts
	// seeds lists the scenarios in which Tocsin has lost a firing.
	seeds []uint64
}

type consumerTally map[consumerRow]consumerTotals

func (tally consumerTally) add(seed uint64, r *hostResult) {
	for _, c := range consumers {
		row := consumerRow{r.kind(), c.name}
		total := tally[row]
		ours, theirs := r.countsFor(c)
		total.scenarios++
		total.firings += len(r.firings)
		total.ours.add(ours)
		total.theirs.add(theirs)
		if ours.lost > 0 {
			total.seeds = append(total.seeds, seed)
		}
		tally[row] = total
	}
}

func (tally consumerTally) String() string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "Tocsin's count / Alertmanager's\nscenarios\tconsumer\tfirings\tlost\textra pages\tfalse closes\tleft open\trequests\tseeds with losses")
	for _, kind := range hostScenarioKinds {
		for _, c := range consumers {
			n := tally[consumerRow{kind, c.name}]
			fmt.Fprintf(w, "%d, %s\t%s\t%d\t%d / %d\t%d / %d\t%d / %d\t%d / %d\t%d / %d\t%d: %v\n", n.scenarios, kind, c.name, n.firings,
				n.ours.lost, n.theirs.lost, n.ours.extra, n.theirs.extra, n.ours.falseCloses, n.theirs.falseCloses,
				n.ours.open, n.theirs.open, n.ours.requests, n.theirs.requests, len(n.seeds), n.seeds[:min(len(n.seeds), 8)])
		}
	}
	w.Flush()
	return text.String()
}
