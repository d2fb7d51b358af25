package dispatcher

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Stage is a further receiver of a group. It is notified while one of its triggers holds.
type Stage struct {
	Receiver string
	Triggers []Trigger
}

// Trigger is a reason to notify a further receiver.
type Trigger struct {
	// Fallback: nothing has got through to From for After. Otherwise nobody has acknowledged
	// an alert for After, counted from the notification of From.
	Fallback bool
	From     string
	After    time.Duration
}

// String is the sentence that the further receiver reads.
func (t Trigger) String() string {
	if t.Fallback {
		return fmt.Sprintf("Nothing got through to %s for %s.", t.From, prommodel.Duration(t.After))
	}
	return fmt.Sprintf("Nobody at %s acknowledged this within %s.", t.From, prommodel.Duration(t.After))
}

// Stages returns the further receivers of the groups of a receiver: those that it escalates
// to, those that these escalate to, and the fallbacks of them all. A receiver that is reached
// in several ways is one stage, so it is notified once.
func Stages(policies map[string]config.Policy, first string) []Stage {
	all := []Stage{{Receiver: first, Triggers: []Trigger{{}}}}
	stageOf := func(receiver string) *Stage {
		i := slices.IndexFunc(all, func(s Stage) bool { return s.Receiver == receiver })
		if i < 0 {
			i, all = len(all), append(all, Stage{Receiver: receiver})
		}
		return &all[i]
	}
	for queue := []string{first}; len(queue) > 0; queue = queue[1:] {
		reached := stageOf(queue[0]).Triggers[0].After
		for _, step := range policies[queue[0]].Escalate {
			if s := stageOf(step.To); s.Triggers == nil || reached+step.After < s.Triggers[0].After {
				s.Triggers, queue = []Trigger{{From: first, After: reached + step.After}}, append(queue, step.To)
			}
		}
	}
	for i := 0; i < len(all); i++ {
		if from := all[i].Receiver; policies[from].Fallback != nil {
			s := stageOf(policies[from].Fallback.To)
			s.Triggers = append(s.Triggers, Trigger{Fallback: true, From: from, After: policies[from].Fallback.After})
		}
	}
	return all[1:]
}

// unacked says since when each alert of a group has waited for an acknowledgement, by the
// monotonic clock; zero while its first message waits for a limit. It is immutable.
type unacked map[model.AlertHash]time.Time

// counting reports whether an alert counts towards an escalation.
func (u unacked) counting() bool {
	for _, since := range u {
		if !since.IsZero() {
			return true
		}
	}
	return false
}

// unackedAt returns the counts as of the tick of v. An alert counts from the first tick at
// which it is neither muted nor acknowledged nor held by a limit, so its count begins again
// when a silence or an acknowledgement ends. Each node counts by itself, and one that has no
// counts yet takes them from the ledger.
func (g *group) unackedAt(v *view) unacked {
	if len(g.stages) == 0 {
		return nil
	}
	before, counts := g.unacked.Load(), make(unacked)
	entries, limited := make([]model.Entry, len(g.direct)), len(g.direct) > 0
	for i, d := range g.direct {
		entries[i], limited = d.withInherited(v, g.withoutImported(d.known())), limited && d.limited.Load()
	}
	for _, h := range v.firing {
		notified := FirstNotified(entries, v.find(h).alert)
		switch {
		case v.acked(h), notified.IsZero() && v.kept.Has(h):
		case notified.IsZero() && limited:
			counts[h] = time.Time{}
		case before != nil:
			counts[h] = cmp.Or(g.carriedOver(*before, h), v.tick)
		default:
			counts[h] = v.tick.Add(min(0, cmp.Or(notified, v.now).Sub(v.now)))
		}
	}
	return counts
}

