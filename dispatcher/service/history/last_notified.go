package history

import (
	"cmp"
	"slices"
	"time"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

// LastNotified returns the run that ended last, among those since a time that match and reached a receiver.
// If such a run is still open, it returns that. It returns nil if there is none.
func (r *Reader) LastNotified(since time.Time, matches func(*Run) bool) (last *Run, _ error) {
	src, err := r.sources()
	if err != nil {
		return nil, err
	}
	var lastEnd model.Millis
	seen, batch := make(groupSet), make(groupSet)
	build := func() {
		for _, run := range r.assembleGroups(src, batch).history(Query{From: since, Match: matches, NoOutages: true}).Runs {
			end := model.MillisOf(run.End)
			if run.Open {
				end = forever
			}
			if run.Reached() && (run.Open || end > lastEnd) {
				last, lastEnd = run, end
			}
		}
		clear(batch)
	}
	// The first candidates usually rule out the others. If not, the batches grow.
	consider := func(k groupKey) {
		if seen[k] || lastEnd == forever {
			return
		}
		seen[k] = true
		batch[k] = true
		if len(batch) > 2+len(seen)/2 {
			build()
		}
	}
	mayBeOpen := func(receiver, key string) bool {
		stored := r.storedOf(model.GroupID(receiver, key))
		return len(stored) > 0 && stored[len(stored)-1].Ended == 0 || len(src.unmerged()) > 0
	}
	for _, v := range r.opts.Groups(dispatcher.GroupFilter{Resolved: true, Group: mayBeOpen}) {
		consider(groupKey{v.Receiver, v.LedgerKey})
	}
	from := model.MillisOf(since)
	for _, d := range slices.Backward(src.Deliveries) {
		if d.Stamp != 0 && d.Stamp < max(from, lastEnd) {
			break // a delivery is recorded after the times that it reports
		}
		if d.At >= from && cmp.Or(d.Ended, d.At) > lastEnd {
			consider(routedGroup(d))
		}
	}
	build()
	return last, nil
}
