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

// An announcement is the first notification of a hidden group, like that of a ping. Each shift has a
// group key of its own, so the ledger sees to it that one node announces the shift, once.

const (
	// announceTimeout is how long after a member has come on call the announcement is still tried. The
	// ledger's entry need not outlast it, and turning announcements on notifies nobody in mid-shift.
	announceTimeout       = time.Hour
	announceRetryInterval = time.Minute
)

// announceShifts starts the announcements of shifts that have begun, and ends outdated ones.
func (d *Dispatcher) announceShifts() {
	if !d.applyMu.TryLock() {
		return // the run is being replaced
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

// isAnnouncement reports whether g announces a shift. Its alert never recurs, although each node and each
// reload gives it another start.
func (g *group) isAnnouncement() bool {
	return g.ping != nil && g.labels.Get("alertname") == notify.AnnouncementName
}

func (run *configRun) startAnnouncement(name string, s *rotation.Shift, labels alert.Labels) *group {
	rt := route.NewDirect(model.PingName, s.Member)
	rt.GroupInterval, rt.RepeatInterval = announceRetryInterval, 24*announceTimeout
	summary := fmt.Sprintf("You are on call for %s until %s.", name, s.Until.Format("Mon 2 Jan 15:04 MST"))
	return run.startHiddenGroup(rt, &config.Ping{Receiver: s.Member}, labels, summary)
}
