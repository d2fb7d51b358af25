package heartbeat

import (
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
)

// writeBeat replaces the marker of a source. The new marker always gets a later UpdatedAt than the
// old one, so that it wins even if the clock was set back.
func (w *Watcher) writeBeat(labels alert.Labels, b beat) {
	a := b.marker(labels)
	a.UpdatedAt = alert.Nanos(b.at)
	if r, ok := w.opts.Store.Get(a.Hash); ok {
		a.UpdatedAt = max(a.UpdatedAt, r.Load().UpdatedAt+1)
	}
	w.putMarker(a)
}

func (w *Watcher) putMarker(marker alert.Alert) {
	w.opts.Raise(marker)
	if r, ok := w.opts.Store.Get(marker.Hash); ok {
		w.trackMarker(r)
	}
}

// trackMarker updates a source from its marker. It keeps the marker pinned in the store for as long
// as the source's heartbeat is configured.
func (w *Watcher) trackMarker(marker *alert.Record) {
	a := marker.Load()
	h := w.find(a.Labels.Get(nameLabel))
	if h == nil || !a.IsMarker() || !a.Labels.Equal(sourceLabels(h.config, a.Labels)) {
		w.dropMarker(marker)
		return
	}
	s := w.sources[a.Hash]
	if s == nil {
		if !marker.Hold() {
			return
		}
		s = &source{marker: marker}
		w.sources[a.Hash] = s
	}
	s.heartbeat, s.lostLabels = h, lostLabels(h.config, a.Labels)
	if b := parseBeat(a); b != s.beat {
		s.beat, s.silentSince = b, time.Now()
		if h.firstCheck.IsZero() { // the heartbeat is not checked yet, so the beat predates this process
			s.silentSince = s.silentSince.Add(min(0, b.at.Sub(w.opts.Now())))
		}
	}
}

func (w *Watcher) dropMarker(marker *alert.Record) {
	if hash := marker.Load().Hash; w.sources[hash] != nil && w.sources[hash].marker == marker {
		delete(w.sources, hash)
		marker.Release()
	}
}

// A marker has these labels in addition to the heartbeat's "by" labels. The value of byLabel lists
// the names of the "by" labels. If that list changes, the old markers no longer match, and their
// sources are dropped.
const (
	nameLabel = "__heartbeat__"
	byLabel   = "__by__"
)

// sourceLabels returns the labels of the marker for an alert that matches h.
func sourceLabels(h *config.Heartbeat, ls alert.Labels) alert.Labels {
	m := byValues(h, ls)
	m[nameLabel], m[byLabel] = h.Name, strings.Join(slices.Sorted(slices.Values(h.By)), ",")
	return alert.NewLabels(m)
}

func byValues(h *config.Heartbeat, ls alert.Labels) map[string]string {
	m := make(map[string]string)
	for _, name := range h.By {
		if value := ls.Get(name); value != "" {
			m[name] = value
		}
	}
	return m
}

// beat is the content of a marker: the last event of a source.
type beat struct {
	event event
	at    time.Time // on the wall clock of the node that recorded it
	from  string
}

type event string

const (
	eventAdded     event = "added" // configured, but never received
	eventReceived  event = "heard"
	eventForgotten event = "forgotten"
)

func (b beat) marker(labels alert.Labels) alert.Alert {
	return alert.NewMarker(labels, map[string]string{"event": string(b.event), "at": b.at.UTC().Format(time.RFC3339Nano), "from": b.from})
}

func parseBeat(marker *alert.Alert) beat {
	at, _ := time.Parse(time.RFC3339Nano, marker.Annotations.Get("at")) // beat.marker wrote it, so it is valid
	return beat{event(marker.Annotations.Get("event")), at, marker.Annotations.Get("from")}
}

// String returns the value for alert.LastBeatAnnotation.
func (b beat) String() string {
	if b.event != eventReceived {
		return "never"
	}
	return b.at.Format(time.RFC3339Nano)
}