// carriedOver returns the count of an alert by those of the last tick; zero if it has none. A
// message that waited for a limit goes out between two ticks, and its alerts count from then.
func (g *group) carriedOver(before unacked, h model.AlertHash) time.Time {
	since, had := before[h]
	last := g.lastView.Load()
	if !had || last == nil || !since.IsZero() && since.Before(last.tick) {
		return since
	}
	since = last.tick
	for _, d := range g.direct {
		if at := d.limitEnded.Load(); at != nil {
			since = later(since, *at)
		}
	}
	return since
}

// FirstNotified returns when a receiver was first notified of an alert, or a try failed, by
// the entries of its integrations; zero if never. The ledger has that time for the first alerts
// of a group only. For those that joined later it returns their start, which is earlier.
func FirstNotified(entries []model.Entry, a *alert.Alert) (first time.Time) {
	for i := range entries {
		if e := &entries[i]; e.Must.Has(a.Hash) || e.Attempt > 0 && e.Maybe.Has(a.Hash) {
			first = soonest(first, later(alert.Time(a.StartsAt), model.AtMillis(cmp.Or(e.Opened, e.Stamp)).Time))
		}
	}
	return first
}

// opens returns from when on the stage is notified of these alerts of v, by the monotonic
// clock, and why; the zero time if it is not. It reads the acknowledgements as they are now
// (I22).
func (s *Stage) opens(v *view, firing model.AlertSet) (at time.Time, why Trigger) {
	var oldest time.Time
	attended := true
	for _, h := range firing {
		if !v.acked(h) {
			attended, oldest = false, soonest(oldest, v.unacked[h])
		}
	}
	if attended {
		return at, why
	}
	for _, t := range s.Triggers {
		since := oldest
		if t.Fallback {
			since = v.group.unreachedSince(t.From)
		}
		if due := since.Add(t.After); !since.IsZero() && (at.IsZero() || due.Before(at)) {
			at, why = due, t
		}
	}
	return at, why
}

// awaitStages has the group tick at the moment when its next stage opens.
func (g *group) awaitStages() {
	v := g.lastView.Load()
	if v == nil || g.epoch.ctx.Err() != nil {
		return
	}
	var next time.Time
	for i := range g.stages {
		if at, _ := g.stages[i].opens(v, v.firing); at.After(v.tick) {
			next = soonest(next, at)
		}
	}
	switch schedule := g.epoch.core.schedule; {
	case next.IsZero():
	case next.After(time.Now()):
		schedule.pushEarlier(&g.nextStage, next)
	default:
		schedule.advance(&g.slot, next)
	}
}

// undelivered is a message that nodes have tried to send, and that has not arrived.
type undelivered struct {
	since time.Time // by the monotonic clock
	// last is the stamp of the message before it.
	last model.Millis
}

// noteTry records that this node or another tries to send what is due. The count begins before
// the wait for a permit, and not with the first failure: a receiver that hangs takes minutes to
// fail, and uses up its permits. A message that only some recipients have missed has arrived.
func (d *delivery) noteTry(v *view, s *step) {
	if s.reason == model.ReasonNone || s.reason == model.ReasonDoubt {
		return
	}
	if u := d.undelivered.Load(); u != nil && u.last == s.last {
		return
	}
	since := time.Now()
	if d.group.rebuilt && v.seq == 1 && s.base.Failing > 0 {
		since = v.tick.Add(min(0, model.AtMillis(s.base.Failing).Sub(v.now)))
	}
	d.undelivered.Store(&undelivered{since, s.last})
	d.group.awaitStages()
}

// unreachedSince returns since when the group's message has reached no integration of a
// receiver, by the monotonic clock; zero if it has reached one, or none is due.
func (g *group) unreachedSince(receiver string) (since time.Time) {
	for _, d := range g.deliveries {
		if d.key.Receiver != receiver {
			continue
		}
		u := d.undelivered.Load()
		if u == nil || u.last != d.known().Stamp {
			return time.Time{}
		}
		since = later(since, u.since)
	}
	return since
}

// soonest is the earlier of two times, of which zero means never.
func soonest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
