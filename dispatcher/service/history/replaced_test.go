package history_test

import (
	"testing"

	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
)

func TestOnlyAReplacementEndsAnOutage(t *testing.T) {
	type try struct {
		minute      int
		integration string
		outcome     model.Outcome
	}
	const sent, failed, edit = model.OutcomeSent, model.OutcomeFailed, 5
	for name, c := range map[string]struct {
		tries []try
		want  bool
	}{
		"corrected":           {[]try{{6, "webhook/2", sent}}, true},
		"rolled back":         {[]try{{-20, "webhook/2", sent}, {6, "webhook/2", sent}}, true},
		"a sibling works":     {[]try{{1, "webhook/2", sent}, {6, "webhook/2", sent}}, false},
		"a sibling was added": {[]try{{6, "webhook/2", sent}, {7, "webhook/1", failed}, {8, "webhook/2", sent}}, false},
		"another type":        {[]try{{6, "email/2", sent}}, false},
		"still wrong":         {[]try{{6, "webhook/2", failed}}, false},
	} {
		p := &past{Sources: history.Sources{Now: at(100)}}
		p.Versions = []history.Version{versionTo(t, 1, at(-10), "oncall"), versionTo(t, 2, at(edit), "oncall")}
		for _, x := range append([]try{{1, "webhook/1", failed}}, c.tries...) {
			p.add("oncall", x.minute, model.Delivery{Outcome: x.outcome, Firing: 1}).Key.Integration = x.integration
		}
		if got := history.Build(&p.Sources, history.Query{}).Outages[0]; got.Recovered != c.want {
			t.Errorf("%s: recovered = %t, want %t", name, got.Recovered, c.want)
		}
	}
}
