package tally

import (
	"math"
	"slices"

	"tocsin/fsm/model"
)

// The first page is short, because few entries are new at most reads.
const (
	firstPage = 16
	fullPage  = 2000
)

// position identifies an entry of a log.
type position struct {
	seq   uint64
	stamp model.Millis
}

// follower reads the new entries of a log.
type follower[T any] struct {
	// read returns the entries with a Seq below before, newest first.
	read       func(before uint64, limit int) ([]T, error)
	positionOf func(*T) position
	// known is the last entry that was passed on.
	known position
}

// advance calls add for each new entry from since on, oldest first. If the log has been replaced, as by a
// restore, it calls reset first.
func (f *follower[T]) advance(since model.Millis, reset func(), add func(*T)) error {
	// A day of entries may not fit in memory, so only the starts of the pages are collected.
	var starts []uint64
	for before, limit := uint64(math.MaxUint64), firstPage; ; limit = fullPage {
		page, err := f.read(before, limit)
		if err != nil {
			return err
		}
		if f.isReplaced(page, len(starts) == 0) {
			f.known = position{}
			reset()
		}
		end := slices.IndexFunc(page, func(e T) bool { return !f.isNew(&e, since) })
		if end >= 0 || len(page) < limit {
			f.addNew(page, since, add)
			break
		}
		starts, before = append(starts, f.positionOf(&page[0]).seq+1), f.positionOf(&page[limit-1]).seq
	}
	for i, before := range slices.Backward(starts) {
		limit := fullPage
		if i == 0 {
			limit = firstPage
		}
		page, err := f.read(before, limit)
		if err != nil {
			return err
		}
		f.addNew(page, since, add)
	}
	return nil
}

func (f *follower[T]) isNew(e *T, since model.Millis) bool {
	p := f.positionOf(e)
	return p.seq > f.known.seq && p.stamp >= since
}

func (f *follower[T]) addNew(page []T, since model.Millis, add func(*T)) {
	for i := range slices.Backward(page) {
		if e := &page[i]; f.isNew(e, since) {
			f.known = f.positionOf(e)
			add(e)
		}
	}
}

// isReplaced reports whether the page contradicts the known entry. That entry may just be missing, because
// failed retries move to the end of the history.
func (f *follower[T]) isReplaced(page []T, isNewest bool) bool {
	if isNewest && (len(page) == 0 || f.positionOf(&page[0]).seq < f.known.seq) {
		return true
	}
	return slices.ContainsFunc(page, func(e T) bool {
		p := f.positionOf(&e)
		return p.seq == f.known.seq && p != f.known
	})
}
