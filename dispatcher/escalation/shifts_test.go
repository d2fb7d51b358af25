package escalation_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/escalation"
	"tocsin/dispatcher/rotation"
	"tocsin/fsm/model"
)

// Bob is second line, and covers for ann as first line.
func TestStandInDuringAnOverride(t *testing.T) {
	rotationOf := func(members string) *config.Rotation {
		return &config.Rotation{Members: strings.Fields(members), Shift: 24 * time.Hour, WallStart: minute(0).UTC(), Location: time.UTC}
	}
	cover := []*model.Override{{Member: "bob", From: model.MillisOf(minute(10)), Until: model.MillisOf(minute(70))}}
	for second, want := range map[string]string{"bob cem ann": "cem", "bob ann cem": "cem", "bob ann": "ann", "bob": "bob"} {
		policies := map[string]config.Policy{"team": {Rotation: rotationOf("ann bob cem")}, "second": {Rotation: rotationOf(second)}}
		got := escalation.ShiftFor(policies, "team", "second", func(name string) rotation.Shift {
			return rotation.At(policies[name].Rotation, map[string][]*model.Override{"team": cover}[name], minute(20))
		})
		if got.Member != want {
			t.Errorf("second line [%s]: the escalation goes to %s, want %s", second, got.Member, want)
		}
	}
}
