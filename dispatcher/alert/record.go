package alert

import (
	"sync/atomic"
	"time"
)

// Record is the place of one label set in a Store, for as long as it is there.
// All methods are safe for concurrent use.
type Record struct {
	alert atomic.Pointer[Alert]
	// holds counts those who hold the record; it is gone once it is collected.
	holds atomic.Int32
	// arrived is the UpdatedAt of the last update that was posted to this
	// node, before Put moved it behind one heard from elsewhere. It is guarded
	// by the shard's lock.
	arrived int64
	// Memo is for the dispatcher, to keep what it has derived from the labels. The store does
	// not read it.
	Memo atomic.Pointer[any]
}

// gone is the value of Record.holds after the record left the store.
const gone = -1

// NewRecord returns a record that is in no store, so its alert never changes.
func NewRecord(a Alert) *Record {
	r := &Record{}
	r.alert.Store(&a)
	return r
}

// Load is the alert as it is now. It is never nil.
func (r *Record) Load() *Alert { return r.alert.Load() }

// Hold keeps the record in the store until Drop is called as often. A group
// holds a record from when it takes the alert in until its resolved
// notification is done, so that the alert is not collected before that. It
// returns false if the record has left the store already; the alert was
// resolved then, and an update of it makes a new record.
func (r *Record) Hold() bool {
	for {
		n := r.holds.Load()
		if n == gone {
			return false
		}
		if r.holds.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Release takes one Hold back.
func (r *Record) Release() {
	if r.holds.Add(-1) < 0 {
		panic("BUG: alert record dropped more often than held")
	}
}

// Holds counts the holds; it is 0 for a record that left the store.
func (r *Record) Holds() int { return max(0, int(r.holds.Load())) }

// left reports whether the record has left the store.
func (r *Record) left() bool { return r.holds.Load() == gone }

// retire marks the record as gone if nobody holds it.
func (r *Record) retire() bool { return r.holds.CompareAndSwap(0, gone) }

// maxPatience bounds how long an alert is kept over its end after a restart. It is
// the resolve_timeout that Prometheus and Alertmanager have by default.
const maxPatience = 5 * time.Minute

// Restore is an alert that was saved by an earlier process, as it is for the
// one that starts at now. over says that its end had come while that process was
// there to see it.
//
// An alert that fired when it was saved, and was not over, may be firing at its
// source, which could not say so to a node that was down. The source has given
// itself the time from the last update to the end it set to speak again:
// Prometheus sets the end to four times the interval in which it repeats itself.
// So the alert is kept until the source has had that time once more since the
// start, five minutes at most. Until then it is Kept once its end has passed: it
// is not resolved and inhibits others, but it is no news to anybody either. What
// its source says, to this node or to any other, takes its place. A refresh from
// before the start that another node has is kept in the same way: that node may
// have been down, too. Being kept is not part of the wire form.
//
// The file need not have the last refresh for this, because the time between
// update and end is the same for all; see Drifted.
func Restore(a Alert, now time.Time, over bool) Alert {
	a.keptUntil = 0
	if over || !a.timed() {
		return a
	}
	if until := now.UnixNano() + int64(a.patience()); until > a.EndsAt {
		a.keptUntil = until
	}
	return a
}

// restoredAt is the start of the process, in nanoseconds, if Restored keeps the alert.
func (a *Alert) restoredAt() (int64, bool) {
	return a.keptUntil - int64(a.patience()), a.keptUntil != 0
}

// Kept reports whether the alert timed out while the process was not there to take a
// refresh; see Restored.
func (a *Alert) Kept(now time.Time) bool {
	ns := now.UnixNano()
	return a.keptUntil > ns && a.EndsAt <= ns
}

// Outlived reports whether the alert was kept and its source did not post it again. It has
// timed out then; but a receiver that was never notified of it needs no notification now.
func (a *Alert) Outlived(now time.Time) bool {
	return a.keptUntil != 0 && a.resolvedAt(now.UnixNano())
}

// TimedOut reports whether the alert is resolved at now because its source stopped posting
// it, not because it said so.
func (a *Alert) TimedOut(now time.Time) bool { return a.timed() && a.resolvedAt(now.UnixNano()) }

// timed reports whether the alert fired when it was last updated, and will be
// over by time.
func (a *Alert) timed() bool { return a.EndsAt > a.UpdatedAt && a.EndsAt != 0 }

// patience is the time that the source has given itself to speak again.
func (a *Alert) patience() time.Duration {
	span := a.EndsAt - a.UpdatedAt
	if span < 0 || span > int64(maxPatience) { // negative: it is beyond 64 bits
		return maxPatience
	}
	return time.Duration(span)
}

// minDrift is what the time between update and end may differ by for reasons
// that mean nothing: requests arrive when they do.
const minDrift = 2 * time.Second

// Drifted reports whether a process that finds old in its file would treat the
// alert otherwise than one that finds upd, a refresh of it: where the time
// between update and end is another, or where the end is further away than
// Restored keeps an alert.
func Drifted(old, upd *Alert) bool {
	if old.timed() != upd.timed() || old.Timeout != upd.Timeout {
		return true
	}
	was, is := old.patience(), upd.patience()
	if is == maxPatience {
		return was != maxPatience || old.EndsAt != upd.EndsAt
	}
	return (is - was).Abs() > max(minDrift, was/8)
}
