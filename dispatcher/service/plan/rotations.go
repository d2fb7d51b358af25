package plan

import (
	"fmt"
	"maps"
	"slices"

	"tocsin/dispatcher/policy/rotation"
	"tocsin/fsm/model"
)

func (in *Input) overrides(name string) []*model.Override {
	if in.Overrides == nil {
		return nil
	}
	return in.Overrides(name)
}

// overrides returns the overrides of a rotation, as the change would leave them.
func (ev *evaluation) overrides(in *Input, name string) []*model.Override {
	all := in.overrides(name)
	if ev.previous == nil {
		return all
	}
	edit := rotation.Edit{
		Name: name,
		Old:  ev.previous.extensions().Receivers[name].Rotation,
		New:  ev.extensions().Receivers[name].Rotation,
		Rev:  1,
	}
	return rotation.Merge(all, rotation.Keep(edit, all, in.Now))
}

// shift returns the current shift of a receiver, or the zero Shift if it is not a rotation. The shift
// of a member whom the change puts on call begins now.
func (ev *evaluation) shift(in *Input, receiver string) rotation.Shift {
	r := ev.extensions().Receivers[receiver].Rotation
	if r == nil {
		return rotation.Shift{}
	}
	s := rotation.At(r, ev.overrides(in, receiver), in.Now)
	if ev.previous != nil && ev.previous.shift(in, receiver).Member != s.Member {
		s.From = in.Now
	}
	return s
}

// handoverWarnings warns if another member would follow the current shift of a rotation.
func handoverWarnings(in *Input, before, after *evaluation, name string) []string {
	at := rotation.At(after.extensions().Receivers[name].Rotation, rotation.Kept(after.overrides(in, name)), in.Now).Until
	memberIn := func(ev *evaluation) string {
		return rotation.At(ev.extensions().Receivers[name].Rotation, ev.overrides(in, name), at).Member
	}
	if was, is := memberIn(before), memberIn(after); is != was {
		return []string{fmt.Sprintf("On call for %s from %s: %s instead of %s", name, at.Format("Mon 2006-01-02 15:04 MST"), is, was)}
	}
	return nil
}

// rotationWarnings warns if the change puts another member on call, now or at the next handover. It
// also warns of overrides that would no longer count.
func rotationWarnings(in *Input, before, after *evaluation) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(after.extensions().Receivers)) {
		switch was, is := before.shift(in, name).Member, after.shift(in, name).Member; {
		case is == "":
		case is == was:
			all = append(all, handoverWarnings(in, before, after, name)...)
		case was == "":
			all = append(all, fmt.Sprintf("On call for %s now: %s", name, is))
		default:
			all = append(all, fmt.Sprintf("On call for %s now: %s instead of %s", name, is, was))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before.extensions().Receivers)) {
		old := before.extensions().Receivers[name].Rotation
		current := after.extensions().Receivers[name].Rotation
		if old == nil {
			continue
		}
		if current == nil {
			all = append(all, fmt.Sprintf("%s would no longer be a rotation, so %s would no longer be on call for it",
				name, before.shift(in, name).Member))
			continue
		}
		for _, o := range in.overrides(name) {
			if !o.KeepsShift() && !o.IsOver(model.MillisOf(in.Now)) &&
				slices.Contains(old.Members, o.Member) && !slices.Contains(current.Members, o.Member) {
				all = append(all, fmt.Sprintf("Override %s would no longer count, because %s would not be a member of %s", o.ID, o.Member, name))
			}
		}
	}
	return all
}
