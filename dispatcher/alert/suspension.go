package alert

import "time"

// Resume extends alerts after the process was suspended between suspendedAt and now, and so could
// not receive refreshes. An alert that timed out in that period is kept as after a restart; see
// Restore. An alert with less than half of its refresh window left is extended by the length of the
// suspension.
//
// Resume returns the number of extended alerts. It does not call subscribers, because the kept
// state is neither saved nor replicated.
func (s *Store) Resume(suspendedAt, now time.Time) (kept int) {
	for i := range s.shards {
		sh := &s.shards[i]
		sh.mu.Lock()
		for j := range sh.slots {
			if r := sh.slots[j].record; r != nil {
				if a := extendAfterSuspend(r.Load(), suspendedAt, now); a != nil {
					r.alert.Store(a)
					kept++
				}
			}
		}
		sh.mu.Unlock()
	}
	return kept
}

// extendAfterSuspend returns the state of a after Resume, or nil if it is unchanged.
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
