package history_test

import (
	"slices"
	"testing"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// versionTo returns a version that routes every alert to each of the receivers, grouped by its name.
func versionTo(t *testing.T, rev uint64, at time.Time, receivers ...string) history.Version {
	t.Helper()
	text := "route:\n  receiver: none\n  group_by: [alertname]\n  routes:\n"
	defined := "receivers:\n- name: none\n"
	for _, name := range receivers {
		text += "  - {receiver: " + name + ", continue: true}\n"
		defined += "- name: " + name + "\n"
	}
	c, err := amconfig.Load(text + defined)
	if err != nil {
		t.Fatal(err)
	}
	return history.Version{Rev: rev, At: at, Routes: func() (*route.Tree, error) { return route.New(c.Route) }}
}

func TestRunIsJoinedIfASendOutlastsTheEdit(t *testing.T) {
	subject := &model.Subject{Start: 1000, Alerts: []model.SubjectAlert{{Hash: 7}}}
	before, after := model.DeliveryKey{Receiver: "team", Group: groupKey}, model.DeliveryKey{Receiver: "db", Group: groupKey}
	h := history.Build(&history.Sources{
		Now:      model.Millis(9000).Time(),
		Versions: []history.Version{versionTo(t, 1, model.Millis(1).Time(), "team"), versionTo(t, 2, model.Millis(5000).Time(), "db")},
		Deliveries: []*model.Delivery{
			{Seq: 1, Key: before, Outcome: model.OutcomeSent, At: 2000, Firing: 1, Subject: subject},
			{Seq: 2, Key: after, Outcome: model.OutcomeSent, At: 5100, Firing: 1, Subject: subject},
			{Seq: 3, Key: before, Outcome: model.OutcomeFailed, At: 5400, Took: 500, Firing: 1},
		},
	}, history.Query{})
	if len(h.Runs) != 1 || h.Runs[0].Receiver != "db" {
		t.Errorf("got %d runs, want one that has moved to db", len(h.Runs))
	}
}

// A receiver that knew only the alert that has ended gets its end after the edit.
func TestRunIsJoinedDespiteTheEndOfOneAlert(t *testing.T) {
	subject := &model.Subject{Start: 1000, Alerts: []model.SubjectAlert{{Hash: 7}}}
	before, after := model.DeliveryKey{Receiver: "team", Group: groupKey}, model.DeliveryKey{Receiver: "db", Group: groupKey}
	h := history.Build(&history.Sources{
		Now:      model.Millis(9000).Time(),
		Versions: []history.Version{versionTo(t, 1, model.Millis(1).Time(), "team"), versionTo(t, 2, model.Millis(5000).Time(), "db")},
		Deliveries: []*model.Delivery{
			{Seq: 1, Key: before, Outcome: model.OutcomeSent, At: 2000, Firing: 2, Subject: subject},
			{Seq: 2, Key: before.Via("sms"), Outcome: model.OutcomeEnded, At: 5100, Ended: 4000},
			{Seq: 3, Key: after, Outcome: model.OutcomeSent, At: 5100, Firing: 1, Subject: subject},
		},
	}, history.Query{})
	if len(h.Runs) != 1 || h.Runs[0].Receiver != "db" {
		t.Errorf("got %d runs, want one that has moved to db", len(h.Runs))
	}
}

// Of a muted alert, only the labels are known. They must not replace the summary of a notification.
func TestReroutedRunKeepsItsSummary(t *testing.T) {
	p, a := &past{Sources: history.Sources{Now: at(20)}}, down("a", 0)
	p.Versions = []history.Version{versionTo(t, 1, at(0), "oncall"), versionTo(t, 2, at(3), "db")}
	p.change(statelog.Inhibited, 1, a)
	p.first("db", 5, a)
	p.change(statelog.Resolved, 9, a)
	p.resolved("db", 10, 9)
	p.Changes = slices.Values(p.changes)
	if h := history.Build(&p.Sources, history.Query{}); len(h.Runs) != 1 || h.Runs[0].Title != "Node is unreachable." {
		t.Errorf("got %q with the title %q, want one run with the summary", summarize(h), h.Runs[0].Title)
	}
}

// A group keeps its key after an edit of its route, and changes it once its incident is resolved. If the edit
// has split the group instead, the alerts that stayed have a run of their own.
func TestRunIsJoinedIfItsKeyChangesAfterTheEdit(t *testing.T) {
	version := func(rev uint64, at model.Millis, routes string) history.Version {
		c, err := amconfig.Load("route: {receiver: team, routes: [" + routes + "]}\nreceivers: [{name: team}]")
		if err != nil {
			t.Fatal(err)
		}
		return history.Version{Rev: rev, At: at.Time(), Routes: func() (*route.Tree, error) { return route.New(c.Route) }}
	}
	moved, stayed := down("moved", 0), down("stayed", 0)
	for wantRuns, before := range map[int][]*alert.Alert{1: {moved}, 2: {moved, stayed}} {
		delivery := func(seq uint64, key string, at model.Millis, alerts ...*alert.Alert) *model.Delivery {
			subject := &model.Subject{Start: 1000}
			for _, a := range alerts {
				subject.Alerts = append(subject.Alerts, model.SubjectAlert{Hash: a.Hash, Labels: []string{"instance", a.Labels.Get("instance")}})
			}
			return &model.Delivery{
				Seq: seq, Key: model.DeliveryKey{Receiver: "team", Group: key}, Outcome: model.OutcomeSent, At: at, Firing: uint32(len(alerts)), Subject: subject,
			}
		}
		h := history.Build(&history.Sources{
			Now:      model.Millis(9000).Time(),
			Versions: []history.Version{version(1, 1, ""), version(2, 5000, "{matchers: [instance=moved]}")},
			Deliveries: []*model.Delivery{
				delivery(1, "{}:{}", 2000, before...), delivery(2, "{}:{}", 6000, before[len(before)-1]), delivery(3, `{}/{instance="moved"}:{}`, 8000, moved),
			},
		}, history.Query{})
		if len(h.Runs) != wantRuns {
			t.Errorf("with %d alerts before the edit: got %q, want %d runs", len(before), summarize(h), wantRuns)
		}
	}
}
