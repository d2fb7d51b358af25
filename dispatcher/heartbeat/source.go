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
	of *watched
	// marker is pinned in the store. beat is its content as last read.
	marker *alert.Record
	beat   beat
	// since is the monotonic time from which the source counts as silent.
	since time.Time
	// lostLabels are the labels of the alert that is raised when the source is lost.
	lost alert.Labels
}

// isWatched reports whether the source can be lost. A heartbeat that was never received has one
// placeholder source without labels.
func (s *source) watched() bool {
	return s.beat.event == heard || s.beat.event == added && s.of.sources == 0
}

func (s *source) status() model.Heartbeat {
	h := model.Heartbeat{Name: s.of.Name, Labels: byValues(s.of.Heartbeat, s.marker.Load().Labels), After: model.Seconds(s.of.After.Seconds()), From: s.beat.from}
	if s.beat.event == heard {
		h.Last = model.At(s.beat.at)
	}
	return h
}

const (
	// stallThreshold is the gap between two checks above which the process counts as suspended.
	stalled = 3 * time.Second
	// partitionFactor multiplies the timeout while the node is partitioned, and for catchUpDelay
	// afterwards, during which the missed beats arrive.
	cutOffFactor = 3
	catchUp      = 5 * time.Second
	// startGrace is the maximum time after a start in which no source is lost. If it were longer,
	// restarts could hide that a nightly job is missing.
	startGrace = 10 * time.Minute
	// forgottenTTL is how long a forgotten source keeps its marker, so that absent nodes learn of
	// it.
	keepForgotten = 7 * 24 * time.Hour
)

// Check raises and resolves the HeartbeatLost alerts. Call it every second, once there is a
// configuration.
func (w *Watcher) Check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if gap := now.Sub(w.checked); gap > stalled && !w.checked.IsZero() {
		for _, s := range w.sources {
			s.resume(now, gap)
		}
	}
	w.read(now)
	if w.checked = now; len(w.sources)+len(w.raised) == 0 {
		return
	}
	if !w.opts.Connected() {
		w.cutOffAt = now
	}
	lost := make(map[model.AlertHash]bool)
	for _, s := range w.sources {
		if s.watched() && w.judge(s, now) {
			lost[s.lost.Hash()] = true
		} else if s.beat.event != added || !s.watched() {
			lost[s.lost.Hash()] = false
		}
		if s.beat.event == forgotten && now.Sub(s.since) > keepForgotten {
			w.drop(s.marker)
		}
	}
	w.resolveAllBut(lost)
}

// resume excludes a suspension of the process from the source's silence. If the source became
// overdue during it, its beat may have been lost, so it gets the same grace period as after a
// start.
func (s *source) resume(now time.Time, gap time.Duration) {
	silent := now.Sub(s.since)
	left := s.of.After - max(0, silent-gap)
	if left > 0 && silent >= s.of.After {
		left = max(left, min(s.of.After, startGrace))
	}
	s.since = now.Add(left - s.of.After)
}

// drainInbox processes the store's changes since the last check.
func (w *Watcher) read(now time.Time) {
	w.inboxMu.Lock()
	in := w.inbox
	w.inbox = newInbox()
	w.inboxMu.Unlock()
	for r := range in.own {
		if r.Load().IsMarker() {
			w.adopt(r)
		} else {
			w.raised[r] = struct{}{}
		}
	}
	w.countSources()
	for _, h := range *w.watched.Load() {
		for r := range in.beats {
			if a := r.Load(); h.matches(a) {
				w.hear(h, a)
			}
		}
		h.since = cmp.Or(h.since, now)
		if labels := sourceLabels(h.Heartbeat, alert.Labels{}); h.sources == 0 && w.sources[labels.Hash()] == nil {
			// Use the oldest possible timestamp, so that it never replaces a beat that another node
			// has.
			a := beat{event: added, at: w.opts.Now()}.marker(labels)
			a.UpdatedAt = 1
			w.put(a)
		}
	}
}

func (w *Watcher) countSources() {
	for _, h := range *w.watched.Load() {
		h.sources = 0
	}
	for _, s := range w.sources {
		if s.beat.event == heard {
			s.of.sources++
		}
	}
}

// writeBeat replaces the marker of a source, even if the clock was set back.
func (w *Watcher) write(labels alert.Labels, b beat) {
	a := b.marker(labels)
	a.UpdatedAt = alert.Nanos(b.at)
	if r, ok := w.opts.Store.Get(a.Hash); ok {
		a.UpdatedAt = max(a.UpdatedAt, r.Load().UpdatedAt+1)
	}
	w.put(a)
}

func (w *Watcher) put(marker alert.Alert) {
	w.opts.Raise(marker)
	if r, ok := w.opts.Store.Get(marker.Hash); ok {
		w.adopt(r)
	}
}

