package history

import (
	"cmp"
	"slices"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// maxOutageGap is the longest time between two attempts for which an outage is assumed to last.
const maxOutageGap = 30 * minute

type integrationKey struct{ receiver, integration string }

// outages returns the outages in a period that hit one of the selected spans. Forwarding is left
// out, because its successful refreshes are not part of the model.
func (b *builder) outages(selected []*span, runs []*Run, from, until model.Millis) []Outage {
	failed := make(map[*model.Delivery]bool)
	var fallbacks [][]*model.Delivery // by run
	for _, s := range selected {
		var own []*model.Delivery
		for _, part := range s.parts() {
			for _, d := range part.deliveries {
				if d.Outcome == model.OutcomeFailed && !notify.IsForward(d.Key.Integration) {
					failed[d] = true
				} else if d.Outcome == model.OutcomeSent && d.Escalation != nil && d.Escalation.Fallback {
					own = append(own, d)
				}
			}
		}
		if own != nil {
			fallbacks = append(fallbacks, own)
		}
	}
	if len(failed) == 0 {
		return nil
	}
	var all []*Outage
	current, hit := make(map[integrationKey]*Outage), make(map[*Outage]bool)
	attempts := attemptsByStart(ofFailedReceivers(b.src.Deliveries))
	for _, d := range attempts {
		key := integrationKey{d.Key.Receiver, d.Key.Integration}
		o := current[key]
		continues := o != nil && d.start-model.MillisOf(o.Until) <= maxOutageGap
		switch {
		case d.Outcome == model.OutcomeSent && o != nil && !d.At.Time().Before(o.Until):
			o.recoverAt(d.At)
			delete(current, key)
		case d.Outcome == model.OutcomeFailed:
			if !continues {
				o = &Outage{Receiver: key.receiver, Integration: key.integration, From: d.start.Time(), Rotation: d.Rotation}
				current[key] = o
				all = append(all, o)
			}
			if !d.At.Time().Before(o.Until) {
				o.Until, o.Error = d.At.Time(), d.Error
			}
			o.Nodes.Add(model.NodesOf(d.Delivery))
			o.Failures += d.TriesSince(d.start)
			hit[o] = hit[o] || failed[d.Delivery]
		}
	}
	b.endReplaced(all, attempts, runs)
	var out []Outage
	for _, o := range all {
		if hit[o] && model.MillisOf(o.From) <= until && from <= model.MillisOf(o.Until) {
			o.countFallbacks(fallbacks)
			out = append(out, *o)
		}
	}
	slices.SortStableFunc(out, func(a, b Outage) int { return a.From.Compare(b.From) })
	return out
}

// recoverAt ends the outage with a success.
func (o *Outage) recoverAt(t model.Millis) {
	o.Recovered = true
	if t-model.MillisOf(o.Until) <= maxOutageGap {
		o.Until = latest(o.Until, t.Time())
	}
}

// ofFailedReceivers returns the deliveries of the receivers that had a failure. No others begin or end an outage.
func ofFailedReceivers(deliveries []*model.Delivery) []*model.Delivery {
	failed := make(map[string]bool)
	for _, d := range deliveries {
		if d.Outcome == model.OutcomeFailed {
			failed[d.Key.Receiver] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(deliveries), func(d *model.Delivery) bool { return !failed[d.Key.Receiver] })
}

// attempt is a delivery, with the time from which it tells the state of its integration.
type attempt struct {
	*model.Delivery
	start model.Millis
}

// attemptsByStart sorts deliveries by their first attempt. Failed retries count only from the last
// success of their integration, which may have accepted other groups meanwhile.
func attemptsByStart(deliveries []*model.Delivery) []attempt {
	all := make([]attempt, len(deliveries))
	lastSent := make(map[integrationKey]model.Millis)
	for i, d := range deliveries {
		key := integrationKey{d.Key.Receiver, d.Key.Integration}
		first := d.FirstAt()
		if d.Outcome == model.OutcomeFailed { // a receiver that hangs has been failing since the request
			first = firstBegan(d)
		}
		all[i] = attempt{d, min(d.At, max(first, lastSent[key]))}
		if d.Degraded && d.At < lastSent[key] { // recorded after the success that followed it
			all[i].start = first
		}
		if d.Outcome == model.OutcomeSent {
			lastSent[key] = max(lastSent[key], d.At)
		}
	}
	slices.SortStableFunc(all, func(a, b attempt) int { return cmp.Compare(a.start, b.start) })
	return all
}

func (o *Outage) countFallbacks(byRun [][]*model.Delivery) {
	from, until := model.MillisOf(o.From), model.MillisOf(o.Until)
	if !o.Recovered {
		until += maxOutageGap // a fallback may follow the last attempt
	}
	for _, deliveries := range byRun {
		i := slices.IndexFunc(deliveries, func(d *model.Delivery) bool {
			duringOutage := from <= d.At && d.At <= until
			return duringOutage && (d.Escalation.From == o.Receiver || d.Escalation.From == o.Rotation)
		})
		if i < 0 {
			continue
		}
		o.FellBack++
		if to := deliveries[i].Key.Receiver; !slices.Contains(o.FallbackTo, to) {
			o.FallbackTo = append(o.FallbackTo, to)
		}
	}
}
