package history_test

import (
	"testing"

	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
)

func TestAnswer(t *testing.T) {
	db1 := down("db1", 0)
	ack := func(p *past, by string, from, until int) *model.Ack {
		a := &model.Ack{By: by, At: ms(from), Until: ms(until), Alerts: model.AlertSet{db1.Hash}, Newest: ms(0)}
		p.Acks = append([]*model.Ack{a}, p.Acks...)
		return a
	}
	repeat := func(p *past, minute int) *model.Delivery {
		return p.add("oncall", minute, model.Delivery{Outcome: model.OutcomeSent, Reason: model.ReasonRepeat, Firing: 1})
	}
	for _, c := range []struct {
		name string
		play func(*past)
		want string
	}{
		{"expired and repeated", func(p *past) { ack(p, "ann", 2, 10); repeat(p, 11) }, ""},
		{"expired, and the repeat failed", func(p *past) { ack(p, "ann", 2, 10); repeat(p, 11).Outcome = model.OutcomeFailed }, ""},
		{"renewed in time", func(p *past) { ack(p, "ann", 2, 10); ack(p, "bob", 9, 60) }, "ann"},
		{"renewed too late", func(p *past) { ack(p, "ann", 2, 10); repeat(p, 11); ack(p, "bob", 12, 60) }, "bob"},
		{"a repeat was on its way", func(p *past) { ack(p, "ann", 2, 60); repeat(p, 2).At += 300 }, "ann"},
		{"a cut-off node repeated it", func(p *past) { ack(p, "ann", 2, 60); repeat(p, 11).Degraded = true }, "ann"},
		{"a cut-off node repeated another alert too", func(p *past) {
			ack(p, "ann", 2, 60)
			d := repeat(p, 11)
			d.Degraded, d.Firing = true, 2
		}, ""},
		{"a refresh of forwarded alerts failed", func(p *past) {
			ack(p, "ann", 2, 60)
			d := repeat(p, 11)
			d.Outcome, d.Key.Integration = model.OutcomeFailed, "forward/1"
		}, "ann"},
		{"undone after the end", func(p *past) { ack(p, "ann", 2, 30).EndedBy = "user:ann" }, "ann"},
		{"only a parallel run was repeated", func(p *past) {
			ack(p, "ann", 2, 10)
			p.first("chat", 1, db1)
			repeat(p, 11).Key.Receiver = "chat"
			p.resolved("chat", 30, 29)
		}, ""},
	} {
		p := &past{Sources: history.Sources{Now: at(100)}}
		p.first("oncall", 1, db1)
		c.play(p)
		p.resolved("oncall", 30, 29)
		runs, got := history.MergeParallelRuns(history.Build(&p.Sources, history.Query{}).Runs), ""
		if a := runs[0].Answer; a != nil {
			got = a.By
		}
		if got != c.want || len(runs) != 1 {
			t.Errorf("%s: %d runs, answered by %q; want one, and %q", c.name, len(runs), got, c.want)
		}
	}
}

func TestUndoShowsThatARunWithoutAnEndStillFired(t *testing.T) {
	p, db1 := &past{Sources: history.Sources{Now: at(100)}}, down("db1", 0)
	p.first("oncall", 1, db1)
	p.Acks = []*model.Ack{{At: ms(2), Until: ms(5), EndedBy: "user:ann", Alerts: model.AlertSet{db1.Hash}}}
	h := history.Build(&p.Sources, history.Query{})
	if got, want := summarize(h), "oncall 0-5?: notified@1 acked@2 ack-ended@5"; got != want || !h.Runs[0].IsUnanswered() {
		t.Errorf("got %s with the answer %v, want %s and none", got, h.Runs[0].Answer, want)
	}
}
