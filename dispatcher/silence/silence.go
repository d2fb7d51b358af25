package silence

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/prometheus/alertmanager/matcher/compat"
	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
)

var (
	// ErrInvalid is wrapped by errors about invalid silences, which add the reason in
	// Alertmanager's words.
	ErrInvalid = errors.New("invalid silence")
	// ErrEndBeforeStart means that a silence would not end after its start. The text is the
	// response of POST /silences.
	//lint:ignore ST1005 clients see it like this
	ErrEndBeforeStart = errors.New("Failed to create silence: start time must be before end time")
	// ErrEndInPast means that a silence would have ended already. The text is the response of POST
	// /silences.
	//lint:ignore ST1005 clients see it like this
	ErrEndInPast = errors.New("Failed to create silence: end time can't be in the past")
)

// ValidateTimes performs the first checks of POST /silences, and returns ErrEndBeforeStart or
// ErrEndInPast. It applies no defaults, so a start of 0 is before any end.
func ValidateTimes(s *model.Silence, now time.Time) error {
	if s.StartsAt >= s.EndsAt {
		return ErrEndBeforeStart
	}
	if time.UnixMilli(int64(s.EndsAt)).Before(now) && s.Annotation(model.SilenceRepeat) == "" { // a repeating silence moves to its next window
		return ErrEndInPast
	}
	return nil
}

// Validate returns the first problem of s, with Alertmanager's error texts and order of checks.
// Which label names are valid depends on the process's matcher mode.
func Validate(s *model.Silence) error {
	if len(s.MatcherSets) == 0 {
		return errors.New("at least one matcher set required")
	}
	var work match.Work
	for i, set := range s.MatcherSets {
		if err := validateSet(i, set, &work); err != nil {
			return err
		}
	}
	switch {
	case s.StartsAt == 0:
		return errors.New("invalid zero start timestamp")
	case s.EndsAt == 0:
		return errors.New("invalid zero end timestamp")
	case s.EndsAt < s.StartsAt:
		return errors.New("end time must not be before start time")
	}
	return nil
}

func validateSet(number int, set []model.Matcher, work *match.Work) error {
	if len(set) == 0 {
		return fmt.Errorf("matcher set %d is empty", number)
	}
	selective := false
	for i, m := range set {
		if err := validateMatcher(m, work); err != nil {
			return fmt.Errorf("invalid label matcher %d in set %d: %w", i, number, err)
		}
		selective = selective || !matchesEmpty(m)
	}
	if !selective {
		return fmt.Errorf("matcher set %d: at least one matcher must not match the empty string", number)
	}
	return nil
}

func validateMatcher(m model.Matcher, work *match.Work) error {
	if !compat.IsValidLabelName(prommodel.LabelName(m.Name)) {
		return fmt.Errorf("invalid label name %q", m.Name)
	}
	switch m.Type {
	case model.MatchEqual, model.MatchNotEqual:
		if !utf8.ValidString(m.Value) {
			return fmt.Errorf("invalid label value %q", m.Value)
		}
	case model.MatchRegexp, model.MatchNotRegexp:
		if err := work.Add(m.Value); errors.Is(err, match.ErrCostly) {
			return err
		} else if err != nil {
			return fmt.Errorf("invalid regular expression %q: %w", m.Value, err)
		}
	default:
		return fmt.Errorf("unknown matcher type %q", fmt.Sprint(m.Type))
	}
	return nil
}

// matchesEmpty reports whether m matches the empty string. As in Alertmanager, a negative matcher
// never does, and a regular expression is matched without anchors.
func matchesEmpty(m model.Matcher) bool {
	switch m.Type {
	case model.MatchEqual:
		return m.Value == ""
	case model.MatchRegexp:
		matched, _ := regexp.MatchString(m.Value, "")
		return matched
	default:
		return false
	}
}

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

// FewAlerts is the number of alerts that a silence may match without a warning, even if there are
// no other alerts.
const FewAlerts = 10

// MatchesNearlyAll reports whether a silence matches so many alerts that it may be a mistake: more
// than FewAlerts, and at least 90% of all.
func MatchesNearlyAll(matched, all int) bool { return matched > FewAlerts && matched*10 >= all*9 }
