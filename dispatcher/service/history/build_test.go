package history_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

var t0 = time.Date(2027, 1, 14, 0, 0, 0, 0, time.UTC)

// at returns the time that is some minutes after t0.
func at(minutes int) time.Time    { return t0.Add(time.Duration(minutes) * time.Minute) }
func ms(minutes int) model.Millis { return model.MillisOf(at(minutes)) }

const groupKey = `{}:{alertname="Down"}`

var groupLabels = alert.NewLabels(map[string]string{"alertname": "Down"})

// down returns an alert of the group that starts some minutes after t0.
func down(host string, start int) *alert.Alert {
	a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": "Down", "severity": "critical", "instance": host}))
	a.StartsAt, a.Annotations = alert.Nanos(at(start)), alert.NewAnnotations(map[string]string{"summary": "Node is unreachable."})
	return &a
}

// past builds the sources of a test.
type past struct {
	history.Sources
	changes []statelog.Change
}

func (p *past) add(receiver string, minute int, d model.Delivery) *model.Delivery {
	d.Key, d.At = model.DeliveryKey{Group: groupKey, Receiver: receiver, Integration: "pagerduty/1"}, ms(minute)
	p.Deliveries = append(p.Deliveries, &d)
	return &d
}

// first adds the first notification of alerts.
func (p *past) first(receiver string, minute int, alerts ...*alert.Alert) *model.Delivery {
	s := dispatcher.NewSubject(groupLabels, alerts, nil)
	s.First = true
	return p.add(receiver, minute, model.Delivery{Outcome: model.OutcomeSent, Reason: model.ReasonFirst, Firing: uint32(len(alerts)), Subject: s})
}

func (p *past) resolved(receiver string, minute, end int) {
	p.add(receiver, minute, model.Delivery{Outcome: model.OutcomeSent, Resolved: 1, Ended: ms(end)})
}

func (p *past) live(receiver string, a *alert.Alert) {
	p.Groups = append(p.Groups, dispatcher.GroupView{
		Receiver: receiver, LedgerKey: groupKey, Alerts: []dispatcher.GroupedAlert{{Alert: a, Status: &dispatcher.AlertStatus{}}},
	})
}

func (p *past) change(kind statelog.Kind, minute int, a *alert.Alert) {
	c := statelog.Change{Kind: kind, At: at(minute), StartsAt: alert.Time(a.StartsAt), Hash: a.Hash, Labels: a.Labels}
	if kind != statelog.Resolved {
		c.Receiver, c.Group, c.Source = "oncall", groupKey, alert.NewLabels(map[string]string{"alertname": "RackDown"})
	}
	p.changes = append(p.changes, c)
}

// silenceList implements history.Silences.
type silenceList []*model.Silence

func (l silenceList) Matching(ls alert.Labels) []*model.Silence {
	return slices.DeleteFunc(slices.Clone(l), func(s *model.Silence) bool {
		matches, _ := silence.Matcher(s)
		return !matches(ls)
	})
}

func (l silenceList) Silence(id string) *model.Silence {
	for _, s := range l {
		if s.ID == id {
			return s
		}
	}
	return nil
}

var kindNames = [...]string{"", "notified", "escalated", "fell-back", "resolved", "forwarded", "failed", "acked", "ack-ended", "silenced", "rerouted", "ended"}

// summarize formats the runs with times in minutes, as in "oncall 0-9: notified@1 ended@9".
func summarize(h *history.History) string {
	minute := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return fmt.Sprint(t.Sub(t0).Minutes())
	}
	var lines []string
	for _, r := range h.Runs {
		line := r.Receiver + " " + minute(r.Start) + "-" + minute(r.End)
		if r.EndUnknown {
			line += "?"
		}
		line += ":"
		for _, e := range r.Events {
			line += " " + kindNames[e.Kind] + "@" + minute(e.At)
		}
		for _, m := range r.Muted {
			line += fmt.Sprintf(" [%s %s-%s]", m.By, minute(m.From), minute(m.Until))
		}
		lines = append(lines, line)
	}
	for _, o := range h.Outages {
		lines = append(lines, fmt.Sprintf("outage %s-%s %d %v", minute(o.From), minute(o.Until), o.Failures, o.FallbackTo))
	}
	return strings.Join(lines, "; ")
}

