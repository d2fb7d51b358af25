package dispatcher

import (
	"slices"
	"time"

	"tocsin/fsm/model"
)

// ComingMute is a silence or time interval that has not begun yet, but will prevent a group's next notification.
type ComingMute struct {
	From time.Time
	// Intervals names the time intervals that mute the route then. It is empty if silences mute the alerts.
	Intervals []string
}

// applyComingMute corrects o, the prediction of d's next notification. If the group will be muted at that time, o
// reports the mute instead of the notification.
func (t *timers) applyComingMute(o *Outlook, d *delivery) {
	v := t.view
	if !o.Next.After(v.now) || len(v.firing) == 0 || o.Failures > 0 || o.Reason == model.ReasonAllResolved || d.forwards() {
		return
	}
	from := o.Next
	if o.Reason == model.ReasonEscalatedAgain && !o.Due {
		from = v.now // a mute that is over by then may still restart the escalation timer
	}
	mute := t.comingInterval(from, o.Next)
	if mute == nil {
		mute = t.comingSilences(from, o.Next)
	}
	if mute != nil {
		o.ComingMute = mute
		o.Next = time.Time{}
		o.Reason = model.ReasonNone
		o.Due = false
		o.Opens = false
	}
}

// comingInterval returns the route's next mute by time intervals, if they mute it at some time in [from, last]. It
// searches only the week before last.
func (t *timers) comingInterval(from, last time.Time) *ComingMute {
	run, rt := t.group.run, t.group.route
	horizon, until := model.MaxTime(t.view.now, last.Add(-week)), last.Add(time.Nanosecond)
	if _, ok := run.nextMuted(rt, model.MaxTime(from, horizon), until); !ok {
		return nil
	}
	at, _ := run.nextMuted(rt, horizon, until)
	_, by := run.mutingIntervals(rt, at)
	return &ComingMute{From: at, Intervals: by}
}

// comingSilences returns the time by which pending silences will have begun for all firing alerts. It returns nil
// unless each alert is silenced at some time in [from, last].
func (t *timers) comingSilences(from, last time.Time) *ComingMute {
	v := t.view
	overlaps := func(s *model.Silence) bool { return !s.StartsAt.Time().After(last) && s.EndsAt.Time().After(from) }
	var start time.Time
	for _, h := range v.firing {
		pending := t.group.opts.Silences.Pending(v.find(h).alert, v.now)
		i := slices.IndexFunc(pending, overlaps)
		if i < 0 {
			return nil
		}
		start = model.MaxTime(start, pending[i].StartsAt.Time())
	}
	return &ComingMute{From: start}
}
