package heartbeat

import (
	"fmt"
	"maps"
	"strings"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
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

func lostLabels(h *config.Heartbeat, source alert.Labels) alert.Labels {
	m := byValues(h, source)
	maps.Copy(m, h.Labels)
	m["alertname"], m[config.HeartbeatLabel] = config.HeartbeatLost, h.Name
	return alert.NewLabels(m)
}

// lostAlert returns the HeartbeatLost alert for s.
func (s *source) lostAlert(now time.Time, partitioned bool) alert.Alert {
	b, a := s.beat, alert.FromLabels(s.lostLabels)
	a.StartsAt, a.UpdatedAt, a.EndsAt = alert.Nanos(now), alert.Nanos(now), alert.Nanos(now.Add(lostAlertTTL))
	at := b.at.Format(time.DateTime + " UTC")
	description := "It was added at " + at + ", and was never heard."
	if b.event == eventReceived {
		description = strings.TrimSuffix("Last heard at "+at+" from "+b.from, " from ") + "."
	}
	if partitioned {
		description += " The reporting node is cut off from the other nodes, which may still receive it."
	}
	if strings.Contains(b.from, "://") {
		a.GeneratorURL = b.from
	}
	a.Annotations = alert.NewAnnotations(map[string]string{
		"summary":     fmt.Sprintf("Heartbeat %s was not heard for %s", s.status().Source(), prommodel.Duration(s.timeout())),
		"description": description, config.LastBeatAnnotation: b.String(),
	})
	return a
}

// isOwnLostAlert reports whether a is a HeartbeatLost alert of this cluster, as opposed to one that
// another cluster has forwarded.
func isOwnLostAlert(a *alert.Alert) bool {
	return a.Name() == config.HeartbeatLost && a.Annotations.Get(config.LastBeatAnnotation) != "" && a.Annotations.Get(alert.PathAnnotation) == ""
}
