package rotation

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Shift is an uninterrupted period in which one member is on call, either by the schedule or by one
// override.
type Shift struct {
	Member string
	// The shift lasts from From until just before Until. Both are in the rotation's time zone.
	From, Until time.Time
	// Override is nil if the shift follows the schedule.
	Override *model.Override
	// InsteadOf is the member that Override replaces at the requested time. It is empty if the
	// schedule names Member, too.
	InsteadOf string
	// Absent is the member whose shift it was when a user's Override began.
	Absent string
}

// At returns the shift that contains t. overrides must be those of r, in any order. Where they
// overlap, the newer one wins. An override is ignored if its member has left the rotation.
func At(r *config.Rotation, overrides []*model.Override, t time.Time) Shift {
	s, now := scheduled(r, t), model.Millis(t.UnixMilli())
	if o := winner(r, overrides, now, func(*model.Override) bool { return true }); o != nil {
		s.Override = o
		s.Member = o.Member
		s.From = o.From.Time()
		s.Until = o.Until.Time()
		if !o.KeepsShift() {
			s.Absent = regularMember(r, overrides, s.From)
		}
		if regular := regularMember(r, overrides, t); regular != o.Member {
			s.InsteadOf = regular
		}
	}
	for _, o := range overrides {
		switch {
		case !beats(o, s.Override) || !counts(r, o):
		case o.From > now && o.From.Time().Before(s.Until):
			s.Until = o.From.Time()
		case o.Until <= now && o.Until.Time().After(s.From):
			s.From = o.Until.Time()
		}
	}
	s.From, s.Until = s.From.In(r.Location), s.Until.In(r.Location)
	return s
}

// Shifts returns the endless sequence of shifts, starting with the one that contains from.
func Shifts(r *config.Rotation, overrides []*model.Override, from time.Time) iter.Seq[Shift] {
	return func(yield func(Shift) bool) {
		for s := At(r, overrides, from); ; s = At(r, overrides, s.Until) {
			if !yield(s) {
				return
			}
		}
	}
}

// regularMember returns the member whose shift contains t, whoever covers it.
func regularMember(r *config.Rotation, overrides []*model.Override, t time.Time) string {
	if o := winner(r, overrides, model.MillisOf(t), (*model.Override).KeepsShift); o != nil {
		return o.Member
	}
	return scheduled(r, t).Member
}

// winner returns the selected override that applies at now, or nil.
func winner(r *config.Rotation, overrides []*model.Override, now model.Millis, selects func(*model.Override) bool) (best *model.Override) {
	for _, o := range overrides {
		if o.From <= now && now < o.Until && selects(o) && counts(r, o) && beats(o, best) {
			best = o
		}
	}
	return best
}

func counts(r *config.Rotation, o *model.Override) bool {
	return o.From < o.Until && slices.Contains(r.Members, o.Member)
}

// beats reports whether o takes precedence over other. A nil other stands for the schedule.
func beats(o, other *model.Override) bool {
	return other == nil || cmp.Or(cmp.Compare(o.At, other.At), cmp.Compare(o.ID, other.ID)) > 0
}

// scheduled returns the shift that contains t if there are no overrides.
func scheduled(r *config.Rotation, t time.Time) Shift {
	first, length := r.WallStart.UnixMilli(), r.Shift.Milliseconds()
	begin := func(turn int64) time.Time { return FirstInstant(time.UnixMilli(first+turn*length), r.Location) }
	turn := (t.Add(offset(t.In(r.Location))).UnixMilli() - first) / length
	for begin(turn).After(t) {
		turn--
	}
	for !begin(turn + 1).After(t) {
		turn++
	}
	n := int64(len(r.Members))
	return Shift{Member: r.Members[(turn%n+n)%n], From: begin(turn), Until: begin(turn + 1)}
}

// FirstInstant returns the first instant at which the clocks in a zone show at least the time that
// wall has in UTC. Unlike time.Date, it is monotonic where clocks skip or repeat an hour.
func FirstInstant(wall time.Time, zone *time.Location) time.Time {
	dayBefore := wall.Add(-24 * time.Hour).In(zone)
	t := wall.Add(-offset(dayBefore))
	_, change := dayBefore.ZoneBounds()
	if change.IsZero() || t.Before(change) {
		return t
	}
	t = wall.Add(-offset(change))
	if t.Before(change) {
		return change
	}
	return t
}

func offset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}
