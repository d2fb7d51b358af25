package dispatcher

import (
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/mute"
	"tocsin/fsm/model"
)

// mutedAlert is a firing alert of a group with what muted it when the group was last
// inspected.
type mutedAlert struct {
	hash model.AlertHash
	why  muting
	by   blocker
}

// rememberMuting notes which alerts are muted, or muted by something else, since the group
// was last inspected, and which are not any more. m is what v was judged by. The caller
// holds inspecting.
func (g *group) rememberMuting(v *view, m *muter) {
	if len(g.wasMuted) == 0 && len(v.muted) == 0 {
		return
	}
	before := g.wasMuted
	for i := range v.alerts {
		s := &v.alerts[i]
		for len(before) > 0 && before[0].hash < s.alert.Hash {
			before = before[1:]
		}
		var was mutedAlert
		if len(before) > 0 && before[0].hash == s.alert.Hash {
			was = before[0]
		}
		if !s.resolved && (s.muted != was.why || s.by != was.by) {
			g.epoch.core.opts.Changes.Note(g.changeOf(s, m))
		}
	}
	g.wasMuted = g.wasMuted[:0]
	for i := range v.alerts {
		if s := &v.alerts[i]; s.muted != notMuted && !s.resolved {
			g.wasMuted = append(g.wasMuted, mutedAlert{s.alert.Hash, s.muted, s.by})
		}
	}
}

// changeOf describes what mutes an alert now, or that nothing does.
func (g *group) changeOf(s *viewedAlert, m *muter) event.Change {
	c := event.Change{
		Kind: event.Unmuted, At: m.now, Began: alert.Time(s.alert.StartsAt), Hash: s.alert.Hash, Labels: s.alert.Labels,
		Receiver: g.route.Receiver, Group: g.ledgerKey,
	}
	switch s.muted {
	case mutedSilenced:
		c.Kind, c.By = event.Silenced, s.by.silence
	case mutedInactive, mutedInterval:
		c.Kind, c.By = event.Muted, strings.Join(m.by, ", ")
	case mutedInhibited:
		c.Kind = event.Inhibited
		if by, rule, ok := g.epoch.inhibitor.Find(s.alert, m.asOf); ok {
			c.Source, c.By = by.Labels, mute.Explain(rule, g.epoch.setup.InhibitRules[rule].Equal, s.alert.Labels, by.Labels)
		}
	}
	return c
}

// rememberResolved notes which of the changed alerts have resolved.
func (d *Dispatcher) rememberResolved(all []alert.Change) {
	for _, c := range all {
		if c.Kind == alert.Resolved {
			d.opts.Changes.Over(event.Resolved, d.opts.Now(), c.New)
		}
	}
}

// rememberTimeout notes that an alert which the group drops timed out, if it did.
func (g *group) rememberTimeout(a *alert.Alert, now time.Time) {
	if at, ok := a.Ends(); ok && a.TimedOut(now) {
		g.epoch.core.opts.Changes.Over(event.TimedOut, at, a)
	}
}
