package alert_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

// A merge passes the earlier start on only within one firing, because acknowledgements identify a firing
// by its start. Both nodes must get the same result.
func TestMergeKeepsStartOfSameFiring(t *testing.T) {
	const secondStart = 2 * time.Minute
	for name, c := range map[string]struct {
		olderUpdated         time.Duration
		olderBeat, newerBeat string
		wantStart            time.Duration
	}{
		"last updated before the second start": {olderUpdated: secondStart - time.Millisecond, wantStart: secondStart},
		"updated at the second start":          {olderUpdated: secondStart},
		"same loss of a heartbeat":             {olderBeat: "2026-03-01T11:55:00Z", newerBeat: "2026-03-01T11:55:00Z"},
		"heartbeat that was never received":    {olderBeat: "never", newerBeat: "never"},
		"next loss of a heartbeat":             {olderBeat: "2026-03-01T11:55:00Z", newerBeat: "2026-03-01T12:01:00Z", wantStart: secondStart},
	} {
		older := withLastBeat(newAlert("x", "", times{end: 5 * time.Minute, updated: c.olderUpdated}), c.olderBeat)
		newer := withLastBeat(newAlert("x", "", times{start: secondStart, end: 7 * time.Minute, updated: 3 * time.Minute}), c.newerBeat)
		want := newer
		want.StartsAt = at(c.wantStart)
		for order, states := range map[string][]alert.Alert{"older first": {older, newer}, "newer first": {newer, older}} {
			s := alert.NewStore(alert.Options{})
			s.Merge(base.Add(3*time.Minute), states)
			if got := describe(onlyAlert(s)); got != describe(&want) {
				t.Errorf("%s, %s:\n got %s\nwant %s", name, order, got, describe(&want))
			}
		}
	}
}

// withLastBeat returns the alert with the annotation of a lost heartbeat, unless beat is empty.
func withLastBeat(a alert.Alert, beat string) alert.Alert {
	if beat != "" {
		a.Annotations = alert.NewAnnotations(map[string]string{alert.LastBeatAnnotation: beat})
	}
	return a
}

// A post without startsAt starts at its arrival. It continues the stored firing, however long it has waited.
func TestLatePostKeepsStart(t *testing.T) {
	for _, waited := range []time.Duration{0, alert.LateThreshold} {
		s := alert.NewStore(alert.Options{})
		s.Put(base, []alert.Alert{newAlert("x", "", times{end: 5 * time.Minute})})
		next := newAlert("x", "", times{start: time.Minute, end: 6 * time.Minute, updated: time.Minute})
		s.Put(base.Add(time.Minute+waited), []alert.Alert{next})
		if got := onlyAlert(s); got.StartsAt != at(0) || got.EndsAt != next.EndsAt {
			t.Errorf("waited %v: got %s, want the first start and the second end", waited, describe(got))
		}
	}
}
