package ui

import (
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
)

// lastNotified returns the run that ended last among those of the past day that reached a receiver.
// It returns nil if there is none, or if such a run is still open, for example under a silence.
func (vb *viewBuilder) lastNotified() *history.Run {
	h, err := vb.ui.svc.History.Read(history.Query{
		From: vb.now.Add(-defaultHistoryHours * time.Hour),
		Match: func(r *history.Run) bool {
			return r.Severity <= alert.Warning || !vb.ui.svc.IsHeartbeat(&alert.Alert{Labels: r.Labels})
		},
	})
	if err != nil {
		return nil // the line is optional, and the History view reports the error
	}
	var last *history.Run
	for _, r := range h.Runs {
		switch {
		case !r.Reached():
		case r.Open:
			return nil
		case last == nil || r.End.After(last.End):
			last = r
		}
	}
	return last
}
