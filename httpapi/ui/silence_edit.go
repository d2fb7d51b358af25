package ui

import (
	"cmp"
	"net/url"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/walltime"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// silenceOrigin describes the silence that a form edits or copies. It is zero for a new silence.
type silenceOrigin struct {
	Original *model.Silence
	// IsEdit is set if saving changes Original. An expired silence can only be copied.
	IsEdit bool
	// Key is set if saving brings the expired Original back under its key. A copy of a silence that has not
	// expired gets no key, because it would overwrite that silence.
	Key string
	// HasChanged is set if Original has changed or ended since the user began to edit it, or to bring it back.
	HasChanged bool
	// KeptMatchers holds the matcher sets as text, if the form cannot represent them. KeptRule
	// describes the rule of an edited silence, whose times the leader manages. The form shows both
	// instead of their fields, and saves them unchanged.
	KeptMatchers []string
	KeptRule     string
}

// originID returns the ID of the silence that a form edits or copies, or "".
func originID(q url.Values) string { return cmp.Or(q.Get("edit"), q.Get("copy")) }

// newOrigin returns the origin of a form. s is the silence with the form's originID, or nil. The
// parameter "version" is the UpdatedAt that the user saw. It is missing until the form is displayed.
func newOrigin(s *model.Silence, q url.Values, caller authz.Caller, now time.Time) silenceOrigin {
	if s == nil {
		return silenceOrigin{}
	}
	o := silenceOrigin{Original: s, IsEdit: q.Has("edit") && !s.IsOver(model.MillisOf(now))}
	o.HasChanged = q.Has("edit") && q.Has("version") && (!o.IsEdit || parseMillis(q.Get("version")) != s.UpdatedAt)
	if s.Key() != "" && s.ID == silence.KeyID(s.Key()) && s.IsOver(model.MillisOf(now)) && caller.AuthorizeSilence(s) == nil {
		o.Key = s.Key()
	}
	o.HasChanged = o.HasChanged || q.Has("key") && parseMillis(q.Get("version")) != s.UpdatedAt
	if editableMatchers(s) == nil {
		o.KeptMatchers = matcherSetTexts(s)
	}
	if o.IsEdit {
		o.KeptRule = clip(silence.RuleText(s))
	}
	return o
}

// wasCanceled reports whether the form copies a silence that was expired before its start. Expiring has
// replaced both of its times, as in Alertmanager.
func (o silenceOrigin) wasCanceled() bool {
	return o.Original != nil && !o.IsEdit && o.Original.StartsAt >= o.Original.EndsAt
}

// newDraft returns the parts of the original that saving does not take from the form.
func (o silenceOrigin) newDraft() model.Silence {
	if o.Original == nil {
		return model.Silence{}
	}
	s := *o.Original
	if !o.IsEdit {
		s.StartsAt, s.EndsAt = 0, 0
	}
	if !o.IsEdit && o.Key == "" {
		s.ID, s.Annotations = "", slices.DeleteFunc(slices.Clone(s.Annotations), silence.IsKeyAnnotation)
	}
	if o.KeptRule == "" {
		s.Annotations = slices.DeleteFunc(slices.Clone(s.Annotations), silence.IsRuleAnnotation)
	}
	return s
}

// asPlanned returns s with the times that it had before somebody expired it, if they are still on record.
func (u *UI) asPlanned(s model.Silence) *model.Silence {
	if s.UpdatedAt < s.EndsAt {
		return &s
	}
	if start, end, ok := silence.UndoTimes(u.expiryDetail(&s)); ok {
		s.StartsAt, s.EndsAt, s.UpdatedAt = model.MillisOf(start), model.MillisOf(end), 0
	}
	return &s
}

// silenceVersion identifies a silence between two changes.
type silenceVersion struct {
	id        string
	updatedAt model.Millis
}

// maxExpiryDetails limits UI.expiryDetails.
const maxExpiryDetails = 256

// expiryDetail returns what the audit log says of the expiry of s, or will say once there is a quorum, or "".
func (u *UI) expiryDetail(s *model.Silence) string {
	version := silenceVersion{s.ID, s.UpdatedAt}
	if detail, ok := u.expiryDetails.Get(version); ok {
		return detail
	}
	detail := u.svc.PendingDetail(s.ID)
	if detail == "" {
		found, err := u.svc.Audit.Audit(model.AuditQuery{Action: "silence.expire", Target: s.ID, Limit: 1})
		if err != nil {
			return "" // the form then asks for the times
		}
		for _, e := range found {
			detail = e.Detail
		}
	}
	u.expiryDetails.Add(version, detail)
	return detail
}

// prefill adds to q the original's values for the fields that the user has not seen yet. A copy lasts at
// most longest, unless that is 0.
func (u *UI) prefill(o silenceOrigin, q url.Values, longest time.Duration, zone *time.Location, now time.Time) {
	if !q.Has("tz") && !q.Has("for") {
		q.Set("tz", zone.String())
	}
	s := o.Original
	if s == nil {
		return
	}
	if !q.Has("version") {
		q["matcher"] = editableMatchers(s)
		q.Set("comment", s.Comment)
	}
	if q.Has("for") {
		return
	}
	if planned, err := walltime.LoadZone(s.Annotation(model.SilenceZone)); err == nil {
		zone = planned
	}
	q.Set("tz", zone.String())
	s = u.asPlanned(*s)
	if start := s.StartsAt.Time(); start.After(now) && !s.Repeats() {
		q.Set("start", walltime.FormatInZone(start.In(zone))) // it names its zone, so it stays when the user chooses another
	}
	switch {
	case silence.IsUntilResolved(s):
		q.Set("for", model.UntilResolved)
	case s.Annotation(model.SilenceRepeat) != "":
		q.Set("every", s.Annotation(model.SilenceRepeat))
		q.Set("tz", s.Annotation(model.SilenceZone))
		setLength(q, s.Annotation(model.SilenceLength))
		if !o.IsEdit && silence.IsRRule(q.Get("every")) {
			q.Set("start", nextStart(s, now))
		}
	case !o.IsEdit && longest > 0 && copyLength(s, now) > longest:
		setLength(q, durationText(longest))
	case !q.Has("start") && (o.IsEdit || s.EndsAt > max(o.Original.EndsAt, model.MillisOf(now))):
		setLength(q, walltime.FormatInZone(s.EndsAt.Time().In(zone)))
	case s.UpdatedAt < s.EndsAt: // otherwise it was expired early, and its planned length is unknown
		setLength(q, lengthText(s)) // so that a new start moves the end too
	}
}

// copyLength returns how long a copy of s lasts: for the rest of s, or as long as s did.
func copyLength(s *model.Silence, now time.Time) time.Duration {
	start, end := s.StartsAt.Time(), s.EndsAt.Time()
	if end.After(now) {
		start = model.MaxTime(start, now)
	}
	return end.Sub(start)
}

// lengthText returns the length of s in whole minutes, and at least one.
func lengthText(s *model.Silence) string {
	return durationText(max(time.Minute, s.EndsAt.Time().Sub(s.StartsAt.Time()).Round(time.Minute)))
}

// nextStart returns the start of the first window of s that has not begun, in the rule's zone, or "".
// An RRULE takes its weekday, time and phase from its start, so a copy must begin with a window.
func nextStart(s *model.Silence, now time.Time) string {
	rule := &model.Silence{StartsAt: model.MillisOf(now), EndsAt: model.MillisOf(now), Annotations: s.Annotations}
	if next, _ := silence.NextWindows(rule, now, 1); len(next) > 0 {
		return next[0].Start.Format(wallLayout)
	}
	return ""
}

// setLength selects the choice for a length or an end, or else puts it into the text field.
func setLength(q url.Values, text string) {
	q.Set("for", text)
	if !slices.ContainsFunc(durationChoices(text, 0), func(c choice) bool { return c.Selected }) {
		q.Set("for", "other")
		q.Set("until", text)
	}
}

// editableMatchers returns the matchers of s as form values. It returns nil unless the form would
// send back exactly the same matchers.
func editableMatchers(s *model.Silence) []string {
	if len(s.MatcherSets) != 1 {
		return nil
	}
	var texts []string
	for _, m := range s.MatcherSets[0] {
		texts = append(texts, match.Text(&labels.Matcher{Type: match.UpstreamType(m.Type), Name: m.Name, Value: m.Value}))
	}
	ms, err := parseFormMatchers(texts)
	if err != nil || !slices.EqualFunc(matcherSets(ms), s.MatcherSets, slices.Equal) {
		return nil
	}
	return texts
}

// matcherSetTexts returns each matcher set of s as display text.
func matcherSetTexts(s *model.Silence) []string {
	texts := make([]string, len(s.MatcherSets))
	for i := range texts {
		texts[i] = wording.StripControls((&model.Silence{MatcherSets: s.MatcherSets[i : i+1]}).MatcherText())
	}
	return texts
}