func TestBuild(t *testing.T) {
	a, again := down("db1", 0), down("db1", 20)
	version := func(p *past, minute int, receivers ...string) {
		p.Versions = append(p.Versions, versionTo(t, uint64(len(p.Versions)+1), at(minute), receivers...))
	}
	for _, c := range []struct {
		name  string
		setup func(*past)
		want  string
	}{
		{"two runs", func(p *past) {
			p.first("oncall", 1, a)
			p.resolved("oncall", 10, 9)
			p.first("oncall", 21, again)
			p.live("oncall", again)
		}, "oncall 0-9: notified@1 ended@9 resolved@10; oncall 20-: notified@21"},
		{"long retries are one outage", func(p *past) {
			p.first("oncall", 1, a).Outcome = model.OutcomeFailed
			p.add("oncall", 100, model.Delivery{Outcome: model.OutcomeFailed, Firing: 1})
			p.add("oncall", 200, model.Delivery{Outcome: model.OutcomeFailed, Firing: 1, Tries: 500, RetriedSince: ms(2)})
			p.live("oncall", a)
		}, "oncall 0-: failed@1 failed@100 failed@200; outage 1-200 502 []"},
		{"retries may outlast the alert", func(p *past) {
			p.first("oncall", 1, a).Outcome = model.OutcomeFailed
			p.add("oncall", 20, model.Delivery{Outcome: model.OutcomeFailed, Firing: 1, Tries: 9, RetriedSince: ms(2)})
		}, "oncall 0-5?: failed@1 failed@20; outage 1-20 10 []"},
		{"this node saw the end before the last retry", func(p *past) {
			p.first("oncall", 1, a).Outcome = model.OutcomeFailed
			p.add("oncall", 10, model.Delivery{Outcome: model.OutcomeFailed, Firing: 1, Tries: 9, RetriedSince: ms(2)})
			p.change(statelog.Resolved, 5, a)
		}, "oncall 0-5: failed@1 ended@5 failed@10; outage 1-10 10 []"},
		{"no resolved notification", func(p *past) {
			p.first("oncall", 1, a)
			p.add("oncall", 10, model.Delivery{Outcome: model.OutcomeEnded, Ended: ms(9)})
		}, "oncall 0-9: notified@1 ended@9"},
		{"an earlier end is recorded later", func(p *past) {
			p.first("oncall", 1, a)
			p.resolved("oncall", 10, 9)
			p.add("oncall", 11, model.Delivery{Outcome: model.OutcomeEnded, Ended: ms(3)})
		}, "oncall 0-9: notified@1 ended@9 resolved@10"},
		{"unknown end", func(p *past) {
			p.first("oncall", 1, a)
			p.first("oncall", 21, again)
		}, "oncall 0-1?: notified@1; oncall 20-21?: notified@21"},
		{"only this node saw the end", func(p *past) {
			p.first("oncall", 1, a).Outcome = model.OutcomeFailed
			p.change(statelog.Resolved, 5, a)
		}, "oncall 0-5: failed@1 ended@5; outage 1-1 1 []"},
		{"the first delivery was deleted", func(p *past) {
			p.add("oncall", 5, model.Delivery{Outcome: model.OutcomeSent, Reason: model.ReasonRepeat, Firing: 1})
			p.resolved("oncall", 10, 9)
		}, "oncall 5-9: notified@5 ended@9 resolved@10"},
		{"a slow resolved notification arrives during the next run", func(p *past) {
			p.first("oncall", 1, a)
			p.resolved("oncall", 10, 9)
			p.first("oncall", 21, again)
			p.resolved("oncall", 22, 9)
			p.first("oncall", 23, again)
			p.live("oncall", again)
		}, "oncall 0-9: notified@1 ended@9 resolved@10; oncall 20-: notified@21 resolved@22 notified@23"},
		{"this node knows a later end", func(p *past) {
			p.first("oncall", 1, a)
			p.resolved("oncall", 10, 9)
			resolved := *a
			resolved.EndsAt = alert.Nanos(at(11))
			p.live("oncall", &resolved)
		}, "oncall 0-11: notified@1 resolved@10 ended@11"},
		{"deliveries that are both merged and unmerged", func(p *past) {
			for _, seq := range []uint64{1, 0} {
				for _, id := range []string{"slack", "email"} {
					d := p.first("oncall", 1, a)
					d.Seq, d.ID = seq, id
				}
			}
			p.live("oncall", a)
		}, "oncall 0-: notified@1 notified@1"},
		{"replaced alerts", func(p *past) {
			p.first("oncall", 1, a)
			p.first("oncall", 21, down("db2", 20)).Subject.First = false
			p.live("oncall", down("db3", 30))
		}, "oncall 0-: notified@1 notified@21"},
		{"fallback and escalation", func(p *past) {
			p.first("oncall", 1, a).Outcome = model.OutcomeFailed
			p.add("oncall", 2, model.Delivery{Outcome: model.OutcomeFailed, Firing: 1})
			for minute, to := range map[int]string{3: "sms", 15: "leads", 40: "leads"} {
				d := p.add("oncall", minute, model.Delivery{Outcome: model.OutcomeSent, Firing: 1, Escalation: &model.Escalation{From: "oncall", Fallback: to == "sms"}})
				d.Key = d.Key.Via(to)
			}
			p.first("oncall", 6, a)
			p.live("oncall", a)
		}, "oncall 0-: failed@1 failed@2 fell-back@3 notified@6 escalated@15 notified@40; outage 1-6 2 [sms]"},
		{"a second escalation with new alerts, and a late integration", func(p *past) {
			p.first("oncall", 1, a)
			for minute, since := range map[int]int{16: 1, 20: 1, 45: 30} {
				e := &model.Escalation{From: "oncall", Since: ms(since)}
				d := p.add("oncall", minute, model.Delivery{Outcome: model.OutcomeSent, Reason: model.ReasonNewAlerts, Firing: 1, Escalation: e})
				d.Key = d.Key.Via("leads")
			}
			p.live("oncall", a)
		}, "oncall 0-: notified@1 escalated@16 notified@20 escalated@45"},
		{"acknowledgements", func(p *past) {
			p.first("oncall", 1, a)
			p.resolved("oncall", 10, 9)
			p.first("oncall", 21, again)
			p.live("oncall", again)
			p.Acks = []*model.Ack{
				{At: ms(30), Until: ms(500), Alerts: model.AlertSet{1}},
				{At: ms(22), Until: ms(25), EndedBy: "user:bob", Groups: []string{model.GroupID("oncall", groupKey)}},
				{At: ms(2), Until: ms(50), Alerts: model.AlertSet{a.Hash}},
			}
		}, "oncall 0-9: notified@1 acked@2 ended@9 resolved@10; oncall 20-: notified@21 acked@22 ack-ended@25"},
		{"a reload routes an alert of an earlier run again", func(p *past) {
			old := down("db2", 0)
			old.EndsAt, old.UpdatedAt = alert.Nanos(at(9)), alert.Nanos(at(9))
			p.first("oncall", 1, old)
			p.resolved("oncall", 10, 9)
			p.first("oncall", 21, down("db1", 20))
			p.resolved("oncall", 25, 24)
			p.live("oncall", old)
		}, "oncall 0-9: notified@1 ended@9 resolved@10; oncall 20-24: notified@21 ended@24 resolved@25"},
		{"silences", func(p *past) {
			p.first("oncall", 1, a, down("db2", 0))
			p.resolved("oncall", 10, 9)
			var all silenceList
			for name, value := range map[string]string{"alertname": "Down", "instance": "db1"} {
				all = append(all, &model.Silence{
					CreatedBy: name, StartsAt: ms(len(name) - 4), EndsAt: ms(60), MatcherSets: [][]model.Matcher{{{Name: name, Value: value}}},
				})
			}
			p.Silences = all
		}, "oncall 0-9: notified@1 silenced@5 ended@9 resolved@10 [alertname 5-9]"},
		{"a silence outlasts an inhibition", func(p *past) {
			p.first("oncall", 1, a)
			p.resolved("oncall", 10, 9)
			p.change(statelog.Inhibited, 2, a)
			p.Silences = silenceList{{
				ID: "s1", CreatedBy: "ann", StartsAt: ms(4), EndsAt: ms(60), MatcherSets: [][]model.Matcher{{{Name: "alertname", Value: "Down"}}},
			}}
			p.change(statelog.Silenced, 4, a)
			p.changes[1].By = "s1"
		}, "oncall 0-9: notified@1 silenced@4 ended@9 resolved@10 [RackDown 2-4] [ann 4-9]"},
		{"never notified", func(p *past) {
			p.change(statelog.Inhibited, 1, a)
			p.change(statelog.Resolved, 9, a)
			p.change(statelog.Inhibited, 21, again)
			p.change(statelog.Resolved, 29, again)
		}, "oncall 0-9: ended@9 [RackDown 1-9]; oncall 20-29: ended@29 [RackDown 21-29]"},
		{"route edit", func(p *past) {
			p.first("oncall", 1, a)
			version(p, 5, "chat")
			p.first("chat", 5, a)
			p.live("chat", a)
		}, "chat 0-: notified@1 rerouted@5 notified@5"},
		{"route edit after an alert has fired again", func(p *past) {
			p.first("oncall", 1, a)
			p.change(statelog.Resolved, 19, a)
			p.changes = append(p.changes, statelog.Change{Kind: statelog.Received, At: at(20), StartsAt: at(20), Hash: a.Hash})
			p.add("oncall", 25, model.Delivery{Outcome: model.OutcomeSent, Reason: model.ReasonRepeat, Firing: 1})
			version(p, 30, "chat")
			p.first("chat", 30, again)
			p.live("chat", again)
		}, "chat 0-: notified@1 notified@25 rerouted@30 notified@30"},
		{"route edit of a muted alert", func(p *past) {
			p.first("oncall", 1, a)
			p.change(statelog.Inhibited, 2, a)
			version(p, 5, "chat")
			p.add("oncall", 5, model.Delivery{Outcome: model.OutcomeEnded, Ended: ms(3)}) // of another alert
			p.live("chat", a)
		}, "chat 0-: notified@1 rerouted@5 [RackDown 2-100]"},
		{"route edit and rollback", func(p *past) {
			p.first("oncall", 1, a)
			version(p, 5, "chat")
			p.first("chat", 6, a)
			version(p, 7, "oncall")
			p.live("oncall", a)
		}, "oncall 0-: notified@1 rerouted@5 notified@6 rerouted@7"},
		{"two routes and an unrelated edit", func(p *past) {
			version(p, 0, "oncall", "chat")
			p.first("oncall", 1, a)
			p.first("chat", 2, down("db1", 0), down("db2", -1))
			version(p, 5, "oncall", "chat")
			p.resolved("oncall", 10, 9)
			p.resolved("chat", 10, 9)
		}, "chat -1-9: notified@2 ended@9 resolved@10; oncall 0-9: notified@1 ended@9 resolved@10"},
		{"a parallel route that is first notified after an edit", func(p *past) {
			version(p, 0, "oncall", "chat")
			p.first("oncall", 1, a)
			version(p, 5, "oncall", "chat")
			p.first("chat", 6, a)
		}, "oncall 0-1?: notified@1; chat 0-6?: notified@6"},
		{"an edit removes one of two routes", func(p *past) {
			version(p, 0, "oncall", "chat")
			p.first("oncall", 1, a)
			version(p, 5, "chat")
			p.first("chat", 6, a)
		}, "oncall 0-1?: notified@1; chat 0-6?: notified@6"},
		{"route edit after an unrelated one", func(p *past) {
			p.first("oncall", 1, a)
			version(p, 3, "oncall")
			version(p, 5, "chat")
			p.first("chat", 6, a)
		}, "chat 0-6?: notified@1 rerouted@5 notified@6"},
		{"the earlier version is not retained", func(p *past) {
			p.Versions = nil
			p.first("oncall", 1, a)
			version(p, 5, "chat")
			p.first("chat", 6, a)
		}, "oncall 0-1?: notified@1; chat 0-6?: notified@6"},
		{"pings and refreshes", func(p *past) {
			p.first("global", 1, a).Key.Integration = "forward/1"
			p.add("global", 4, model.Delivery{Outcome: model.OutcomeSent, Reason: model.ReasonRepeat, Firing: 1}).Key.Integration = "forward/1"
			p.first("switch", 1, a).Key.Group = model.PingGroup
			p.live("global", a)
		}, "global 0-: forwarded@1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := &past{Sources: history.Sources{Now: at(100)}}
			version(p, -10, "oncall")
			c.setup(p)
			p.Changes = slices.Values(p.changes)
			if got := summarize(history.Build(&p.Sources, history.Query{})); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
			compareWithBuild(t, p.Sources)
		})
	}
}

