package why

import (
	"testing"

	"tocsin/dispatcher/history"
	"tocsin/fsm/model"
)

// The verdict names a receiver only if it accepted a notification while the alert fired.
func TestOutcome(t *testing.T) {
	const alert, start, end = 7, model.Millis(1000), model.Millis(5000)
	named := &model.Subject{Alerts: []model.SubjectAlert{{Hash: alert}}}
	for name, c := range map[string]struct {
		kind     history.Kind
		delivery model.Delivery
		want     string
	}{
		"while it fired":          {history.Notified, model.Delivery{At: 2000, Firing: 1}, "receiver oncall was notified"},
		"before it began":         {history.Notified, model.Delivery{At: 500, Firing: 1}, "no one was notified"},
		"after its end":           {history.Notified, model.Delivery{At: 6000, Firing: 1, Resolved: 1}, "no one was notified"},
		"slow, across its end":    {history.Notified, model.Delivery{At: 6000, Took: 2000, Firing: 1}, "receiver oncall was notified"},
		"late, but naming it":     {history.Notified, model.Delivery{At: 6000, Firing: 1, Subject: named}, "receiver oncall was notified"},
		"only its end is sent":    {history.NotifiedResolved, model.Delivery{At: 6000, Resolved: 1}, "no one was notified"},
		"the notification failed": {history.Failed, model.Delivery{At: 2000, Firing: 1}, "no one was reached while it fired"},
	} {
		c.delivery.Key.Receiver = "oncall"
		run := &history.Run{Events: []history.Event{{Kind: c.kind, At: c.delivery.At.Time(), Delivery: &c.delivery}}}
		q := &sentQuery{run: run, alert: alert, since: start.Time(), until: end.Time()}
		if got := q.outcome().text(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
