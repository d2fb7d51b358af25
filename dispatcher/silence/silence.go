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
	// ErrInvalid says that a silence cannot be taken; what it is wrapped with
	// says why, in Alertmanager's words.
	ErrInvalid = errors.New("invalid silence")
	// ErrEndBeforeStart says that a silence would end before it starts. The text is the
	// answer of POST /silences.
	//lint:ignore ST1005 clients see it like this
	ErrEndBeforeStart = errors.New("Failed to create silence: start time must be before end time")
	// ErrEndInPast says that a silence would have ended already. The text is the
	// answer of POST /silences.
	//lint:ignore ST1005 clients see it like this
	ErrEndInPast = errors.New("Failed to create silence: end time can't be in the past")
)

// ValidateTimes is what POST /silences checks before anything else. Zero times
// are as the client sent them: a start of 0 is before any end.
func ValidateTimes(s *model.Silence, now time.Time) error {
	if s.StartsAt >= s.EndsAt {
		return ErrEndBeforeStart
	}
	if time.UnixMilli(int64(s.EndsAt)).Before(now) && s.Annotation(model.SilenceRepeat) == "" { // else it moves to its next window
		return ErrEndInPast
	}
	return nil
}

// Validate reports what is wrong with a silence, in Alertmanager's words and
// order. Which label names are valid depends on the process's matcher mode.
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

// matchesEmpty is not asked of a negative matcher: as in Alertmanager it counts
// as selective whatever it excludes, and an expression is searched for without
// anchors.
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

// Change is what has to be proposed so that a silence becomes what a
// client wants: Expire, Put, or both.
type Change struct {
	// ID is the silence's ID after the change: what the client is answered.
	ID string
	// Expire is the ID of a silence to end first, at At; "" for none.
	Expire string
	At     model.Millis
	// Put is the silence to write.
	Put model.Silence
	// BaseRev is the revision that Put replaces; 0 for a new silence, which
	// counts against the maximum number of silences.
	BaseRev uint64
}

// ErrNotFound says that no silence has the ID. Its text is the API's.
var ErrNotFound = errors.New("silence not found")

// PlanChange says how a silence is created, or changed where want.ID is set.
// existing is the silence of that ID, nil if there is none. An existing silence
// keeps its ID as long as the change does not alter what it muted before now;
// otherwise it is ended, and a new one takes its place. newID makes an ID.
//
// Errors: ErrNotFound, and ErrInvalid with a sentence, in Alertmanager's words.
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
	if existing != nil && keepsID(existing, &want, at) {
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

// keepsID reports whether old can become want in place.
func keepsID(old, want *model.Silence, now model.Millis) bool {
	if !slices.EqualFunc(old.MatcherSets, want.MatcherSets, slices.Equal[[]model.Matcher]) {
		return false
	}
	switch old.State(now) {
	case model.SilenceActive:
		return seconds(old.StartsAt) == seconds(want.StartsAt) && want.EndsAt >= now
	case model.SilencePending:
		return want.StartsAt >= now
	default:
		return false
	}
}

// seconds is the Unix time in whole seconds: clients often send no fractions
// back.
func seconds(t model.Millis) int64 {
	s := int64(t) / 1000
	if t < 0 && int64(t)%1000 != 0 {
		s--
	}
	return s
}

// FewAlerts is how many alerts a silence may match without a warning, even if there are no
// others.
const FewAlerts = 10

// MatchesNearlyAll reports whether a silence matches so many of all alerts that it may be a mistake.
func MatchesNearlyAll(matched, all int) bool { return matched > FewAlerts && matched*10 >= all*9 }