func TestRunIsDescribedAndFound(t *testing.T) {
	p := &past{Sources: history.Sources{Now: at(100)}}
	p.first("oncall", 1, down("db1", 0), down("db2", 0))
	p.resolved("oncall", 10, 9)
	onHost := func(r *history.Run) bool {
		return r.Matches(func(ls alert.Labels) bool { return ls.Get("instance") == "db2" })
	}
	h := history.Build(&p.Sources, history.Query{From: at(5), Group: model.GroupID("oncall", groupKey), Match: onHost})
	if len(h.Runs) != 1 {
		t.Fatalf("got %d runs, want 1", len(h.Runs))
	}
	r := h.Runs[0]
	if r.Title != "Node is unreachable." || r.Name != "Down" || r.Severity != alert.Critical || r.Count != 2 || r.Partial || !strings.Contains(r.Where.String(), "db2") {
		t.Errorf("got %+v", r)
	}
	for _, q := range []history.Query{{From: at(11)}, {Until: at(-1)}, {Group: "other"}} {
		if got := summarize(history.Build(&p.Sources, q)); got != "" {
			t.Errorf("%+v selects %s, want nothing", q, got)
		}
	}
}

// A former member of a rotation can learn late that an alert has resolved.
func TestRunOmitsTheAlertsOfAnEarlierRun(t *testing.T) {
	p := &past{Sources: history.Sources{Now: at(100)}}
	earlier, current := down("db1", 0), down("db2", 20)
	p.first("oncall", 1, earlier)
	p.resolved("oncall", 10, 9)
	p.first("oncall", 21, current)
	p.add("oncall", 22, model.Delivery{Outcome: model.OutcomeSent, Resolved: 1, Subject: dispatcher.NewSubject(groupLabels, []*alert.Alert{earlier}, nil)})
	p.live("oncall", current)
	if r := history.Build(&p.Sources, history.Query{}).Runs[1]; !r.Start.Equal(at(20)) || r.Hashes.Has(earlier.Hash) {
		t.Errorf("the second run starts at %v with the alerts %v, want only db2 from %v", r.Start, r.Alerts, at(20))
	}
}

