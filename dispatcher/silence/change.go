package silence

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Change lists the commands to propose for a client's request: Put, preceded by Expire if that is
// set.
type Change struct {
	// ID is the silence's ID after the change, for the response.
	ID string
	// Expire is the ID of a silence to expire first, at the time At, or "".
	Expire string
	At     model.Millis
	// Put is the silence to write.
	Put model.Silence
	// BaseRev is the revision that Put replaces. It is 0 for a new silence, which counts against
	// the limit on the number of silences.
	BaseRev uint64
}

// ErrNotFound means that no silence has the ID. The text is part of the API.
var ErrNotFound = errors.New("silence not found")

// PlanChange returns the change that creates want or, if want.ID is set, updates existing. existing
// is nil if no silence has that ID. A silence keeps its ID unless the update alters what it muted
// before now. In that case it is expired, and replaced by a silence with an ID from newID.
//
// The error is ErrNotFound, or wraps ErrInvalid.
func PlanChange(existing *model.Silence, want model.Silence, now time.Time, newID func() string) (Change, error) {
	at := model.Millis(now.UnixMilli())
	if want.StartsAt == 0 {
		want.StartsAt = at
	}
	if err := Validate(&want); err != nil {
		return Change{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if want.ID != "" && existing == nil {
		return Change{}, ErrNotFound
	}
	want.UpdatedAt = at
	if err := applyRule(existing, &want, now); err != nil {
		return Change{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if existing != nil && canUpdate(existing, &want, at) {
		want.ID = existing.ID
		return Change{ID: want.ID, Put: want, BaseRev: existing.Rev}, nil
	}
	p := Change{At: at}
	if existing != nil && !existing.IsOver(at) {
		p.Expire = existing.ID
	}
	want.ID, want.StartsAt = newID(), max(want.StartsAt, at)
	p.ID, p.Put = want.ID, want
	return p, nil
}

// canUpdate reports whether old can be changed to want in place.
func canUpdate(old, want *model.Silence, now model.Millis) bool {
	if !slices.EqualFunc(old.MatcherSets, want.MatcherSets, slices.Equal[[]model.Matcher]) {
		return false
	}
	switch old.State(now) {
	case model.SilenceActive:
		return unixSeconds(old.StartsAt) == unixSeconds(want.StartsAt) && want.EndsAt >= now
	case model.SilencePending:
		return want.StartsAt >= now
	default:
		return false
	}
}

// unixSeconds rounds t down to seconds, because clients often drop the fraction.
func unixSeconds(t model.Millis) int64 {
	s := int64(t) / 1000
	if t < 0 && int64(t)%1000 != 0 {
		s--
	}
	return s
}
