package heartbeat

import (
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// source is one sender of a heartbeat.
type source struct {
	heartbeat *heartbeat
	// marker is pinned in the store. beat is its content as last read.
	marker *alert.Record
	beat   beat
	// since is the monotonic time from which the source counts as silent.
	since time.Time
	// lostLabels are the labels of the alert that is raised when the source is lost.
	lostLabels alert.Labels
}

// isWatched reports whether the source can be lost. A heartbeat that was never received has one
// placeholder source without labels.
func (s *source) isWatched() bool {
	return s.beat.event == eventReceived || s.beat.event == eventAdded && s.heartbeat.sources == 0
}

// timeout returns how long the source may be silent before it is lost.
func (s *source) timeout() time.Duration { return s.heartbeat.config.After }

func (s *source) status() model.Heartbeat {
	h := model.Heartbeat{Name: s.heartbeat.config.Name, Labels: byValues(s.heartbeat.config, s.marker.Load().Labels), After: model.Seconds(s.timeout().Seconds()), From: s.beat.from}
	if s.beat.event == eventReceived {
		h.Last = model.At(s.beat.at)
	}
	return h
}

// lostAlertTTL is the timeout of a HeartbeatLost alert. A beat resolves the alert, so this only has
// to exceed any outage of the whole cluster.
const lostAlertTTL = 30 * 24 * time.Hour
