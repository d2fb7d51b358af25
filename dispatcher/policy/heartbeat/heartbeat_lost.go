package heartbeat

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

const (
	// If two checks are more than stallThreshold apart, the process is assumed to have been
	// suspended.
	stallThreshold = 3 * time.Second
	// partitionFactor multiplies the timeout while the node is partitioned. It applies for another
	// catchUpDelay after the partition heals, so that the missed beats can arrive.
	partitionFactor = 3
	catchUpDelay    = 5 * time.Second
	// startGrace is the longest grace period after a start, during which no source is declared
	// lost. With a longer period, frequent restarts could hide that a nightly job is missing.
	startGrace = 10 * time.Minute
	// forgottenTTL is how long a forgotten source keeps its marker, so that nodes that were down
	// learn that it was forgotten.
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
	w.lastCheck = now
	if len(w.sources)+len(w.raised) == 0 {
		return
	}
	if !w.opts.Connected() {
		w.lastPartitioned = now
	}
	lostByAlert := make(map[model.AlertHash]bool)
	for _, s := range w.sources {
		switch {
		case s.isWatched() && w.checkSource(s, now):
			lostByAlert[s.lostLabels.Hash()] = true
		case s.isWatched() && s.beat.event == eventAdded: // never heard, so it is not known to have recovered
		default:
			lostByAlert[s.lostLabels.Hash()] = false
		}
		if s.beat.event == eventForgotten && now.Sub(s.silentSince) > forgottenTTL {
			w.dropMarker(s.marker)
		}
	}
	w.resolveRecovered(lostByAlert)
}

// resume subtracts a suspension of the process from the time for which the source has been silent.
// If the source became overdue during the suspension, its beat may have been lost, so it gets the
// same grace period as after a start.
func (s *source) resume(now time.Time, gap time.Duration) {
	silentFor := now.Sub(s.silentSince)
	remaining := s.timeout() - max(0, silentFor-gap)
	if remaining > 0 && silentFor >= s.timeout() {
		remaining = max(remaining, min(s.timeout(), startGrace))
	}
	s.silentSince = now.Add(remaining - s.timeout())
}

// drainInbox processes the store's changes since the last check.
func (w *Watcher) drainInbox(now time.Time) {
	w.inboxMu.Lock()
	in := w.inbox
	w.inbox = newInbox()
	w.inboxMu.Unlock()
	for r := range in.generated {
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
		h.firstCheck = cmp.Or(h.firstCheck, now)
		if labels := sourceLabels(h.config, alert.Labels{}); h.sources == 0 && w.sources[labels.Hash()] == nil {
			// Give the placeholder the oldest possible timestamp, so that it never replaces a real
			// beat on another node.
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

// firingAlert returns the source's HeartbeatLost alert if it is firing and still valid, and nil
// otherwise. The alert is valid if it names the last beat that this node knows.
//
// An alert that is newer than the marker may name a different beat. If that beat is later, its
// marker has yet to arrive, and the alert is valid. If it is earlier, the alert comes from a
// partitioned node that missed a beat.
func (w *Watcher) firingAlert(s *source) *alert.Alert {
	r, ok := w.opts.Store.Get(s.lostLabels.Hash())
	if !ok {
		return nil
	}
	a := r.Load()
	last := a.Annotations.Get(alert.LastBeatAnnotation)
	at, err := time.Parse(time.RFC3339Nano, last)
	newerBeat := err == nil && at.After(s.beat.at) && a.UpdatedAt > s.marker.Load().UpdatedAt
	if a.Resolved(w.opts.Now()) || last != s.beat.String() && !newerBeat {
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
	if now.Sub(s.silentSince) < wait || now.Sub(s.heartbeat.firstCheck) < min(wait, startGrace) {
		return false
	}
	w.opts.Logger.Warn("Heartbeat lost", "heartbeat", s.status().Source(), "last", s.beat.String(), "cut_off", partitioned)
	w.opts.Raise(s.lostAlert(wall, partitioned))
	return true
}

// resolveRecovered resolves the alerts of sources that sent a beat, were forgotten, or are no
// longer configured. lostByAlert tells for each alert whether its source is lost. It has no key for
// a source that this node has never seen. A partitioned node keeps the alerts of such sources
// firing, because its configuration may be outdated, or the marker may still be in transit.
func (w *Watcher) resolveRecovered(lostByAlert map[model.AlertHash]bool) {
	now := w.opts.Now()
	for r := range w.raised {
		a := *r.Load()
		switch isLost, known := lostByAlert[a.Hash]; {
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

func lostLabels(h *config.Heartbeat, source alert.Labels) alert.Labels {
	m := byValues(h, source)
	maps.Copy(m, h.Labels)
	m["alertname"], m[config.HeartbeatLabel] = config.HeartbeatLost, h.Name
	return alert.NewLabels(m)
}

// lostAlert returns the HeartbeatLost alert for s.
func (s *source) lostAlert(now time.Time, partitioned bool) alert.Alert {
	b, a := s.beat, alert.FromLabels(s.lostLabels)
	a.StartsAt = alert.Nanos(now)
	a.UpdatedAt = alert.Nanos(now)
	a.EndsAt = alert.Nanos(now.Add(lostAlertTTL))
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
		"description": description, alert.LastBeatAnnotation: b.String(),
	})
	return a
}

// isOwnLostAlert reports whether a is a HeartbeatLost alert of this cluster, as opposed to one that
// another cluster has forwarded.
func isOwnLostAlert(a *alert.Alert) bool {
	return a.Name() == config.HeartbeatLost && a.Annotations.Get(alert.LastBeatAnnotation) != "" &&
		a.Annotations.Get(alert.PathAnnotation) == ""
}
