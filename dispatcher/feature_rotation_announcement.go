package dispatcher

import (
	"fmt"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/rotation"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// An announcement tells a member of a rotation that their shift has begun. It is the first notification of a hidden
// group, as for a ping. Each shift has its own group key, so the ledger ensures that one node announces it, once.

const (
	// announceTimeout is for how long after the start of a shift the announcement is tried. Without a limit, the ledger
	// would have to remember it for the whole shift, and turning announcements on would notify people in mid-shift.
	announceTimeout       = time.Hour
	announceRetryInterval = time.Minute
)

// announceShifts starts the announcements of shifts that have begun, and cancels outdated ones.
func (d *Dispatcher) announceShifts() {
	if !d.applyMu.TryLock() {
		return // a new configuration is being applied
	}
	defer d.applyMu.Unlock()
	run, now := d.current.Load(), d.opts.Now()
	for name, g := range run.announcements {
		s := run.shiftAt(name, now)
		labels := alert.NewLabels(map[string]string{"alertname": notify.AnnouncementName, "rotation": name, "since": s.From.Format(time.RFC3339)})
		began := model.MaxTime(s.From, run.reassignedAt[name])
		if s.Override != nil {
			began = model.MaxTime(began, s.Override.At.Time())
		}
		due := now.Sub(began) < announceTimeout
		outdated := g != nil && (g.route.Receiver != s.Member || !g.labels.Equal(labels))
		expired := g != nil && !due
		if outdated || expired {
			g.retire()
			g = nil
		}
		if g == nil && due {
			g = run.startAnnouncement(name, &s, labels)
		}
		run.announcements[name] = g
	}
}

// isAnnouncement reports whether g announces a shift. Each node and each reload gives the alert of such a group another
// startsAt, which must not be taken for a new firing.
func (g *group) isAnnouncement() bool {
	return g.ping != nil && g.labels.Get("alertname") == notify.AnnouncementName
}

func (run *configRun) startAnnouncement(name string, s *rotation.Shift, labels alert.Labels) *group {
	rt := route.NewDirect(model.PingName, s.Member)
	rt.GroupInterval, rt.RepeatInterval = announceRetryInterval, 24*announceTimeout
	summary := fmt.Sprintf("You are on call for %s until %s.", name, s.Until.Format("Mon 2 Jan 15:04 MST"))
	return run.startHiddenGroup(rt, &config.Ping{Receiver: s.Member}, labels, summary)
}
