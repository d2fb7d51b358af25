package ui

import (
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
)

// lastNotified returns the run that ended last among those of the past day that reached a receiver.
// It returns nil if there is none, or if such a run is still open, for example under a silence.
func (vb *viewBuilder) lastNotified() *history.Run {
	// An error is ignored, because the line is optional, and the History view reports it.
	last, _ := vb.ui.svc.History.LastNotified(vb.now.Add(-defaultHistoryHours*time.Hour), func(r *history.Run) bool {
		return r.Severity <= alert.Warning || !vb.ui.svc.IsHeartbeat(&alert.Alert{Labels: r.Labels})
	})
	if last == nil || last.Open {
		return nil
	}
	return last
}
