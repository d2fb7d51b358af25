package plan

import (
	"cmp"
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Past describes how the change would route the alerts that no longer fire. Its places name only
// receivers, because inhibition, time intervals and timers are not replayed.
type Past struct {
	// Alerts counts the distinct ended alerts that this node has seen since Since.
	Alerts int
	Since  time.Time
	Moves  []Move
}

// comparePast routes the alerts of in.History that are not firing through both configurations.
func comparePast(in *Input, firing map[model.AlertHash]*alert.Alert) *Past {
	if in.Old == nil || in.History == nil {
		return nil
	}
	before := &evaluation{places: make(map[model.AlertHash][]Place)}
	after := &evaluation{places: make(map[model.AlertHash][]Place), alerts: make(map[model.AlertHash]*alert.Alert)}
	for c := range in.History.All() {
		if firing[c.Hash] == nil && after.alerts[c.Hash] == nil {
			after.alerts[c.Hash] = &alert.Alert{Labels: c.Labels}
			before.places[c.Hash] = routedReceivers(in.Old, c.Labels)
			after.places[c.Hash] = routedReceivers(in.New, c.Labels)
		}
	}
	return &Past{Alerts: len(after.alerts), Since: in.History.Since(), Moves: findMoves(before, after)}
}

// routedReceivers returns one place for each receiver of an alert, sorted by name.
func routedReceivers(c *config.Config, labels alert.Labels) (places []Place) {
	for _, r := range c.Routes.Match(labels) {
		places = append(places, Place{Receiver: r.Receiver})
	}
	slices.SortFunc(places, func(a, b Place) int { return cmp.Compare(a.Receiver, b.Receiver) })
	return slices.Compact(places)
}
