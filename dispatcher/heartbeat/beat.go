package heartbeat

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unique"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
)

// The labels of a marker, beside those of "by". It has the names of these, too, so the sources
// of a heartbeat are forgotten when its "by" changes.
const (
	nameLabel = "__heartbeat__"
	byLabel   = "__by__"
)

// sourceLabels are those of the marker for an alert that matches h.
func sourceLabels(h *config.Heartbeat, of alert.Labels) alert.Labels {
	m := byValues(h, of)
	m[nameLabel], m[byLabel] = h.Name, strings.Join(slices.Sorted(slices.Values(h.By)), ",")
	return alert.NewLabels(m)
}

func byValues(h *config.Heartbeat, of alert.Labels) map[string]string {
	m := make(map[string]string)
	for _, name := range h.By {
		if value := of.Get(name); value != "" {
			m[name] = value
		}
	}
	return m
}

// beat is what a marker says: the last thing that happened to a source.
type beat struct {
	event event
	at    time.Time // by the wall clock of the node where it happened
	from  string
}

type event string

const (
	added     event = "added" // to the configuration, and not heard yet
	heard     event = "heard"
	forgotten event = "forgotten"
)

func (b beat) marker(labels alert.Labels) alert.Alert {
	return alert.Marker(labels, map[string]string{"event": string(b.event), "at": b.at.UTC().Format(time.RFC3339Nano), "from": b.from})
}

func beatOf(marker *alert.Alert) beat {
	at, _ := time.Parse(time.RFC3339Nano, marker.Annotations.Get("at")) // written by marker
	return beat{event(marker.Annotations.Get("event")), at, marker.Annotations.Get("from")}
}

// String is the value of config.LastBeatAnnotation.
func (b beat) String() string {
	if b.event != heard {
		return "never"
	}
	return b.at.Format(time.RFC3339Nano)
}

// lostLasts is the timeout of the alert. It is resolved by a beat and not by time, so this
// only has to be longer than any outage of the whole cluster.
const lostLasts = 30 * 24 * time.Hour

func lostLabels(h *config.Heartbeat, source alert.Labels) alert.Labels {
	m := byValues(h, source)
	maps.Copy(m, h.Labels)
	m["alertname"], m[config.HeartbeatLabel] = config.HeartbeatLost, h.Name
	return alert.NewLabels(m)
}

// lostAlert says that the source was not heard after its last beat.
func (s *source) lostAlert(now time.Time, cutOff bool) alert.Alert {
	b, a := s.beat, alert.Of(s.lost)
	a.StartsAt, a.UpdatedAt, a.EndsAt = alert.Nanos(now), alert.Nanos(now), alert.Nanos(now.Add(lostLasts))
	at := b.at.Format(time.DateTime + " UTC")
	description := "It was added at " + at + ", and was never heard."
	if b.event == heard {
		description = strings.TrimSuffix("Last heard at "+at+" from "+b.from, " from ") + "."
	}
	if cutOff {
		description += " The node that says so is cut off from the others, which may still hear it."
	}
	if strings.Contains(b.from, "://") {
		a.GeneratorURL = unique.Make(b.from)
	}
	a.Annotations = alert.NewAnnotations(map[string]string{
		"summary":     fmt.Sprintf("Heartbeat %s was not heard for %s", s.status().Source(), prommodel.Duration(s.of.After)),
		"description": description, config.LastBeatAnnotation: b.String(),
	})
	return a
}

// raisedHere reports whether a is the alert of a heartbeat of this cluster, and not one that
// another has forwarded.
func raisedHere(a *alert.Alert) bool {
	return a.Name() == config.HeartbeatLost && a.Annotations.Get(config.LastBeatAnnotation) != "" && a.Annotations.Get(alert.PathAnnotation) == ""
}
