package alert

import "time"

// Resume extends the alerts that may have missed refreshes because the process was suspended
// between suspendedAt and now. An alert that timed out in that period is kept as after a restart;
// see Restore. An alert with less than half of its refresh window left is extended by the length of
// the suspension.
//
// Resume returns the number of extended alerts. It does not call subscribers, because the kept
// state is neither saved nor replicated.
func (s *Store) Resume(suspendedAt, now time.Time) (extended int) {
	s.editAll(func(r *Record) {
		if a := extendAfterSuspend(r.Load(), suspendedAt, now); a != nil {
			r.set(a)
			extended++
		}
	})
	return extended
}

// Rewind corrects the times that this node has derived from its clock, after that clock was set back to
// now (I16). By the old clock, any alert may have ended and left its groups, so its next update counts
// as Changed. Like Resume, Rewind does not call subscribers.
func (s *Store) Rewind(now time.Time) {
	s.editAll(func(r *Record) {
		r.arrived = min(r.arrived, now.UnixNano())
		r.mayBeDropped = true
		if at, ok := r.Load().restoredAt(); ok && at > now.UnixNano() {
			r.set(new(Restore(*r.Load(), now, false)))
		}
	})
}

// editAll calls edit for each record, with the lock of its shard held.
func (s *Store) editAll(edit func(*Record)) {
	for i := range s.shards {
		sh := &s.shards[i]
		sh.mu.Lock()
		for _, r := range sh.records {
			edit(r)
		}
		sh.mu.Unlock()
	}
}

// extendAfterSuspend returns the alert as Resume should store it, or nil if it needs no extension.
func extendAfterSuspend(a *Alert, suspendedAt, now time.Time) *Alert {
	if !a.canTimeOut() || a.Resolved(suspendedAt) || a.end() > now.Add(a.refreshWindow()/2).UnixNano() {
		return nil
	}
	upd := Restore(*a, now, false)
	if !a.Resolved(now) {
		upd.keptUntil = min(upd.keptUntil, Nanos(Time(a.end()).Add(now.Sub(suspendedAt))))
	}
	return &upd
}