// A group keeps an alert while its resolved notification fails. A later run, which was never notified,
// must not claim that alert.
func TestUnnotifiedRunOmitsARetainedAlert(t *testing.T) {
	p := &past{Sources: history.Sources{Now: at(31)}}
	earlier, current := down("db1", 0), down("db2", 20)
	p.first("oncall", 1, earlier)
	p.resolved("oncall", 10, 9)
	earlier.EndsAt, current.EndsAt = alert.Nanos(at(9)), alert.Nanos(at(30))
	p.live("oncall", current)
	p.Groups[0].Alerts = append(p.Groups[0].Alerts, dispatcher.GroupedAlert{Alert: earlier, Status: &dispatcher.AlertStatus{}})
	if r := history.Build(&p.Sources, history.Query{}).Runs[1]; !r.Hashes.Has(current.Hash) || r.Hashes.Has(earlier.Hash) {
		t.Errorf("the second run has the alerts %v, want only db2", r.Alerts)
	}
}

func TestOpenRunKnowsWhatStillFires(t *testing.T) {
	p := &past{Sources: history.Sources{Now: at(100)}}
	p.first("oncall", 1, down("db1", 0), down("db2", 0))
	p.live("oncall", down("db2", 0))
	r := history.Build(&p.Sources, history.Query{}).Runs[0]
	if len(r.Alerts) != 2 || len(r.Firing) != 1 || r.Firing[0].Get("instance") != "db2" {
		t.Errorf("got alerts %v, of which %v fire; want two, of which db2 fires", r.Alerts, r.Firing)
	}
}

