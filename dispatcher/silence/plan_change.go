package silence

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Change lists the commands to propose for a client's request. If Expire is set, that silence is
// expired first. Then Put is written.
type Change struct {
	// ID is the silence's ID after the change, for the response.
	ID string
	// Expire is the ID of the silence to expire, or "". At is the time at which it expires.
	Expire string
	At     model.Millis
	// Put is the silence to write.
	Put model.Silence
	// BaseRev is the revision that Put replaces. It is 0 for a new silence, which counts against
	// the limit on the number of silences.
	BaseRev uint64
	// IsImported is set if the change comes from a file, which can wait for a quorum better than a person can.
	IsImported bool
}

// ErrNotFound means that no silence has the ID. The text is part of the API.
var ErrNotFound = errors.New("silence not found")

// PlanChange returns the change that carries out a client's request. The request creates a silence
// or, if it has an ID, updates one. The first argument is the stored silence with that ID, or nil
// if there is none.
//
// An update normally keeps the ID. But if it would alter what the silence has muted in the past,
// the silence is expired and replaced by one with an ID from newID.
//
// The error is ErrNotFound, or wraps ErrInvalid.
func PlanChange(existing *model.Silence, requested model.Silence, now time.Time, newID func() string) (Change, error) {
	at := model.Millis(now.UnixMilli())
	if requested.StartsAt == 0 {
		requested.StartsAt = at
	}
	if err := Validate(&requested); err != nil {
		return Change{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if requested.ID != "" && existing == nil {
		return Change{}, ErrNotFound
	}
	requested.UpdatedAt = at
	if err := applyRule(existing, &requested, now); err != nil {
		return Change{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if existing != nil && canUpdate(existing, &requested, at) {
		requested.ID = existing.ID
		return Change{ID: requested.ID, Put: requested, BaseRev: existing.Rev}, nil
	}
	p := Change{At: at}
	if existing != nil && !existing.IsOver(at) {
		p.Expire = existing.ID
	}
	requested.ID, requested.StartsAt = newID(), max(requested.StartsAt, at)
	p.ID, p.Put = requested.ID, requested
	return p, nil
}

// canUpdate reports whether a silence can be updated in place, keeping its ID.
func canUpdate(old, requested *model.Silence, now model.Millis) bool {
	if !sameMatchers(old, requested) {
		return false
	}
	switch old.State(now) {
	case model.SilenceActive:
		return unixSeconds(old.StartsAt) == unixSeconds(requested.StartsAt) && requested.EndsAt >= now
	case model.SilencePending:
		return requested.StartsAt >= now
	default:
		return false
	}
}

func sameMatchers(a, b *model.Silence) bool {
	return slices.EqualFunc(a.MatcherSets, b.MatcherSets, slices.Equal[[]model.Matcher])
}

// UndoCommand returns the command that gives s its times back after it has been expired.
func UndoCommand(s *model.Silence) string {
	return fmt.Sprintf("tocsin silence update %s --start %s --end %s",
		model.ShellQuote(s.ID), s.StartsAt.Time().Format(time.RFC3339), s.EndsAt.Time().Format(time.RFC3339))
}

var undoTimes = regexp.MustCompile(`--start (\S+) --end ([\w:+-]+)`)

// UndoTimes returns the times of the first UndoCommand in text. The audit log keeps them only in that form.
func UndoTimes(text string) (start, end time.Time, ok bool) {
	m := undoTimes.FindStringSubmatch(text)
	if m == nil {
		return start, end, false
	}
	start, startErr := time.Parse(time.RFC3339, m[1])
	end, endErr := time.Parse(time.RFC3339, m[2])
	return start, end, startErr == nil && endErr == nil
}

// unixSeconds rounds t down to seconds, because clients often drop the fraction.
func unixSeconds(t model.Millis) int64 {
	s := int64(t) / 1000
	if t < 0 && int64(t)%1000 != 0 {
		s--
	}
	return s
}
