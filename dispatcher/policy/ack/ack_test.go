package ack_test

import (
	"errors"
	"iter"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/ack"
	"tocsin/fsm/model"
)

var ackedAt = time.Date(2026, 11, 21, 2, 3, 4, 0, time.UTC)

func alertOf(name string, ago time.Duration) *alert.Alert {
	a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": name}))
	a.StartsAt = ackedAt.Add(-ago).UnixNano()
	return &a
}

// recordView is a set of records at a revision.
type recordView struct {
	rev uint64
	all []model.Record
}

func (v recordView) RecordRev() uint64 { return v.rev }

func (v recordView) Records(k model.RecordKind) iter.Seq[model.Record] {
	return func(yield func(model.Record) bool) {
		for _, r := range v.all {
			if r.Kind == k && !yield(r) {
				return
			}
		}
	}
}

func TestIndex(t *testing.T) {
	v := recordView{}
	index := ack.NewIndex(func() ack.RecordView { return v }, slog.New(slog.DiscardHandler))
	disk, load := alertOf("Disk", time.Hour), alertOf("Load", time.Minute)
	add := func(by string, duration time.Duration, at time.Time, alerts ...*alert.Alert) *model.Ack {
		t.Helper()
		a, err := ack.New(by, "", alerts, duration, at)
		if err != nil {
			t.Fatal(err)
		}
		v = recordView{v.rev + 1, append(v.all, a.Record())}
		return a
	}
	expectAcked := func(a *alert.Alert, at time.Time, until time.Duration, authors ...string) {
		t.Helper()
		var got []string
		for _, k := range index.Of(a, at) {
			got = append(got, k.By)
		}
		if strings.Join(got, " ") != strings.Join(authors, " ") {
			t.Errorf("acknowledged by %v, want %v", got, authors)
		}
		if end := index.Until(a, at); end.IsZero() != (until == 0) || until != 0 && !end.Equal(ackedAt.Add(until)) {
			t.Errorf("Until() = %v, want %v after ackedAt", end, until)
		}
	}
	expectAcked(disk, ackedAt, 0)
	first := add("ann", 4*time.Hour, ackedAt, disk, load)
	expectAcked(disk, ackedAt, 4*time.Hour, "ann")
	add("ben", time.Hour, ackedAt.Add(time.Minute), disk)
	expectAcked(disk, ackedAt.Add(time.Minute), 4*time.Hour, "ben", "ann")
	expectAcked(load, ackedAt, 4*time.Hour, "ann")
	expectAcked(disk, ackedAt.Add(2*time.Hour), 4*time.Hour, "ann")
	expectAcked(disk, ackedAt.Add(4*time.Hour), 0)
	expectAcked(alertOf("Disk", -time.Second), ackedAt.Add(time.Minute), 0) // it resolved, and fires again
	expectAcked(alertOf("Net", time.Hour), ackedAt, 0)
	if index.Get(first.ID) == nil || index.Get("x") != nil {
		t.Error("Get must find the first acknowledgement by its ID, and nothing by an unknown ID")
	}
	v = recordView{v.rev + 1, append([]model.Record{{Kind: model.RecordAck, Name: "bad", Body: []byte("?")}}, v.all...)}
	expectAcked(load, ackedAt, 4*time.Hour, "ann")
}

// An end in the future would keep the escalation timer stopped.
func TestEndedAckEndsNoLaterThanItsRecord(t *testing.T) {
	disk := alertOf("Disk", time.Hour)
	a, err := ack.New("ann", "", []*alert.Alert{disk}, 0, ackedAt)
	if err != nil {
		t.Fatal(err)
	}
	endedAt := ackedAt.Add(time.Minute)
	a.EndedBy, a.Until = "user:ben", model.MillisOf(endedAt.Add(time.Hour)) // by a clock that is ahead
	r := a.Record()
	r.Stamp = model.MillisOf(endedAt)
	index := ack.NewIndex(func() ack.RecordView { return recordView{1, []model.Record{r}} }, slog.New(slog.DiscardHandler))
	if _, end := index.Last(disk); !end.Equal(endedAt) {
		t.Errorf("the acknowledgement ends at %v, want %v", end, endedAt)
	}
}

func TestNewRejectsInvalidInput(t *testing.T) {
	many := make([]*alert.Alert, model.MaxAckAlerts+1)
	for i := range many {
		many[i] = alertOf(strconv.Itoa(i), 0)
	}
	long := strings.Repeat("x", model.MaxAckText)
	for name, c := range map[string]struct {
		by, comment string
		alerts      []*alert.Alert
		duration    time.Duration
		want        string
	}{
		"no alerts":         {"ann", "", nil, 0, "no firing, unmuted alert"},
		"too many alerts":   {"ann", "", many, 0, "select fewer"},
		"duration too long": {"ann", "", many[:1], 9 * time.Hour, "8 hours at most"},
		"negative duration": {"ann", "", many[:1], -time.Hour, "8 hours at most"},
		"no author":         {"", "", many[:1], 0, "a name is required"},
		"blank author":      {"  ", "", many[:1], 0, "a name is required"},
		"comment too long":  {"ann", long, many[:1], 0, "longer than"},
	} {
		if _, err := ack.New(c.by, c.comment, c.alerts, c.duration, ackedAt); !errors.Is(err, ack.ErrInvalid) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: New() = %v, want ErrInvalid with the reason", name, err)
		}
	}
	a, err := ack.New("a", long[1:], many[1:], 0, ackedAt)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(a.Record().Body); n > model.MaxRecordBytes {
		t.Errorf("the largest acknowledgement has %d bytes, want at most %d", n, model.MaxRecordBytes)
	}
}
