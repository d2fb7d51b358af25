package silence

import (
	"cmp"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// originalEndName is the annotation that holds the end that a one-time silence with a key had before an edit.
// Without it, an import couldn't tell an unchanged file from one that shortens the silence.
const originalEndName = "tocsin_original_end"

// RememberEnd records in edited the end that it had before any edits. existing is the silence that the edit
// names by its ID, or nil.
func RememberEnd(existing, edited *model.Silence) {
	forgetEnd(edited)
	if existing == nil || existing.ID != edited.ID || existing.IsOver(edited.UpdatedAt) || edited.Key() == "" || edited.Repeats() {
		return
	}
	if end := cmp.Or(originalEnd(existing), existing.EndsAt); edited.EndsAt != end {
		annotate(edited, originalEndName, end.Time().Format(time.RFC3339Nano))
	}
}

// forgetEnd removes what RememberEnd has recorded in s.
func forgetEnd(s *model.Silence) {
	s.Annotations = slices.DeleteFunc(slices.Clone(s.Annotations), func(p model.Pair) bool { return p.Name == originalEndName })
}

// originalEnd returns what RememberEnd has recorded in s, or 0.
func originalEnd(s *model.Silence) model.Millis {
	end, err := time.Parse(time.RFC3339, s.Annotation(originalEndName))
	if err != nil {
		return 0
	}
	return model.MillisOf(end)
}

// KeepManualEdits returns entry with the skips and extensions of stored, which may be nil. If the entry has
// other matchers, another rule or another end than before those, it keeps its own times.
func KeepManualEdits(stored *model.Silence, entry model.Silence, now model.Millis) model.Silence {
	forgetEnd(&entry) // an export may have one, but later edits start from the entry's own end
	if stored == nil || stored.IsOver(now) || !sameMatchers(stored, &entry) {
		return entry
	}
	if entry.Annotation(model.SilenceRepeat) == "" {
		if entry.EndsAt == originalEnd(stored) && entry.EndsAt < stored.EndsAt {
			entry.EndsAt = stored.EndsAt
			annotate(&entry, originalEndName, stored.Annotation(originalEndName))
		}
		return entry
	}
	kept := entry
	completeRule(&kept)
	if !sameRule(stored, &kept) {
		return entry
	}
	kept.StartsAt, kept.EndsAt = stored.StartsAt, stored.EndsAt
	return kept
}
