package why

import (
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

func TestArrivalAfterARestartIsNotTheFirst(t *testing.T) {
	start := time.Unix(1000, 0)
	for arrival, want := range map[time.Duration][]string{
		time.Second: {"Received from prom", "notified"},
		time.Minute: {"Started firing", "notified", "Still firing when this node heard of it from prom"},
	} {
		var got []string
		for _, s := range sortSteps([]timeline.Step{
			{At: model.At(start.Add(arrival)), Kind: timeline.Received, Text: receivedFrom + "prom"},
			{At: model.At(start.Add(5 * time.Second)), Kind: timeline.Sent, Text: "notified"},
		}, start) {
			got = append(got, s.Text)
		}
		if !slices.Equal(got, want) {
			t.Errorf("arrival after %v: steps %q, want %q", arrival, got, want)
		}
	}
}

func TestLateArrivalPrecedesItsRoute(t *testing.T) {
	start := time.Unix(1000, 0)
	arrival := start.Add(time.Hour)
	for name, routedAt := range map[string]time.Time{"no edit": {}, "an edit before the arrival": start.Add(time.Minute)} {
		got := sortSteps([]timeline.Step{
			{At: model.At(start), Kind: timeline.Received, Text: "Started firing"},
			{At: model.At(arrival), Kind: timeline.Received, Text: receivedFrom + "prom"},
			{At: model.At(routedAt), Kind: timeline.Routed},
		}, start)
		if last := got[2]; last.Kind != timeline.Routed || !last.At.Equal(arrival) {
			t.Errorf("%s: steps %+v, want the route last, at the time of the arrival", name, got)
		}
	}
}