// trackMarker updates a source from its marker, and pins the marker while its heartbeat is
// configured.
func (w *Watcher) adopt(marker *alert.Record) {
	a := marker.Load()
	h := w.named(a.Labels.Get(nameLabel))
	if h == nil || !a.IsMarker() || !a.Labels.Equal(sourceLabels(h.Heartbeat, a.Labels)) {
		w.drop(marker)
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
	s.of, s.lost = h, lostLabels(h.Heartbeat, a.Labels)
	if b := beatOf(a); b != s.beat {
		s.beat, s.since = b, time.Now()
		if h.since.IsZero() { // the beat is from before the start
			s.since = s.since.Add(min(0, b.at.Sub(w.opts.Now())))
		}
	}
}

func (w *Watcher) drop(marker *alert.Record) {
	if hash := marker.Load().Hash; w.sources[hash] != nil && w.sources[hash].marker == marker {
		delete(w.sources, hash)
		marker.Release()
	}
}

// firingAlert returns the HeartbeatLost alert of s if it fires and refers to the source's last
// beat, and nil otherwise. An alert that is newer than the marker may have overtaken a later
// marker, or may come from a partitioned node. The times of the beats distinguish these cases.
func (w *Watcher) loss(s *source) *alert.Alert {
	r, ok := w.opts.Store.Get(s.lost.Hash())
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
func (w *Watcher) judge(s *source, now time.Time) (lost bool) {
	wall, cutOff := w.opts.Now(), now.Sub(w.cutOffAt) < catchUp
	if a := w.loss(s); a != nil {
		if alert.Time(a.EndsAt).Sub(wall) < lostLasts/2 {
			w.opts.Raise(s.lostAlert(wall, cutOff))
		}
		return true
	}
	wait := s.of.After
	if cutOff {
		wait *= cutOffFactor
	}
	if now.Sub(s.since) < wait || now.Sub(s.of.since) < min(wait, startGrace) {
		return false
	}
	w.opts.Logger.Warn("Heartbeat lost", "heartbeat", s.status().Source(), "last", s.beat.String(), "cut_off", cutOff)
	w.opts.Raise(s.lostAlert(wall, cutOff))
	return true
}

// resolveRecovered resolves the alerts of sources that sent a beat, were forgotten, or are no
// longer configured. lost has no key for a source that this node has never seen. A partitioned node
// leaves the alerts of such sources alone, because its configuration may be old, or the marker
// still in transit.
func (w *Watcher) resolveAllBut(lost map[model.AlertHash]bool) {
	now := w.opts.Now()
	for r := range w.raised {
		a := *r.Load()
		switch isLost, known := lost[a.Hash]; {
		case a.Resolved(now) || !raisedHere(&a):
			delete(w.raised, r)
		case isLost, !known && time.Since(w.cutOffAt) < catchUp:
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

// beat is the content of a marker: the last event of a source.
type beat struct {
	event event
	at    time.Time // on the wall clock of the node that recorded it
	from  string
}

type event string

const (
	added     event = "added" // configured, but never received
	heard     event = "heard"
	forgotten event = "forgotten"
)

func (b beat) marker(labels alert.Labels) alert.Alert {
	return alert.NewMarker(labels, map[string]string{"event": string(b.event), "at": b.at.UTC().Format(time.RFC3339Nano), "from": b.from})
}

func beatOf(marker *alert.Alert) beat {
	at, _ := time.Parse(time.RFC3339Nano, marker.Annotations.Get("at")) // written by marker
	return beat{event(marker.Annotations.Get("event")), at, marker.Annotations.Get("from")}
}

// String returns the value for config.LastBeatAnnotation.
func (b beat) String() string {
	if b.event != heard {
		return "never"
	}
	return b.at.Format(time.RFC3339Nano)
}

// lostAlertTTL is the timeout of a HeartbeatLost alert. A beat resolves the alert, so this only has
// to exceed any outage of the whole cluster.
const lostLasts = 30 * 24 * time.Hour

func lostLabels(h *config.Heartbeat, source alert.Labels) alert.Labels {
	m := byValues(h, source)
	maps.Copy(m, h.Labels)
	m["alertname"], m[config.HeartbeatLabel] = config.HeartbeatLost, h.Name
	return alert.NewLabels(m)
}

// lostAlert returns the HeartbeatLost alert for s.
func (s *source) lostAlert(now time.Time, cutOff bool) alert.Alert {
	b, a := s.beat, alert.FromLabels(s.lost)
	a.StartsAt, a.UpdatedAt, a.EndsAt = alert.Nanos(now), alert.Nanos(now), alert.Nanos(now.Add(lostLasts))
	at := b.at.Format(time.DateTime + " UTC")
	description := "It was added at " + at + ", and was never heard."
	if b.event == heard {
		description = strings.TrimSuffix("Last heard at "+at+" from "+b.from, " from ") + "."
	}
	if cutOff {
		description += " The reporting node is cut off from the other nodes, which may still receive it."
	}
	if strings.Contains(b.from, "://") {
		a.GeneratorURL = b.from
	}
	a.Annotations = alert.NewAnnotations(map[string]string{
		"summary":     fmt.Sprintf("Heartbeat %s was not heard for %s", s.status().Source(), prommodel.Duration(s.of.After)),
		"description": description, config.LastBeatAnnotation: b.String(),
	})
	return a
}

// isOwnLostAlert reports whether a is a HeartbeatLost alert of this cluster, as opposed to one that
// another cluster has forwarded.
func raisedHere(a *alert.Alert) bool {
	return a.Name() == config.HeartbeatLost && a.Annotations.Get(config.LastBeatAnnotation) != "" && a.Annotations.Get(alert.PathAnnotation) == ""
}
