package model

import (
	"math"
	"slices"
)

// Position identifies an entry of the delivery history or the audit log. After a restore, another entry
// can have the same Seq.
type Position struct {
	Seq   uint64
	Stamp Millis
}

// Position returns the position of d.
func (d *Delivery) Position() Position { return Position{d.Seq, d.Stamp} }

// Follower reads the new entries of a log. It is not safe for concurrent use.
type Follower[T any] struct {
	// Last is the newest entry that has been read. A caller that sets it may leave out the Stamp.
	Last Position
	// read returns the entries with a Seq below before, newest first. It may omit those up to after.
	read       func(after, before uint64, limit int) ([]T, error)
	positionOf func(*T) Position
}

// FollowHistory returns a Follower of the whole delivery history.
func FollowHistory(read func(HistoryQuery) ([]Delivery, error)) *Follower[Delivery] {
	return &Follower[Delivery]{positionOf: (*Delivery).Position, read: func(after, before uint64, limit int) ([]Delivery, error) {
		return read(HistoryQuery{After: after, Before: before, Limit: limit, Complete: true})
	}}
}

// FollowAudit returns a Follower of the audit log.
func FollowAudit(read func(AuditQuery) ([]AuditEntry, error)) *Follower[AuditEntry] {
	return &Follower[AuditEntry]{
		positionOf: func(a *AuditEntry) Position { return Position{a.Seq, a.Stamp} },
		read: func(_, before uint64, limit int) ([]AuditEntry, error) {
			return read(AuditQuery{Before: before, Limit: limit})
		},
	}
}

// followerPage is the number of entries that a Follower holds in memory.
const followerPage = 2000

// Advance calls add for each new entry that was recorded from since on, oldest first. If the log does not
// continue from Last, as after a restore, it calls reset and starts from the beginning.
func (f *Follower[T]) Advance(since Millis, reset func(), add func(*T)) error {
	newest, err := f.positionBefore(math.MaxUint64)
	if err != nil || newest == f.Last {
		return err
	}
	if f.Last.Seq != 0 {
		// The entry may just be missing, because failed retries move to the end of the history.
		p, err := f.positionBefore(f.Last.Seq + 1)
		if err != nil {
			return err
		}
		contradicts := f.Last.Stamp != 0 && (p.Stamp > f.Last.Stamp || p.Seq == f.Last.Seq && p != f.Last)
		if contradicts || newest.Seq < f.Last.Seq {
			f.Last = Position{}
			reset()
		}
	}
	var pageEnds []uint64
	for p := newest; p.Seq > f.Last.Seq && p.Stamp >= since; {
		pageEnds = append(pageEnds, p.Seq)
		if p.Seq-f.Last.Seq <= followerPage {
			break
		}
		if p, err = f.positionBefore(p.Seq - followerPage + 1); err != nil {
			return err
		}
	}
	for _, end := range slices.Backward(pageEnds) {
		page, err := f.read(f.Last.Seq, end+1, int(min(followerPage, end-f.Last.Seq)))
		if err != nil {
			return err
		}
		for i := range slices.Backward(page) {
			if p := f.positionOf(&page[i]); p.Seq > f.Last.Seq && p.Stamp >= since {
				f.Last = p
				add(&page[i])
			}
		}
	}
	f.Last = newest
	return nil
}

// positionBefore returns the position of the newest entry below seq, which is zero if there is none.
func (f *Follower[T]) positionBefore(seq uint64) (Position, error) {
	page, err := f.read(0, seq, 1)
	if len(page) == 0 {
		return Position{}, err
	}
	return f.positionOf(&page[0]), err
}
