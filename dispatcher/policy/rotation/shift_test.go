package rotation_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/fsm/model"
)

func newRotation(t *testing.T, zone string, shift time.Duration, hour, minute int) *config.Rotation {
	t.Helper()
	location, err := time.LoadLocation(zone)
	if err != nil {
		t.Fatal(err)
	}
	return &config.Rotation{
		Members: []string{"ann", "bob", "cem"}, Shift: shift, Location: location,
		WallStart: time.Date(2027, 1, 4, hour, minute, 0, 0, time.UTC),
	}
}

func TestHandoverStaysAtItsHour(t *testing.T) {
	for _, zone := range []string{"UTC", "Europe/Berlin", "America/New_York", "Australia/Lord_Howe"} {
		r := newRotation(t, zone, 7*24*time.Hour, 9, 0)
		for week := -60; week < 900; week++ {
			at := time.Date(2027, 1, 4+7*week, 9, 0, 0, 0, r.Location)
			s, before := rotation.At(r, nil, at), rotation.At(r, nil, at.Add(-time.Nanosecond))
			if s.Member != r.Members[(week+60)%3] || !s.From.Equal(at) || !before.Until.Equal(at) {
				t.Fatalf("%s: got %+v after %+v", at, s, before)
			}
		}
	}
}

// A handover in a skipped hour happens when the clocks change. A repeated hour brings no member back.
func TestShiftsWhenClocksChange(t *testing.T) {
	for day, want := range map[string][]string{
		"2027-03-28": {"cem 00:30 CET", "ann 01:30 CET", "bob 03:00 CEST", "cem 03:30 CEST"},
		"2027-10-31": {"ann 01:30 CEST", "bob 02:30 CEST", "cem 03:30 CET", "ann 04:30 CET"},
	} {
		r := newRotation(t, "Europe/Berlin", time.Hour, 1, 30)
		from, _ := time.Parse(time.DateOnly, day)
		var got []string
		for s := range rotation.Shifts(r, nil, from) {
			if last := rotation.At(r, nil, s.Until.Add(-time.Second)); last.Member != s.Member {
				t.Errorf("%s: the shift %+v ends with %s", day, s, last.Member)
			}
			got = append(got, s.Member+s.From.Format(" 15:04 MST"))
			if len(got) == len(want) {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", day, got, want)
		}
	}
}

func TestOverridesSplitShifts(t *testing.T) {
	r := newRotation(t, "UTC", 10*time.Hour, 0, 0)
	hour := func(h int) model.Millis { return model.MillisOf(r.WallStart.Add(time.Duration(h) * time.Hour)) }
	overrides := []*model.Override{
		{ID: "newer", Member: "bob", From: hour(4), Until: hour(6), At: hour(-9) + 3},
		{ID: "older", Member: "cem", From: hour(2), Until: hour(12), At: hour(-9) + 2},
		{ID: "hidden", Member: "ann", From: hour(7), Until: hour(8), At: hour(-9) + 1},
		{ID: "gone", Member: "dan", From: hour(1), Until: hour(15), At: hour(-9) + 4},
		{ID: "canceled", Member: "ann", From: hour(16), Until: hour(14), At: hour(-9) + 5, EndedBy: "ann"},
	}
	want := []string{"0-2 ann/", "2-4 cem/ann", "4-6 bob/ann", "6-12 cem/ann", "12-20 bob/"}
	for range 2 {
		var got []string
		for s := range rotation.Shifts(r, overrides, r.WallStart) {
			got = append(got, fmt.Sprintf("%d-%d %s/%s", s.From.Hour(), s.Until.Hour(), s.Member, s.InsteadOf))
			if len(got) == len(want) {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		slices.Reverse(overrides)
	}
}
