package exchange

import (
	"iter"
	"time"

	"tocsin/fsm/model"
)

// PeerMissingSince reports whether any peer is out of sync, and the latest time at which such a peer was lost. That
// time is zero if none of them has been in sync with this process. They may have alerts as firing that have ended here.
func (x *Exchange) PeerMissingSince() (since time.Time, isMissing bool) {
	if x.sinceLastPoll() > suspendedGap {
		return x.opts.Now(), true
	}
	for _, l := range x.allLinks() {
		l.mu.Lock()
		switch {
		case l.backAt.IsZero():
			since, isMissing = model.MaxTime(since, l.lostAt), true
		case !l.compared:
			since, isMissing = time.Now(), true
		}
		l.mu.Unlock()
	}
	return x.wall(since), isMissing
}

// Absences yields the start and end of each peer's last absence. The end is zero while it lasts. A peer that
// has never been in sync with this process has no absence.
func (x *Exchange) Absences() iter.Seq2[time.Time, time.Time] {
	return func(yield func(from, until time.Time) bool) {
		for _, l := range x.allLinks() {
			l.mu.Lock()
			from, until := l.lostAt, l.backAt
			l.mu.Unlock()
			if !from.IsZero() && !yield(x.wall(from), x.wall(until)) {
				return
			}
		}
	}
}

// wall converts a monotonic time to the clock of Options.Now. The zero time stays zero.
func (x *Exchange) wall(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return x.opts.Now().Add(-time.Since(t))
}
