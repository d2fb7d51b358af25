package history

import (
	"fmt"
	"slices"
	"time"

	"tocsin/dispatcher/policy/rotation"
	"tocsin/fsm/model"
)

// Shift is a period in which one member was on call.
type Shift struct {
	Member      string
	From, Until time.Time
}

// Shifts returns who was on call between two times, by rotation, oldest first. Each moment follows
// the version that was active then. There are no shifts for the future, nor for times whose version
// or overrides are no longer retained.
func (r *Reader) Shifts(from, until time.Time) (map[string][]Shift, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.readVersions(); err != nil {
		return nil, fmt.Errorf("read the history: %w", err)
	}
	all, now := make(map[string][]Shift), r.opts.Now()
	if r.opts.Retention > 0 {
		from = latest(from, now.Add(-r.opts.Retention))
	}
	for i, v := range r.versions {
		begin, end := latest(from, v.At), earliest(until, now)
		if i+1 < len(r.versions) {
			if r.versions[i+1].Rev != v.Rev+1 {
				continue // it is unknown when v was replaced
			}
			end = earliest(end, r.versions[i+1].At)
		}
		for name, rot := range v.Rotations {
			var overrides []*model.Override
			if r.opts.Overrides != nil {
				overrides = slices.DeleteFunc(slices.Clone(r.opts.Overrides(name)), func(o *model.Override) bool {
					return o.KeepsShift() && uint64(o.At) > v.Rev && i+1 < len(r.versions) // a later version made it
				})
			}
			for at := begin; at.Before(end); {
				s := rotation.At(rot, overrides, at)
				all[name] = appendShift(all[name], Shift{s.Member, at, earliest(s.Until, end)})
				at = s.Until
			}
		}
	}
	return all, nil
}

// appendShift extends the last shift if s continues it.
func appendShift(all []Shift, s Shift) []Shift {
	if n := len(all) - 1; n >= 0 && all[n].Member == s.Member && all[n].Until.Equal(s.From) {
		all[n].Until = s.Until
		return all
	}
	return append(all, s)
}

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
