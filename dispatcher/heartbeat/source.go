package heartbeat

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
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

const (
	// stallThreshold is the gap between two checks above which the process counts as suspended.
	stallThreshold = 3 * time.Second
	// partitionFactor multiplies the timeout while the node is partitioned, and for catchUpDelay
	// afterwards, during which the missed beats arrive.
	partitionFactor = 3
	catchUpDelay    = 5 * time.Second
	// startGrace is the maximum time after a start in which no source is lost. If it were longer,
	// restarts could hide that a nightly job is missing.
	startGrace = 10 * time.Minute
	// forgottenTTL is how long a forgotten source keeps its marker, so that absent nodes learn of
	// it.
	forgottenTTL = 7 * 24 * time.Hour
)

// Check raises and resolves the HeartbeatLost alerts. Call it every second, once there is a
// configuration.
func (w *Watcher) Check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if gap := now.Sub(w.lastCheck); gap > stallThreshold && !w.lastCheck.IsZero() {
		for _, s := range w.sources {
			s.resume(now, gap)
		}
	}
	w.drainInbox(now)
	if w.lastCheck = now; len(w.sources)+len(w.raised) == 0 {
		return
	}
	if !w.opts.Connected() {
		w.lastPartitioned = now
	}
	lost := make(map[model.AlertHash]bool)
	for _, s := range w.sources {
		if s.isWatched() && w.checkSource(s, now) {
			lost[s.lostLabels.Hash()] = true
		} else if s.beat.event != eventAdded || !s.isWatched() {
			lost[s.lostLabels.Hash()] = false
		}
		if s.beat.event == eventForgotten && now.Sub(s.since) > forgottenTTL {
			w.dropMarker(s.marker)
		}
	}
	w.resolveRecovered(lost)
}

// resume excludes a suspension of the process from the source's silence. If the source became
// overdue during it, its beat may have been lost, so it gets the same grace period as after a
// start.
func (s *source) resume(now time.Time, gap time.Duration) {
	silent := now.Sub(s.since)
	left := s.timeout() - max(0, silent-gap)
	if left > 0 && silent >= s.timeout() {
		left = max(left, min(s.timeout(), startGrace))
	}
	s.since = now.Add(left - s.timeout())
}

// drainInbox processes the store's changes since the last check.
func (w *Watcher) drainInbox(now time.Time) {
	w.inboxMu.Lock()
	in := w.inbox
	w.inbox = newInbox()
	w.inboxMu.Unlock()
	for r := range in.own {
		if r.Load().IsMarker() {
			w.trackMarker(r)
		} else {
			w.raised[r] = struct{}{}
		}
	}
	w.countSources()
	for _, h := range *w.heartbeats.Load() {
		for r := range in.beats {
			if a := r.Load(); h.matches(a) {
				w.recordPost(h, a)
			}
		}
		h.since = cmp.Or(h.since, now)
		if labels := sourceLabels(h.config, alert.Labels{}); h.sources == 0 && w.sources[labels.Hash()] == nil {
			// Use the oldest possible timestamp, so that it never replaces a beat that another node
			// has.
			a := beat{event: eventAdded, at: w.opts.Now()}.marker(labels)
			a.UpdatedAt = 1
			w.putMarker(a)
		}
	}
}

func (w *Watcher) countSources() {
	for _, h := range *w.heartbeats.Load() {
		h.sources = 0
	}
	for _, s := range w.sources {
		if s.beat.event == eventReceived {
			s.heartbeat.sources++
		}
	}
}

// writeBeat replaces the marker of a source, even if the clock was set back.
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

// trackMarker updates a source from its marker, and pins the marker while its heartbeat is
// configured.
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
		s.beat, s.since = b, time.Now()
		if h.since.IsZero() { // the beat is from before the start
			s.since = s.since.Add(min(0, b.at.Sub(w.opts.Now())))
		}
	}
}

func (w *Watcher) dropMarker(marker *alert.Record) {
	if hash := marker.Load().Hash; w.sources[hash] != nil && w.sources[hash].marker == marker {
		delete(w.sources, hash)
		marker.Release()
	}
}

// firingAlert returns the HeartbeatLost alert of s if it fires and refers to the source's last
// beat, and nil otherwise. An alert that is newer than the marker may have overtaken a later
// marker, or may come from a partitioned node. The times of the beats distinguish these cases.
func (w *Watcher) firingAlert(s *source) *alert.Alert {
	r, ok := w.opts.Store.Get(s.lostLabels.Hash())
	if !ok {
		return nil
	}
	a := r.Load()
	last := a.Annotations.Get(config.LastBeatAnnotation)
	at, err := time.Parse(time.RFC3339Nano, last)
	ahead := err == nil && at.After(s.beat.at) && a.UpdatedAt > s.marker.Load().UpdatedAt
	if a.Resolved(w.opts.Now()) || last != s.beat.String() && !ahead {
		return nil
	}
	return a
}

// checkSource reports whether s is lost, and raises or refreshes its alert if so.
func (w *Watcher) checkSource(s *source, now time.Time) (lost bool) {
	wall, partitioned := w.opts.Now(), now.Sub(w.lastPartitioned) < catchUpDelay
	if a := w.firingAlert(s); a != nil {
		if alert.Time(a.EndsAt).Sub(wall) < lostAlertTTL/2 {
			w.opts.Raise(s.lostAlert(wall, partitioned))
		}
		return true
	}
	wait := s.timeout()
	if partitioned {
		wait *= partitionFactor
	}
	if now.Sub(s.since) < wait || now.Sub(s.heartbeat.since) < min(wait, startGrace) {
		return false
	}
	w.opts.Logger.Warn("Heartbeat lost", "heartbeat", s.status().Source(), "last", s.beat.String(), "cut_off", partitioned)
	w.opts.Raise(s.lostAlert(wall, partitioned))
	return true
}

// resolveRecovered resolves the alerts of sources that sent a beat, were forgotten, or are no
// longer configured. lost has no key for a source that this node has never seen. A partitioned node
// leaves the alerts of such sources alone, because its configuration may be old, or the marker
// still in transit.
func (w *Watcher) resolveRecovered(lost map[model.AlertHash]bool) {
	now := w.opts.Now()
	for r := range w.raised {
		a := *r.Load()
		switch isLost, known := lost[a.Hash]; {
		case a.Resolved(now) || !isOwnLostAlert(&a):
			delete(w.raised, r)
		case isLost, !known && time.Since(w.lastPartitioned) < catchUpDelay:
		default:
			a.EndsAt, a.UpdatedAt = alert.Nanos(now), max(alert.Nanos(now), a.UpdatedAt+1)
			a.StartsAt = min(a.StartsAt, a.EndsAt)
			w.opts.Raise(a)
		}
	}
}

// The labels of a marker, in addition to the "by" labels. byLabel lists their names, so the sources
// of a heartbeat are forgotten when its "by" changes.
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
	at, _ := time.Parse(time.RFC3339Nano, marker.Annotations.Get("at")) // written by marker
	return beat{event(marker.Annotations.Get("event")), at, marker.Annotations.Get("from")}
}

// String returns the value for config.LastBeatAnnotation.
func (b beat) String() string {
	if b.event != eventReceived {
		return "never"
	}
	return b.at.Format(time.RFC3339Nano)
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
