package model_test

import (
	"slices"
	"testing"

	"tocsin/fsm/model"
)

// entries returns the deliveries with every step-th Seq of a range, stamped with their Seq plus an offset.
func entries(first, last, step uint64, offset model.Millis) (all []model.Delivery) {
	for seq := first; seq <= last; seq += step {
		all = append(all, model.Delivery{Seq: seq, Stamp: model.Millis(seq) + offset})
	}
	return all
}

func TestFollower(t *testing.T) {
	ten := entries(1, 10, 1, 0)
	for name, c := range map[string]struct {
		log       []model.Delivery
		since     model.Millis
		wantReset bool
		// wantFrom is the first Seq that is passed on.
		wantFrom uint64
	}{
		"nothing new":                {ten, 0, false, 11},
		"several pages":              {entries(1, 4500, 1, 0), 0, false, 11},
		"gaps":                       {slices.Concat(ten, entries(11, 9000, 7, 0), entries(1e9, 1e9, 1, 0)), 0, false, 11},
		"old entries":                {entries(1, 9000, 1, 0), 8000, false, 8000},
		"the last entry was retried": {slices.Concat(ten[:9], entries(11, 11, 1, 0)), 0, false, 11},
		"known entries were deleted": {entries(20, 30, 1, 0), 0, false, 20},
		"restored":                   {ten[:5], 0, true, 1},
		"restored, and grown since":  {entries(1, 20, 1, 100), 0, true, 1},
		"the same, with a gap":       {entries(1, 20, 2, 100), 0, true, 1},
		"emptied":                    {nil, 0, true, 1},
	} {
		log, read := ten, 0
		f := model.FollowHistory(func(q model.HistoryQuery) (page []model.Delivery, _ error) {
			for _, d := range slices.Backward(log) {
				if q.After < d.Seq && d.Seq < q.Before && len(page) < q.Limit {
					page = append(page, d)
				}
			}
			read += len(page)
			return page, nil
		})
		f.Advance(0, nil, func(*model.Delivery) {})
		log, read = c.log, 0
		var got []model.Delivery
		wasReset := false
		for range 2 {
			if err := f.Advance(c.since, func() { wasReset = true }, func(d *model.Delivery) { got = append(got, *d) }); err != nil {
				t.Fatal(err)
			}
		}
		want := slices.DeleteFunc(slices.Clone(log), func(d model.Delivery) bool { return d.Seq < c.wantFrom })
		if !slices.Equal(got, want) || wasReset != c.wantReset || read > len(want)+2000 {
			t.Errorf("%s: got %d entries after reading %d (reset: %v), want %d (%v)", name, len(got), read, wasReset, len(want), c.wantReset)
		}
	}
}
