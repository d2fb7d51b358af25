package dispatcher

import (
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/inhibit"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// mutedAlert records why a firing alert was muted when its group last checked (group.inspect).
type mutedAlert struct {
	hash   model.AlertHash
	reason due.MuteReason
	by     muteCause
}

// recordMuting logs, for `tocsin why`, each firing alert of the snapshot v that was muted or unmuted since the last
// snapshot, or is now muted by something else. m must be the muter that v was built with. The caller must hold
// g.inspectMu.
func (g *group) recordMuting(v *view, m *muter) {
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
		if !s.resolved && (s.muted != was.reason || s.by != was.by) {
			g.opts.History.Add(g.muteChange(s, m))
		}
	}
	g.wasMuted = g.wasMuted[:0]
	for i := range v.alerts {
		if s := &v.alerts[i]; s.muted != due.NotMuted && !s.resolved {
			g.wasMuted = append(g.wasMuted, mutedAlert{s.alert.Hash, s.muted, s.by})
		}
	}
}

// muteChange returns the history entry for the current mute state of an alert.
func (g *group) muteChange(s *viewedAlert, m *muter) statelog.Change {
	c := statelog.Change{
		Kind: statelog.Unmuted, At: m.now, StartsAt: alert.Time(s.alert.StartsAt), Hash: s.alert.Hash, Labels: s.alert.Labels,
		Receiver: g.route.Receiver, Group: g.ledgerKey,
	}
	switch s.muted {
	case due.Silenced:
		c.Kind, c.By = statelog.Silenced, s.by.silence
	case due.OutsideActiveInterval, due.InMuteInterval:
		c.Kind, c.By = statelog.Muted, strings.Join(m.intervals, ", ")
		c.Outside = s.muted == due.OutsideActiveInterval
	case due.Inhibited:
		c.Kind = statelog.Inhibited
		if by, rule, ok := g.run.inhibitor.Find(s.alert, m.asOf); ok {
			c.Source = by.Labels
			c.By = inhibit.Explain(rule, g.run.setup.InhibitRules[rule].Equal, s.alert.Labels, by.Labels)
		}
	}
	return c
}

// recordResolved adds a history entry for each change that resolved an alert.
func (d *Dispatcher) recordResolved(changes []alert.Change) {
	for _, c := range changes {
		if c.Kind == alert.Resolved {
			d.opts.History.AddEnd(statelog.Resolved, d.opts.Now(), c.New)
		}
	}
}

// recordDrop is called when the group drops a resolved alert. It adds a history entry if the alert has timed out. It
// adds one for the group if the alert resolved within group_wait, because then there may be no notification to show it.
func (g *group) recordDrop(a *alert.Alert, now time.Time) {
	at, ok := a.ExpiresAt()
	if !ok {
		return
	}
	c := statelog.Change{Kind: statelog.Resolved, At: at, StartsAt: alert.Time(a.StartsAt), Hash: a.Hash, Labels: a.Labels}
	if a.TimedOut(now) {
		c.Kind = statelog.TimedOut
		g.opts.History.Add(c)
	}
	if lasted := at.Sub(c.StartsAt); lasted > 0 && lasted < g.route.GroupWait {
		c.Receiver, c.Group = g.route.Receiver, g.ledgerKey
		g.opts.History.Add(c)
	}
}