func TestSubjectIsBounded(t *testing.T) {
	var alerts []*alert.Alert
	for i := range 50 {
		long := strings.Repeat("ü", 500)
		a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": long, "severity": "page", "pod": fmt.Sprint(long, i), "cluster": long, long: "x"}))
		alerts = append(alerts, &a)
	}
	for _, n := range []int{1, 2, 50} {
		if s := dispatcher.NewSubject(alert.Labels{}, alerts[:n], nil); s.Size() > model.MaxSubjectBytes || !s.Cut || !slices.Contains(s.Shared, "page") {
			t.Errorf("the subject of %d alerts has %d bytes: %+v", n, s.Size(), s)
		}
	}
}

func TestUnackedAlertsOfAnAcknowledgedRun(t *testing.T) {
	db1, db2 := down("db1", 0), down("db2", 10)
	ack := func(a *alert.Alert, from, until int) *model.Ack {
		return &model.Ack{
			At: ms(from), Until: ms(until), Alerts: model.NewAlertSet(a.Hash), Newest: model.MillisOf(alert.Time(a.StartsAt)),
			Groups: []string{model.GroupID("oncall", groupKey)},
		}
	}
	for _, c := range []struct {
		name   string
		other  *alert.Alert
		muted  bool
		acks   []*model.Ack
		since  time.Time
		partly bool
	}{
		{"joined", db2, false, []*model.Ack{ack(db1, 2, 60)}, at(10), true},
		{"joined but muted", db2, true, []*model.Ack{ack(db1, 2, 60)}, time.Time{}, false},
		{"only the muted one acknowledged", db2, true, []*model.Ack{ack(db2, 12, 60)}, at(0), true},
		{"both acknowledged", db2, false, []*model.Ack{ack(db2, 12, 60), ack(db1, 2, 60)}, time.Time{}, false},
		{"one expired", db2, false, []*model.Ack{ack(db2, 12, 60), ack(db1, 2, 20)}, at(20), true},
		{"both expired", db2, false, []*model.Ack{ack(db2, 12, 25), ack(db1, 2, 20)}, at(20), false},
		{"the only acknowledged one fired again", down("db2", 15), false, []*model.Ack{ack(db2, 12, 60)}, at(0), false},
		{"fired again", down("db2", 15), false, []*model.Ack{ack(db2, 12, 60), ack(db1, 2, 60)}, at(15), true},
	} {
		p := past{Sources: history.Sources{Now: at(30), Acks: c.acks, Changes: slices.Values([]statelog.Change{})}}
		p.first("oncall", 1, db1)
		p.live("oncall", db1)
		other := dispatcher.GroupedAlert{Alert: c.other, Status: &dispatcher.AlertStatus{}}
		if c.muted {
			other.Status.State = dispatcher.StateSuppressed
		}
		p.Groups[0].Alerts = append(p.Groups[0].Alerts, other)
		r := history.Build(&p.Sources, history.Query{}).Runs[0]
		var since time.Time
		if last := r.Unacked[len(r.Unacked)-1]; last.Until.IsZero() {
			since = last.From
		}
		if !since.Equal(c.since) || r.PartlyAcked != c.partly {
			t.Errorf("%s: unacknowledged since %v, partly %t; want %v, %t", c.name, since, r.PartlyAcked, c.since, c.partly)
		}
	}
}

