package history

import (
	"cmp"
	"iter"
	"slices"
	"sort"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// interval is a time from which something holds, and a time from which it no longer does.
type interval struct{ from, until model.Millis }

func (i interval) contains(t model.Millis) bool { return i.from <= t && t < i.until }

// union returns sorted intervals that cover the same times as all, and do not touch. It reuses all.
func union(all []interval) []interval {
	slices.SortFunc(all, func(a, b interval) int { return cmp.Compare(a.from, b.from) })
	merged := all[:0]
	for _, i := range all {
		if n := len(merged) - 1; n >= 0 && i.from <= merged[n].until {
			merged[n].until = max(merged[n].until, i.until)
		} else {
			merged = append(merged, i)
		}
	}
	return merged
}

// without returns the parts of i that none of the others covers, oldest first. It reuses others.
func (i interval) without(others []interval) (rest []interval) {
	for _, o := range union(others) {
		if until := min(o.from, i.until); i.from < until {
			rest = append(rest, interval{i.from, until})
		}
		i.from = max(i.from, o.until)
	}
	if i.from < i.until {
		rest = append(rest, i)
	}
	return rest
}

func periodsOf(all []interval) (periods []Period) {
	for _, i := range all {
		p := Period{From: i.from.Time()}
		if i.until != forever {
			p.Until = i.until.Time()
		}
		periods = append(periods, p)
	}
	return periods
}

// firing is one alert from when it began to fire until its end, which is forever if it still fires.
type firing struct {
	interval
	alert model.AlertHash
	// start is the alert's startsAt. It is before the interval if the alert returned with its old start.
	start model.Millis
	// isMuted is set if the alert fires and is muted now.
	isMuted bool
}

// newFiring returns the latest firing of an alert.
func (b *builder) newFiring(h model.AlertHash, start, until model.Millis) firing {
	return firing{interval: interval{max(start, b.returns[h]), until}, alert: h, start: start}
}

// addEnd records the firing that c ends. Several groups, and two Prometheus servers, may report one end.
func (b *builder) addEnd(c *statelog.Change) {
	all, f := b.ends[c.Hash], b.newFiring(c.Hash, model.MillisOf(c.StartsAt), model.MillisOf(c.At))
	if n := len(all) - 1; n >= 0 && f.from <= all[n].until {
		all[n].until = max(all[n].until, f.until)
	} else if f.from <= f.until {
		b.ends[c.Hash] = append(all, f)
	}
}

// addReturn records that an alert which had timed out, or was resolved by hand, fires again with its old
// start. Within a minute, it is more likely that two Prometheus servers disagree about one firing.
func (b *builder) addReturn(c *statelog.Change) {
	at, start := model.MillisOf(c.At), model.MillisOf(c.StartsAt)
	if at-start <= minute {
		return
	}
	if all := b.ends[c.Hash]; len(all) > 0 && start <= all[len(all)-1].until && at-all[len(all)-1].until > minute {
		b.returns[c.Hash] = at
	}
}

// endedDuring returns the firings of an alert that overlap s and have ended, oldest first.
func (b *builder) endedDuring(s *span, h model.AlertHash) []firing {
	all := b.ends[h]
	all = all[sort.Search(len(all), func(i int) bool { return all[i].until > s.start }):]
	return all[:sort.Search(len(all), func(i int) bool { return all[i].from > s.end })]
}

// firings returns what this node has seen of the alerts of a run. isComplete is false if the run is known
// to have had others, as after a restart or in a group whose records name only some alerts.
func (b *builder) firings(r *Run, s *span) (all []firing, isComplete bool) {
	live := make(map[model.AlertHash]firing)
	for i := 0; s.live != nil && i < len(s.live.Alerts); i++ {
		a := &s.live.Alerts[i]
		f := b.newFiring(a.Alert.Hash, model.MillisOf(alert.Time(a.Alert.StartsAt)), forever)
		if a.Alert.Resolved(b.src.Now) {
			at, _ := a.Alert.ExpiresAt()
			f.until = model.MillisOf(at)
		} else {
			f.isMuted = a.Status.State == dispatcher.StateSuppressed
		}
		live[f.alert] = f
		all = append(all, f)
	}
	hashes := r.Hashes.Union(s.hashes())
	isComplete = len(hashes) >= r.Count
	for _, h := range hashes {
		ended := b.endedDuring(s, h)
		latest, isLive := live[h]
		isComplete = isComplete && (isLive || len(ended) > 0)
		for _, f := range ended {
			if !isLive || f.until < latest.from {
				all = append(all, f)
			}
		}
	}
	return all, isComplete
}

// gaps returns the periods in which no alert of a run fired.
func (b *builder) gaps(r *Run, s *span) []Period {
	endedEarly := func(h model.AlertHash) bool {
		ended := b.endedDuring(s, h)
		return len(ended) > 0 && ended[0].until < s.end
	}
	if !slices.ContainsFunc(r.Hashes, endedEarly) {
		return nil
	}
	all, isComplete := b.firings(r, s)
	if !isComplete {
		return nil
	}
	var fired, gaps []interval
	for _, f := range all {
		fired = append(fired, interval{min(f.from, b.now), f.until})
	}
	fired = union(fired)
	for i := 1; i < len(fired); i++ {
		// A notification shows that an alert fired which no record names.
		if gap := (interval{fired[i-1].until, fired[i].from}); len(slices.Collect(r.notificationsDuring(gap))) == 0 {
			gaps = append(gaps, gap)
		}
	}
	return periodsOf(gaps)
}

// notificationsDuring yields the accepted notifications of firing alerts that began in i. The events must
// be sorted.
func (r *Run) notificationsDuring(i interval) iter.Seq[*Event] {
	return func(yield func(*Event) bool) {
		first := sort.Search(len(r.Events), func(n int) bool { return model.MillisOf(r.Events[n].At) >= i.from })
		for n := first; n < len(r.Events); n++ {
			e := &r.Events[n]
			if !e.Kind.IsNotification() || e.Kind == NotifiedResolved || began(e.Delivery) < i.from {
				continue
			}
			if began(e.Delivery) >= i.until || !yield(e) {
				return
			}
		}
	}
}

// began returns when the last attempt of a delivery began.
func began(d *model.Delivery) model.Millis { return d.At - model.Millis(d.Took) }
