package heartbeat

import (
	"fmt"
	"net/url"
	"slices"

	"tocsin/dispatcher/alert"
)

// IsBeat reports whether posting this alert counts as a beat of some heartbeat.
func (w *Watcher) IsBeat(a *alert.Alert) bool {
	return slices.ContainsFunc(*w.heartbeats.Load(), func(h *heartbeat) bool { return h.matches(a) })
}

// Beat records a beat that a job sent directly, from the given address. Only a heartbeat without
// matchers accepts such calls. Like a post of alerts, Beat waits for neither the disk nor other
// nodes. The error wraps ErrUnknown or errNotCallable.
func (w *Watcher) Beat(name, from string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch h := w.find(name); {
	case h == nil:
		return fmt.Errorf("call %q: %w", name, ErrUnknown)
	case !h.isCallable():
		return fmt.Errorf("call %q: %w", name, errNotCallable)
	default:
		w.writeBeat(sourceLabels(h.config, alert.Labels{}), beat{eventReceived, w.opts.Now(), from})
		return nil
	}
}

// recordPost records the beat of a posted alert.
func (w *Watcher) recordPost(h *heartbeat, a *alert.Alert) {
	labels := sourceLabels(h.config, a.Labels)
	if s := w.sources[labels.Hash()]; s == nil || s.beat.event != eventReceived {
		if h.sources >= MaxSources {
			if !h.full {
				w.opts.Logger.Warn("Heartbeat has too many sources; ignoring new ones, use fewer labels in `by`",
					"heartbeat", h.config.Name, "limit", MaxSources)
			}
			h.full = true
			return
		}
		h.sources++
	}
	b := beat{event: eventReceived, at: w.opts.Now()}
	if u, err := url.Parse(a.GeneratorURL); err == nil && u.Host != "" {
		b.from = u.Scheme + "://" + u.Host // the rest of the URL may contain a password
	}
	w.writeBeat(labels, b)
}