// An alert that is posted with only an end time starts at that time, as in Alertmanager.
func TestFailuresOfAnAlertThatStartsInTheFuture(t *testing.T) {
	p, a := &past{Sources: history.Sources{Now: at(5)}}, down("a", 60)
	for minute := range 3 {
		p.first("oncall", minute, a).Outcome = model.OutcomeFailed
	}
	p.live("oncall", a)
	if h := history.Build(&p.Sources, history.Query{}); len(h.Runs) != 1 || len(h.Runs[0].Events) != 3 {
		t.Errorf("got %q, want one run with all failures", summarize(h))
	}
}

func TestOutageBeginsWithTheRequestThatHung(t *testing.T) {
	p, a := &past{Sources: history.Sources{Now: at(5)}}, down("a", 0)
	hung := p.first("oncall", 2, a)
	hung.Outcome, hung.Took = model.OutcomeFailed, time.Minute.Milliseconds()
	p.first("oncall", 3, a)
	p.live("oncall", a)
	if got := history.Build(&p.Sources, history.Query{}).Outages; len(got) != 1 || !got[0].From.Equal(at(1)) || !got[0].Until.Equal(at(3)) {
		t.Errorf("Outages = %+v, want one from minute 1 to 3", got)
	}
}

func TestMutedAlertThatStartsInTheFuture(t *testing.T) {
	p, a := &past{Sources: history.Sources{Now: at(5)}}, down("a", 60)
	p.change(statelog.Inhibited, 1, a)
	p.Changes = slices.Values(p.changes)
	p.live("oncall", a)
	if h := history.Build(&p.Sources, history.Query{}); len(h.Runs) != 1 {
		t.Errorf("got %q, want one run", summarize(h))
	}
}

func TestMuteTellsActiveFromMuteIntervals(t *testing.T) {
	for outside, want := range map[bool]history.MuteKind{false: history.ByTimeInterval, true: history.OutsideTimeInterval} {
		p, a := &past{Sources: history.Sources{Now: at(100)}}, down("db1", 0)
		p.change(statelog.Muted, 1, a)
		p.changes[0].Outside = outside
		p.change(statelog.Resolved, 9, a)
		log := statelog.New(func() time.Time { return p.Now }, nil)
		for _, c := range p.changes {
			log.Add(c)
		}
		p.Changes = log.All()
		if got := history.Build(&p.Sources, history.Query{}).Runs[0].Muted; len(got) != 1 || got[0].Kind != want {
			t.Errorf("outside %t: got %+v, want the kind %d", outside, got, want)
		}
	}
}
