package incarnation_test

import (
	"errors"
	"testing"
	"time"

	"tocsin/cluster/incarnation"
	"tocsin/fsm/model"
)

var now = time.Date(2026, 11, 21, 10, 0, 0, 0, time.UTC)

// opposite maps a relation to the same relation seen from the other side.
var opposite = map[model.Relation]model.Relation{
	model.IncarnationSame: model.IncarnationSame, model.IncarnationNewer: model.IncarnationOlder, model.IncarnationOlder: model.IncarnationNewer, model.IncarnationUnrelated: model.IncarnationUnrelated,
}

// An incarnation is newer than another only if it descends from it, regardless of their numbers and
// times. Two nodes never both consider their own incarnation the newer one.
func TestRelationOf(t *testing.T) {
	var first incarnation.Incarnation
	second := first.Next(now)
	third := second.Next(now.Add(time.Hour))
	rival := first.Next(now) // the same number in the same second
	later := rival.Next(now.Add(2 * time.Hour)).Next(now.Add(3 * time.Hour))
	restored := first.NextUnrelated(now.Add(4 * time.Hour))
	distant := second
	for range incarnation.MaxHistory - 1 {
		distant = distant.Next(now)
	}
	for name, c := range map[string]struct {
		ours, theirs incarnation.Incarnation
		want         model.Relation
	}{
		"an incarnation and itself":                          {second, second, model.IncarnationSame},
		"two clusters that were never recovered":             {first, incarnation.Incarnation{}, model.IncarnationSame},
		"recovered once":                                     {first, second, model.IncarnationNewer},
		"recovered twice":                                    {first, third, model.IncarnationNewer},
		"recovered again":                                    {second, third, model.IncarnationNewer},
		"two survivors, each made the only voter":            {second, rival, model.IncarnationUnrelated},
		"two survivors, both recovered again later":          {third, later, model.IncarnationUnrelated},
		"restored from a backup":                             {first, restored, model.IncarnationUnrelated},
		"restored from a backup, beside a recovered cluster": {second, restored, model.IncarnationUnrelated},
		"recovered after a restore":                          {restored, restored.Next(now), model.IncarnationNewer},
		"recovered more often than the history holds":        {first, distant, model.IncarnationUnrelated},
		"recovered as often as the history holds":            {second, distant, model.IncarnationNewer},
	} {
		if got := c.ours.RelationOf(c.theirs); got != c.want {
			t.Errorf("%s: (%v).RelationOf(%v) = %s, want %s", name, c.ours, c.theirs, got, c.want)
		}
		if got := c.theirs.RelationOf(c.ours); got != opposite[c.want] {
			t.Errorf("%s, reversed: (%v).RelationOf(%v) = %s, want %s", name, c.theirs, c.ours, got, opposite[c.want])
		}
	}
	if second.Number() != 2 || third.Number() != 3 || restored.Number() != 2 || !second.StartedAt().Equal(now) || !first.StartedAt().IsZero() {
		t.Errorf("got %v, %v, %v, %v; want the numbers 1, 2, 3, 2, and a start time on all but the first", first, second, third, restored)
	}
}

// Encoding round-trips, the first incarnation encodes as empty, and malformed input is rejected.
func TestEncodeDecode(t *testing.T) {
	inc := incarnation.Incarnation{}
	for i := range 2 * incarnation.MaxHistory {
		s := inc.Encode()
		got, err := incarnation.Decode(s)
		if err != nil || got.RelationOf(inc) != model.IncarnationSame || got.Number() != inc.Number() || got.Encode() != s || len(s) > 64 || (s == "") != (i == 0) {
			t.Errorf("%v encodes to %d bytes and decodes to %v, %v; want the same incarnation from at most 64 bytes", inc, len(s), got, err)
		}
		inc = inc.Next(now)
	}
	encoded := inc.Encode()
	for _, s := range []string{"\x00", encoded[:1], encoded[:5], encoded + "x", encoded + encoded[1:9], "\x01\x00\x00\x00\x00\x00\x00\x00\x00", "\xff\xff"} {
		if got, err := incarnation.Decode(s); !errors.Is(err, incarnation.ErrMalformed) {
			t.Errorf("Decode(%q) = %v, %v; want ErrMalformed", s, got, err)
		}
	}
}
