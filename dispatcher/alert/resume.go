package alert

import "time"

// Resume is called when the process has stood still from one moment until now, and could not take
// refreshes. An alert that timed out meanwhile is kept as after a restart; see Restored. One that
// has less than half of its time left gets back the time that it lost. It returns how many alerts
// are kept longer. Subscribers are not called, because being kept is neither saved nor passed on.
func (s *Store) Resume(from, now time.Time) (kept int) {
	for i := range s.shards {
		sh := &s.shards[i]
		sh.mu.Lock()
		for j := range sh.slots {
			if r := sh.slots[j].record; r != nil {
				if a := resumed(r.Load(), from, now); a != nil {
					r.alert.Store(a)
					kept++
				}
			}
		}
		sh.mu.Unlock()
	}
	return kept
}

// resumed returns what Resume makes of a, or nil if a stays as it is.
func resumed(a *Alert, from, now time.Time) *Alert {
	if !a.timed() || a.Resolved(from) || a.end() > now.Add(a.patience()/2).UnixNano() {
		return nil
	}
	upd := Restore(*a, now, false)
	if !a.Resolved(now) {
		upd.keptUntil = min(upd.keptUntil, Nanos(Time(a.end()).Add(now.Sub(from))))
	}
	return &upd
}
