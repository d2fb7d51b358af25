package history_test

import (
	"fmt"
	"strings"
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
)

func TestMergeTwins(t *testing.T) {
	a, b := down("a", 0), down("b", 0)
	var many []*alert.Alert
	for i := range 50 {
		many = append(many, down(fmt.Sprint("host", i), 0))
	}
	// both notifies the pager and, a minute later, the chat. Their runs end at minutes 9 and 10.
	both := func(p *past, pager, chat []*alert.Alert) {
		p.first("pager", 1, pager...)
		p.first("chat", 2, chat...)
		p.resolved("pager", 11, 9)
		p.resolved("chat", 12, 10)
	}
	for name, c := range map[string]struct {
		fill func(*past)
		want string // the start, end and number of groups of each run
	}{
		"same alerts":             {func(p *past) { both(p, []*alert.Alert{a, b}, []*alert.Alert{b, a}) }, "0-10×2"},
		"overlap":                 {func(p *past) { both(p, []*alert.Alert{a, b}, []*alert.Alert{a}) }, "0-9×1 0-10×1"},
		"different starts":        {func(p *past) { both(p, []*alert.Alert{a}, []*alert.Alert{down("a", 2)}) }, "0-10×2"},
		"large, other samples":    {func(p *past) { both(p, many, append(append([]*alert.Alert{}, many[1:]...), many[0])) }, "0-10×2"},
		"large, one alert more":   {func(p *past) { both(p, many, many[:49]) }, "0-9×1 0-10×1"},
		"one end is not recorded": {func(p *past) { p.first("pager", 1, a); p.first("chat", 2, a); p.resolved("chat", 12, 10) }, "0-10×2"},
		"the pager saw one alert only as resolved": {func(p *past) {
			both(p, []*alert.Alert{a}, []*alert.Alert{a, b})
			p.Deliveries[2].Resolved = 2
		}, "0-10×2"},
		"as many alerts, but others": {func(p *past) { both(p, []*alert.Alert{a, b}, []*alert.Alert{a, many[0]}) }, "0-9×1 0-10×1"},
		"one after the other": {func(p *past) {
			p.first("pager", 1, a)
			p.resolved("pager", 6, 5)
			p.first("chat", 21, down("a", 20))
			p.resolved("chat", 26, 25)
		}, "0-5×1 20-25×1"},
		"the same alerts by now": {func(p *past) {
			p.first("pager", 1, a, b)
			p.first("chat", 2, a)
			p.live("pager", a)
			p.live("chat", a)
		}, "0-×2"},
		"other alerts by now": {func(p *past) {
			p.first("pager", 1, a, b)
			p.first("chat", 2, a, b)
			p.live("pager", a)
			p.live("chat", b)
		}, "0-×1 0-×1"},
	} {
		p := &past{Sources: history.Sources{Now: at(60)}}
		c.fill(p)
		var got []string
		for _, r := range history.MergeParallelRuns(history.Build(&p.Sources, history.Query{}).Runs) {
			end := fmt.Sprint(r.End.Sub(t0).Minutes())
			if r.Open || r.EndUnknown {
				end = ""
			}
			got = append(got, fmt.Sprintf("%v-%s×%d", r.Start.Sub(t0).Minutes(), end, 1+len(r.ParallelIDs)))
		}
		if len(got) == 2 && got[0] == "0-10×1" { // runs with the same start are sorted by ID
			got[0], got[1] = got[1], got[0]
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMergedEvents(t *testing.T) {
	a := down("a", 0)
	p := &past{Sources: history.Sources{Now: at(60), Acks: []*model.Ack{{At: ms(4), Until: ms(240), Alerts: model.AlertSet{a.Hash}}}}}
	p.first("pager", 1, a).Outcome = model.OutcomeFailed
	p.first("chat", 2, a)
	p.resolved("pager", 11, 9)
	p.resolved("chat", 12, 10)
	h := history.Build(&p.Sources, history.Query{})
	h.Runs = history.MergeParallelRuns(h.Runs)
	if got, want := summarize(h), "0-10: failed@1 notified@2 acked@4 ended@10 resolved@11 resolved@12"; len(h.Runs) != 1 || !strings.Contains(got, want) {
		t.Errorf("got %q, want one run with %q", got, want)
	}
}

// A merged run is muted only while all of its groups are.
func TestMergedMutes(t *testing.T) {
	run := func(id string, end int, bounds ...int) *history.Run {
		r := &history.Run{ID: id, Start: at(0), End: at(end), Hashes: model.AlertSet{1}, Count: 1}
		for ; len(bounds) > 0; bounds = bounds[2:] {
			r.Muted = append(r.Muted, history.Mute{From: at(bounds[0]), Until: at(bounds[1])})
		}
		return r
	}
	for want, runs := range map[string][]*history.Run{
		"":          {run("a", 10, 0, 10), run("b", 10)},
		"0-11 ":     {run("a", 10, 0, 10), run("b", 11, 0, 11)},
		"2-3 5-6 ":  {run("a", 10, 2, 6), run("b", 10, 1, 3, 5, 8)},
		"1-3 5-10 ": {run("a", 10, 0, 10), run("b", 10, 1, 3, 5, 10)},
	} {
		got := ""
		for _, m := range history.MergeParallelRuns(runs)[0].Muted {
			got += fmt.Sprintf("%v-%v ", m.From.Sub(t0).Minutes(), m.Until.Sub(t0).Minutes())
		}
		if got != want {
			t.Errorf("got mutes %q, want %q", got, want)
		}
	}
}
