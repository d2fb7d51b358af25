package silence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"tocsin/fsm/model"
)

// keySpace is the namespace of the IDs that KeyID derives. All releases must use the same value.
var keySpace = uuid.MustParse("6f1c0d52-3b7e-4a89-9c44-0e5d7a1b82f3")

// KeyID returns the ID of the silence that has the given key. Nodes that can't reach each other thus
// write the same silence, and the later change wins.
func KeyID(key string) string { return uuid.NewSHA1(keySpace, []byte(key)).String() }

const maxKeyLength = 200

// ValidateKey returns an error that wraps ErrInvalid unless key is a valid key.
func ValidateKey(key string) error {
	isInvisible := func(r rune) bool { return unicode.In(r, unicode.C, unicode.Z) }
	if key == "" || utf8.RuneCountInString(key) > maxKeyLength || strings.ContainsFunc(key, isInvisible) {
		return fmt.Errorf("%w: a key has 1 to %d characters and no spaces, unlike %.50q", ErrInvalid, maxKeyLength, key)
	}
	return nil
}

// PlanKeyed is like PlanChange, but gives the silence a key. It overwrites holder, the stored silence
// with that key, even if holder has expired or has other matchers. existing is the silence that the
// request names by its ID; if that is another one, it is expired. Both may be nil.
func PlanKeyed(key string, holder, existing *model.Silence, requested model.Silence, now time.Time) (Change, error) {
	id, at := KeyID(key), model.MillisOf(now)
	requested.ID = ""
	planned, err := PlanChange(cmp.Or(existing, holder), requested, now, func() string { return id })
	if err != nil {
		return Change{}, err
	}
	change := Change{ID: id, At: at, Put: planned.Put}
	put := &change.Put
	put.ID, put.StartsAt = id, max(put.StartsAt, at)
	put.Annotations = slices.DeleteFunc(slices.Clone(put.Annotations), IsKeyAnnotation)
	annotate(put, model.SilenceKey, key)
	if holder != nil {
		change.BaseRev = holder.Rev
		if holder.State(at) == model.SilenceActive && put.StartsAt == at && sameMatchers(holder, put) {
			put.StartsAt = holder.StartsAt
		}
	}
	if existing != nil && existing.ID != id && !existing.IsOver(at) {
		change.Expire = existing.ID
	}
	return change, nil
}

// IsKeyAnnotation reports whether an annotation holds a silence's key.
func IsKeyAnnotation(p model.Pair) bool { return p.Name == model.SilenceKey }
