package ui

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/httpapi/backend"
)

// heartbeatLine reports one heartbeat above the list, as in "Prometheus heard 35 s ago".
type heartbeatLine struct {
	Name string
	// Last is zero if the heartbeat was never received.
	Last time.Time
	Lost bool
	// MoreLost counts the other lost heartbeats.
	MoreLost int
}

// heartbeatLine returns the line for the heartbeat that needs attention most, or nil if there is
// none. Among healthy heartbeats it prefers the most frequent kind, or else a nightly job would
// always displace Prometheus.
func (vb *viewBuilder) heartbeatLine() *heartbeatLine {
	all := vb.ui.svc.Heartbeats.List().Heartbeats
	for i := range vb.groups {
		for j := range vb.groups[i].Alerts {
			if a := vb.groups[i].Alerts[j].Alert; a.Name() == backend.WatchdogName && !vb.ui.svc.Heartbeats.IsBeat(a) {
				all = append(all, model.Heartbeat{Name: "Prometheus", Last: model.At(alert.Time(a.UpdatedAt))})
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	h := slices.MinFunc(all, func(a, b model.Heartbeat) int {
		return cmp.Or(btoi(b.Lost)-btoi(a.Lost), cmp.Compare(a.After, b.After), a.Last.Compare(b.Last.Time))
	})
	line := &heartbeatLine{Name: strings.ToUpper(h.Name[:1]) + h.Name[1:], Last: h.Last.Time, Lost: h.Lost}
	if !h.Lost {
		return line
	}
	for _, name := range slices.Sorted(maps.Keys(h.Labels)) {
		line.Name += " " + clip(h.Labels[name])
	}
	for _, other := range all {
		line.MoreLost += btoi(other.Lost)
	}
	line.MoreLost--
	return line
}
