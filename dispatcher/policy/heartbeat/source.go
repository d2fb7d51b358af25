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
	// silentSince is the monotonic time from which the source counts as silent.
	silentSince time.Time
	// lostLabels are the labels of the alert that is raised when the source is lost.
	lostLabels alert.Labels
}

// isWatched reports whether the source can be declared lost. That is true for a source that has
// sent a beat and is not forgotten. While a heartbeat has no such source, a placeholder source
// without labels is watched instead.
func (s *source) isWatched() bool {
	return s.beat.event == eventReceived || s.beat.event == eventAdded && s.heartbeat.sources == 0
}

// timeout returns how long the source may be silent before it is lost.
func (s *source) timeout() time.Duration { return s.heartbeat.config.After }

func (s *source) status() model.Heartbeat {
	h := model.Heartbeat{
		Name:   s.heartbeat.config.Name,
		Labels: byValues(s.heartbeat.config, s.marker.Load().Labels),
		After:  model.Seconds(s.timeout().Seconds()),
		From:   s.beat.from,
	}
	if s.beat.event == eventReceived {
		h.Last = model.At(s.beat.at)
	}
	return h
}

// lostAlertTTL is the timeout of a HeartbeatLost alert. The alert is meant to fire until a beat
// resolves it, so the timeout has to exceed any outage of the whole cluster.
const lostAlertTTL = 30 * 24 * time.Hour
