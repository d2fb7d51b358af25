package health

import (
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/service/tally"
	"tocsin/fsm/model"
)

func TestFindFailing(t *testing.T) {
	failed := func(ago time.Duration, partly, passedTest bool) tally.Integration {
		return tally.Integration{IsFailing: true, PassedTest: passedTest, Failure: tally.Failure{Partly: partly, Last: model.MillisOf(now.Add(-ago))}}
	}
	day := tally.Day{Integrations: map[tally.Key]tally.Integration{
		{Receiver: "recent"}:            failed(time.Minute, false, false),
		{Receiver: "recovered"}:         {Failure: tally.Failure{Last: model.MillisOf(now)}},
		{Receiver: "long ago"}:          failed(time.Hour, false, false),
		{Receiver: "long ago, waiting"}: failed(time.Hour, false, false),
		{Receiver: "tested"}:            failed(time.Minute, false, true),
		{Receiver: "tested, waiting"}:   failed(time.Minute, false, true),
		{Receiver: "truncated, tested"}: failed(4*time.Hour, true, true),
	}}
	waiting := func(map[tally.Key]bool) []tally.Key {
		return []tally.Key{{Receiver: "long ago, waiting"}, {Receiver: "tested, waiting"}}
	}
	var got []string
	for _, f := range findFailing(day, waiting, nil, now) {
		got = append(got, f.Receiver)
	}
	if want := []string{"long ago, waiting", "recent", "tested, waiting", "truncated, tested"}; !slices.Equal(got, want) {
		t.Errorf("failing integrations = %q, want %q", got, want)
	}
}

var now = time.Date(2026, 11, 21, 8, 0, 0, 0, time.UTC)
