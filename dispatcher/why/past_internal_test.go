package why

import (
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/history"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
)

var otherAlert = &model.Subject{Alerts: []model.SubjectAlert{{Hash: 8}}}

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
		"with other alerts only":  {history.Notified, model.Delivery{At: 2000, Firing: 1, Subject: otherAlert}, "no one was notified"},
		"with unlisted alerts":    {history.Notified, model.Delivery{At: 2000, Firing: 2, Subject: otherAlert}, "receiver oncall was notified"},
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

func TestStoryOmitsAFallbackAfterTheAlertEnded(t *testing.T) {
	key := model.DeliveryKey{Receiver: "oncall", Group: "{}:{}"}.Via("sms")
	run := &history.Run{Events: []history.Event{
		{Kind: history.FellBack, At: model.Millis(6000).Time(), Delivery: &model.Delivery{Key: key, At: 6000, Firing: 1, Subject: otherAlert}},
		{Kind: history.NotifiedResolved, At: model.Millis(7000).Time(), Delivery: &model.Delivery{Key: key, At: 7000, Resolved: 1}},
	}}
	q := &sentQuery{run: run, alert: 7, since: model.Millis(1000).Time(), until: model.Millis(5000).Time()}
	for e := range q.events() {
		t.Errorf("the story has the notification at %d, which was about another alert", e.Delivery.At)
	}
}

func TestStoryOmitsTheEndOfOtherAlerts(t *testing.T) {
	d := &model.Delivery{At: 2000, Resolved: 1}
	run := &history.Run{Events: []history.Event{{Kind: history.NotifiedResolved, At: d.At.Time(), Delivery: d}}}
	q := &sentQuery{run: run, alert: 7, since: model.Millis(1000).Time(), firing: true}
	for range q.events() {
		t.Error("the story of a firing alert has a notification without firing alerts")
	}
}

// Of two notified alerts, the first ends while it is muted, so the last notification has only the second.
func TestStoryOmitsALastNotificationThatLacksTheAlert(t *testing.T) {
	run := &history.Run{Events: []history.Event{
		{Kind: history.Notified, At: model.Millis(2000).Time(), Delivery: &model.Delivery{At: 2000, Firing: 2}},
		{Kind: history.NotifiedResolved, At: model.Millis(9000).Time(), Delivery: &model.Delivery{At: 9000, Resolved: 1, Ended: 8000}},
	}}
	for end, want := range map[model.Millis]int{5000: 1, 8000: 2} {
		q := &sentQuery{run: run, alert: 7, since: model.Millis(1000).Time(), until: end.Time()}
		if got := len(slices.Collect(q.events())); got != want {
			t.Errorf("the story of the alert that ended at %d has %d notifications, want %d", end, got, want)
		}
	}
}

func TestStoryHasARepeatThatArrivedAfterTheEnd(t *testing.T) {
	run := new(history.Run)
	for _, at := range []model.Millis{2000, 5400} {
		run.Events = append(run.Events, history.Event{Kind: history.Notified, At: at.Time(), Delivery: &model.Delivery{At: at, Firing: 1}})
	}
	q := &sentQuery{run: run, alert: 7, since: model.Millis(1000).Time(), until: model.Millis(5000).Time()}
	if got := len(slices.Collect(q.events())); got != 2 {
		t.Errorf("the story has %d notifications, want 2", got)
	}
}

func TestRecordedSilenceOfAnotherAlertIsOmitted(t *testing.T) {
	s := &model.Silence{ID: "s", MatcherSets: [][]model.Matcher{{{Name: "host", Value: "west"}}}}
	ex := &Explainer{opts: Options{Silence: func(string) (*model.Silence, bool) { return s, true }}}
	from, until := time.Unix(100, 0), time.Unix(200, 0)
	run := &history.Run{Muted: []history.Mute{{Kind: history.BySilence, From: from, Until: until, Silence: s}}}
	for host, want := range map[string]int{"west": 1, "east": 0} {
		if got := ex.recordedMuteSteps(run, new(alert.NewLabels(map[string]string{"host": host})), from, until); len(got) != want {
			t.Errorf("%s has the steps %+v, want %d", host, got, want)
		}
	}
}

func TestStoryOfAnAlertThatWasAlwaysMutedHasNoNotification(t *testing.T) {
	d := &model.Delivery{Key: model.DeliveryKey{Receiver: "oncall"}, At: 7000, Resolved: 1}
	run := &history.Run{Events: []history.Event{{Kind: history.NotifiedResolved, At: d.At.Time(), Delivery: d}}}
	q := &sentQuery{run: run, alert: 7, since: model.Millis(1000).Time(), until: model.Millis(5000).Time()}
	q.muteSteps = []timeline.Step{{Kind: timeline.Held, At: model.AtMillis(1000)}}
	for range q.events() {
		t.Error("the story has the resolved notification of another alert")
	}
}
