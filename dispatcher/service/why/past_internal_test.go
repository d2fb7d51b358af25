package why

import (
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
)

var otherAlert = &model.Subject{Alerts: []model.SubjectAlert{{Hash: 8}}}

var thisAlert = &model.Subject{Alerts: []model.SubjectAlert{{Hash: 7}}}

// queryOf returns a query for alert 7, which fired from 1000 to 5000. Each list is one run.
func queryOf(runs ...[]model.Delivery) *sentQuery {
	q := &sentQuery{alert: 7, since: model.Millis(1000).Time(), until: model.Millis(5000).Time()}
	for _, deliveries := range runs {
		run := new(history.Run)
		for _, d := range deliveries {
			d.Key.Receiver = "oncall"
			kind := history.Notified
			if d.Outcome == model.OutcomeFailed {
				kind = history.Failed
			}
			run.Events = append(run.Events, history.Event{Kind: kind, At: d.At.Time(), Delivery: &d})
		}
		q.runs = append(q.runs, run)
	}
	return q
}

// The verdict claims no more than the record of a notification shows.
func TestOutcome(t *testing.T) {
	const named, group, nobody = "receiver oncall was notified", "receiver oncall was notified of its group", "no one was notified"
	for name, c := range map[string]struct {
		delivery model.Delivery
		want     string
	}{
		"naming it":               {model.Delivery{At: 2000, Firing: 1, Subject: thisAlert}, named},
		"late, but naming it":     {model.Delivery{At: 6000, Firing: 1, Subject: thisAlert}, named},
		"naming no alert":         {model.Delivery{At: 2000, Firing: 1}, group},
		"late, naming no alert":   {model.Delivery{At: 6000, Firing: 1}, "it ended before the next notification of its group"},
		"with unlisted alerts":    {model.Delivery{At: 2000, Firing: 2, Subject: otherAlert}, group},
		"with other alerts only":  {model.Delivery{At: 2000, Firing: 1, Subject: otherAlert}, nobody},
		"before it began":         {model.Delivery{At: 500, Firing: 1}, nobody},
		"only its end is sent":    {model.Delivery{At: 6000, Resolved: 1, Subject: thisAlert}, nobody},
		"the notification failed": {model.Delivery{At: 2000, Firing: 1, Outcome: model.OutcomeFailed}, "no one was reached while it fired"},
	} {
		// A second run of the group must not hide the first.
		if got := queryOf([]model.Delivery{c.delivery}, nil).outcome().text(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDeliveriesOfAStory(t *testing.T) {
	for name, c := range map[string]struct {
		deliveries []model.Delivery
		want       []model.Millis
	}{
		"only other alerts": {
			[]model.Delivery{{At: 2000, Firing: 1, Subject: otherAlert}, {At: 3000, Firing: 2, Subject: thisAlert}},
			[]model.Millis{3000},
		},
		"the group fires on": {
			[]model.Delivery{{At: 2000, Firing: 2}, {At: 6000, Firing: 1, Resolved: 1}, {At: 7000, Firing: 1}, {At: 8000, Resolved: 1}},
			[]model.Millis{2000, 6000},
		},
		"a repeat arrives after the end": {
			[]model.Delivery{{At: 5400, Firing: 1}, {At: 6000, Firing: 1}, {At: 7000, Resolved: 1}},
			[]model.Millis{5400, 7000},
		},
		"the resolved notification is retried": {
			[]model.Delivery{{At: 6000, Resolved: 1, Outcome: model.OutcomeFailed}, {At: 7000, Resolved: 1}},
			[]model.Millis{6000, 7000},
		},
	} {
		var got []model.Millis
		for _, e := range queryOf(c.deliveries).deliveries() {
			got = append(got, e.Delivery.At)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got the notifications at %v, want %v", name, got, c.want)
		}
	}
}

func TestRetryWithinOneDeliveryIsMentioned(t *testing.T) {
	for tries, want := range map[uint32]string{1: "1 firing, accepted in 500 ms", 2: "1 firing, accepted in 500 ms, after a failed attempt on b"} {
		d := &model.Delivery{Outcome: model.OutcomeSent, Firing: 1, Took: 500, Tries: tries, Node: "b"}
		if got := deliveryStep(d, "Slack", false, func() []model.Peer { return []model.Peer{{ID: "a"}, {ID: "b"}} }).Note; got != want {
			t.Errorf("%d tries: note = %q, want %q", tries, got, want)
		}
	}
}

func TestRecordedSilenceOfAnotherAlertIsOmitted(t *testing.T) {
	s := &model.Silence{ID: "s", StartsAt: 100_000, EndsAt: 300_000, MatcherSets: [][]model.Matcher{{{Name: "host", Value: "west"}}}}
	ex := &Explainer{opts: Options{Silence: func(string) (*model.Silence, bool) { return s, true }}}
	from, until := time.Unix(100, 0), time.Unix(200, 0)
	run := &history.Run{Muted: []history.Mute{{Kind: history.BySilence, From: from, Until: until, Silence: s}}}
	for host, want := range map[string]int{"west": 1, "east": 0} {
		if got := ex.recordedMuteSteps(run, new(alert.NewLabels(map[string]string{"host": host})), from, until); len(got) != want {
			t.Errorf("%s has the steps %+v, want %d", host, got, want)
		}
	}
}

func TestGivingUpIsMentioned(t *testing.T) {
	failed := model.Delivery{At: 2000, Firing: 1, Outcome: model.OutcomeFailed, Key: model.DeliveryKey{Integration: "dead"}}
	for name, c := range map[string]struct {
		sentTo    string
		view      *dispatcher.GroupView
		wantSteps int
	}{
		"given up":      {"working", nil, 1},
		"still retried": {"working", new(dispatcher.GroupView), 0},
		"recovered":     {"dead", nil, 0},
	} {
		sent := model.Delivery{At: 3000, Firing: 1, Outcome: model.OutcomeSent, Key: model.DeliveryKey{Integration: c.sentTo}}
		e := &ended{seen: true, view: c.view}
		if got := e.givenUpSteps(queryOf([]model.Delivery{failed, sent}), new(route.Route), time.Unix(9000, 0)); len(got) != c.wantSteps {
			t.Errorf("%s: steps = %+v, want %d", name, got, c.wantSteps)
		}
	}
}
