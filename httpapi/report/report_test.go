package report_test

import (
	"encoding/json"
	"iter"
	"slices"
	"testing"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/report"
)

var periodEnd = time.Date(2026, 11, 21, 8, 0, 0, 0, time.UTC)

// entryAt returns a history entry from the given number of minutes before periodEnd.
func entryAt(minutes int, group, integration string, outcome model.Outcome, firing uint32) model.Delivery {
	at := model.Millis(periodEnd.Add(-time.Duration(minutes) * time.Minute).UnixMilli())
	d := model.Delivery{
		Seq: uint64(10_000 - minutes), Key: model.DeliveryKey{Receiver: "shop", Integration: integration, Group: group},
		Outcome: outcome, Firing: firing, At: at, Stamp: at,
	}
	if outcome == model.OutcomeFailed {
		d.Error = "answered 503"
	}
	return d
}

// history returns a function that pages through rows as the state machine does.
func history(entries []model.Delivery) func(model.HistoryQuery) ([]model.Delivery, error) {
	return func(q model.HistoryQuery) ([]model.Delivery, error) {
		var out []model.Delivery
		for _, d := range entries {
			if (q.Before == 0 || d.Seq < q.Before) && len(out) < q.Limit {
				out = append(out, d)
			}
		}
		return out, nil
	}
}

func silences(all ...*model.Silence) iter.Seq[*model.Silence] { return slices.Values(all) }

func TestBuild(t *testing.T) {
	entries := []model.Delivery{
		entryAt(1, "disk", "slack", model.OutcomeSent, 0),
		entryAt(10, "disk", "slack", model.OutcomeSent, 1),
		entryAt(11, "disk", "pagerduty", model.OutcomeSent, 1),
		entryAt(12, "disk", "pagerduty", model.OutcomeFailed, 1),
		entryAt(30, "disk", "slack", model.OutcomeSent, 2),
		entryAt(40, "slow", "email", model.OutcomeFailed, 1),
		entryAt(50, "slow", "slack", model.OutcomeSent, 1),
		entryAt(800, "old", "slack", model.OutcomeSent, 1),
	}
	at := func(d time.Duration) model.Millis { return model.Millis(periodEnd.Add(d).UnixMilli()) }
	var auditQuery model.AuditQuery
	r, err := report.Build(report.Sources{
		Deliveries: history(entries),
		Audit: func(q model.AuditQuery) ([]model.AuditEntry, error) {
			auditQuery = q
			return []model.AuditEntry{{Stamp: at(-time.Hour), Who: model.Actor{Name: "ann"}, Action: "silence.create", Outcome: "ok"}}, nil
		},
		Silences: silences(
			&model.Silence{ID: "later", StartsAt: at(-time.Hour), EndsAt: at(2 * time.Hour)},
			&model.Silence{ID: "over", StartsAt: at(-time.Hour), EndsAt: at(-time.Minute)},
			&model.Silence{ID: "soon", StartsAt: at(-time.Hour), EndsAt: at(time.Hour), Comment: "new disks"},
		),
	}, periodEnd.Add(-12*time.Hour), periodEnd)
	if err != nil {
		t.Fatal(err)
	}
	if r.Firing != 4 || r.Resolved != 1 || r.Groups != 2 || len(r.Noisiest) != 2 || r.Noisiest[0].Group != "disk" || r.Noisiest[0].Times != 2 {
		t.Errorf("report = %+v, want 4 firing, 1 resolved, 2 groups, and disk as the noisiest", r)
	}
	if len(r.Failed) != 2 || r.Failed[0].Integration != "email" || r.Failed[0].Works || !r.Failed[1].Works || r.Failed[0].Error != "answered 503" {
		t.Errorf("Failed = %+v, want email still failing and pagerduty working again", r.Failed)
	}
	if len(r.Silences) != 2 || r.Silences[0].ID != "soon" || len(r.Changes) != 1 || auditQuery.Since != at(-12*time.Hour) {
		t.Errorf("Silences = %+v, Changes = %+v; want the 2 active silences in order of expiry, and 1 change in the period", r.Silences, r.Changes)
	}
	if _, err := json.Marshal(r); err != nil {
		t.Error(err)
	}
}

// Build stops paging through the history at the start of the period.
func TestBuildReadsOnlyThePeriod(t *testing.T) {
	var entries []model.Delivery
	for i := range 5000 {
		entries = append(entries, entryAt(i, "disk", "slack", model.OutcomeSent, 1))
	}
	calls, all := 0, history(entries)
	r, err := report.Build(report.Sources{Silences: silences(), Deliveries: func(q model.HistoryQuery) ([]model.Delivery, error) {
		calls++
		return all(q)
	}}, periodEnd.Add(-1500*time.Minute), periodEnd)
	if err != nil || r.Firing != 1500 || calls != 2 || r.Truncated {
		t.Errorf("got %d notifications in %d calls and error %v, want 1500 in 2 calls", r.Firing, calls, err)
	}
}
