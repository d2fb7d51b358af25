package ui

import (
	"cmp"
	"errors"
	"net/url"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// errExpired is returned for a button of a silence that has expired since it was shown.
var errExpired = errors.New("this silence has expired")

// expireSilence expires a silence, and redirects to the list, which offers to undo the change.
func (u *UI) expireSilence(c echo.Context) error {
	ctx, id := c.Request().Context(), c.QueryParam("id")
	caller, zone := access.Caller(ctx), formZone(c.Request())
	expired, err := u.svc.Silences.Apply(ctx, caller, silences.Batch{ExpireIDs: []string{id}})
	if err != nil {
		return u.showSilenceError(c, err)
	}
	if len(expired) == 0 {
		return u.finish(c, u.expiryResult(caller, id, nil, zone).repeated())
	}
	return u.finish(c, u.expiryResult(caller, id, expired[0].Silence, zone))
}

// restoreSilence undoes an expiry with a successor, which has the times in the query.
func (u *UI) restoreSilence(c echo.Context) error {
	ctx := c.Request().Context()
	s, err := u.svc.Silences.Current(ctx, c.QueryParam("id"))
	if err != nil {
		return u.showSilenceError(c, err)
	}
	want := withQueryTimes(c, s)
	id := silence.SuccessorID(s.ID)
	zone := formZone(c.Request())
	find := func() *model.Silence { return u.findSilence(id) }
	if s.Key() == "" {
		want.ID = ""
	} else { // it comes back under the ID of its key
		id = silence.KeyID(s.Key())
		find = func() *model.Silence {
			if holder := u.findSilence(id); holder != nil && !holder.IsOver(model.MillisOf(u.now())) {
				return holder
			}
			return nil
		}
	}
	r, err := saveOnce(find, func() (*model.Silence, error) {
		if err := silence.ValidateTimes(&want, u.now()); err != nil {
			return nil, err
		}
		return u.savedSilence(id, u.svc.Silences.Create(ctx, access.Caller(ctx), id, want))
	}, func(s *model.Silence) result {
		return u.silenceResult(s, zone, buildURL("silence", "id", id), toast{Text: "This silence " + describeActive(s, zone) + "."})
	})
	if err != nil {
		return u.showSilenceError(c, err)
	}
	return u.finish(c, r)
}

// findSilence returns the silence with the ID, or nil.
func (u *UI) findSilence(id string) *model.Silence {
	s, _ := u.svc.Silences.Silence(id)
	return s
}

// savedSilence takes the results of a write, and returns the silence as it was stored.
func (u *UI) savedSilence(id string, err error) (*model.Silence, error) {
	if s := u.findSilence(id); s != nil || err != nil {
		return s, err
	}
	return nil, silence.ErrNotFound
}

// extendSilence moves the end of a silence.
func (u *UI) extendSilence(c echo.Context) error {
	return u.moveSilence(c, func(s model.Silence) (model.Silence, error) {
		return extendBy(s, c.QueryParam("by"))
	}, "This silence ", true)
}

// extendBy returns s with its end moved by a length such as "4h".
func extendBy(s model.Silence, length string) (model.Silence, error) {
	extension, err := parseDuration(length)
	s.EndsAt += model.Millis(extension.Milliseconds())
	return s, err
}

// skipWindow skips the current or next window of a repeating silence.
func (u *UI) skipWindow(c echo.Context) error {
	return u.moveSilence(c, func(s model.Silence) (model.Silence, error) {
		return silence.Skip(s, u.now())
	}, "Skipped. It ", true)
}

// renewSilence undoes an extension or a skip, by setting the times in the query.
func (u *UI) renewSilence(c echo.Context) error {
	return u.moveSilence(c, func(s model.Silence) (model.Silence, error) { return s, nil }, "This silence ", false)
}

// moveSilence changes the times of a silence. move starts from the times in the query, and not from the
// current ones, so a repetition arrives at the same times. The query also names the version that was shown.
// The toast has lead, followed by the result of describeActive.
func (u *UI) moveSilence(c echo.Context, move func(model.Silence) (model.Silence, error), lead string, offersUndo bool) error {
	ctx := c.Request().Context()
	current, err := u.svc.Silences.Current(ctx, c.QueryParam("id"))
	if err != nil {
		return u.showSilenceError(c, err)
	}
	was, zone := withQueryTimes(c, current), formZone(c.Request())
	want, err := move(was)
	if err != nil {
		return u.showSilenceError(c, err)
	}
	r, err := saveOnce(func() *model.Silence {
		// An active silence is replaced if its start changes.
		s := cmp.Or(u.findSilence(silence.SuccessorID(want.ID)), u.findSilence(want.ID))
		if s != nil && s.EndsAt == want.EndsAt && s.MatcherText() == want.MatcherText() {
			return s
		}
		return nil
	}, func() (*model.Silence, error) {
		if now := model.MillisOf(u.now()); current.IsOver(now) {
			return nil, cmp.Or(silence.CheckReplaced(current, u.svc.Silences.Silence, now), errExpired)
		}
		if err := silence.ValidateTimes(&want, u.now()); err != nil {
			return nil, err
		}
		seen := cmp.Or(parseMillis(c.QueryParam("version")), current.UpdatedAt)
		return u.savedSilence(u.svc.Silences.Update(ctx, access.Caller(ctx), want, seen))
	}, func(s *model.Silence) result {
		to := "silences"
		if s.ID != was.ID {
			to = buildURL("silence", "id", s.ID)
		}
		t := toast{Text: lead + describeActive(s, zone) + "."}
		if offersUndo {
			t.Undo = undoURL(&was, s)
		}
		return u.silenceResult(s, zone, to, t)
	})
	if err != nil {
		return u.showSilenceError(c, err)
	}
	return u.finish(c, r)
}

// withQueryTimes returns a copy of s with the times of a timesURL.
func withQueryTimes(c echo.Context, s *model.Silence) model.Silence {
	out := *s
	out.StartsAt = cmp.Or(parseMillis(c.QueryParam("start")), s.StartsAt)
	out.EndsAt = cmp.Or(parseMillis(c.QueryParam("end")), s.EndsAt)
	return out
}

// timesURL returns the URL of an action on this version of s.
func timesURL(path string, s *model.Silence) string {
	return buildURL(path, "id", s.ID, "version", formatMillis(s.UpdatedAt), "start", formatMillis(s.StartsAt), "end", formatMillis(s.EndsAt))
}

// undoURL returns the URL that gives s its previous times.
func undoURL(was, s *model.Silence) string {
	want := *s
	want.StartsAt, want.EndsAt = was.StartsAt, was.EndsAt
	return timesURL("silence-renew", &want)
}

// silenceActions returns the buttons of a silence that has not expired. It leaves out extensions beyond the limits.
func (vb *viewBuilder) silenceActions(s *model.Silence) (actions []action) {
	offerExtension := func(text, length string) {
		if extended, err := extendBy(*s, length); err == nil && vb.silenceLimits().Check(s, &extended, vb.now) == nil {
			actions = append(actions, action{text, timesURL("silence-extend", s) + "&by=" + length, "opt"})
		}
	}
	end := action{"Expire", buildURL("silence-expire", "id", s.ID), ""}
	switch {
	case s.Repeats():
		actions = append(actions, action{"Skip once", timesURL("silence-skip", s), ""})
		offerExtension("+1 h", "1h")
		end.Text = "End series"
	case !silence.IsUntilResolved(s):
		offerExtension("+1 h", "1h")
		offerExtension("+4 h", "4h")
		offerExtension("+1 d", "1d")
	}
	return append(actions, end)
}

// submitSilence saves the silence form once. q holds its fields.
func (u *UI) submitSilence(c echo.Context, b *silenceBody, q url.Values) (result, error) {
	newID, seen := submissionOf(c).silenceID(), parseMillis(q.Get("version"))
	isSame := func(s *model.Silence) bool {
		draft := b.draft
		if b.Schedule.Every != "" { // saving moves it to its first window
			_, _ = silence.FirstWindows(&draft, b.now) // an invalid rule differs from any that was saved
		}
		return isSavedDraft(s, &draft, b.now)
	}
	// find returns what an earlier submission of this form has saved: an edit of the silence, or a new silence.
	find := func() *model.Silence {
		edited := cmp.Or(u.findSilence(silence.SuccessorID(q.Get("edit"))), u.findSilence(originID(q)))
		if edited != nil && edited.UpdatedAt != seen && isSame(edited) {
			return edited
		}
		return u.findSilence(newID)
	}
	save := func() (*model.Silence, error) {
		return u.savedSilence(u.saveSilence(c.Request().Context(), b, seen, newID))
	}
	describe := func(s *model.Silence) result {
		return u.formResult(s, cmp.Or(b.Schedule.zone, formZone(c.Request())), q.Has("edit"))
	}
	return saveFormOnce(c, find, isSame, save, describe)
}

// isSavedDraft reports whether s is what saving the draft would have stored at an earlier time. An edit in
// place leaves no other trace. A time such as "4h" depends on when the form is read.
func isSavedDraft(s, draft *model.Silence, now time.Time) bool {
	same := func(saved, drafted model.Millis) bool {
		return saved == drafted || (saved.Time().Sub(s.UpdatedAt.Time())-drafted.Time().Sub(now)).Abs() < time.Minute
	}
	haveStarted := max(s.StartsAt, draft.StartsAt) <= model.MillisOf(now) // a start in the past is saved as the present
	return !s.IsOver(model.MillisOf(now)) && s.Comment == draft.Comment &&
		s.CreatedBy == draft.CreatedBy && s.MatcherText() == draft.MatcherText() &&
		silence.RuleText(s) == silence.RuleText(draft) && (haveStarted || same(s.StartsAt, draft.StartsAt)) && same(s.EndsAt, draft.EndsAt)
}

func formatMillis(m model.Millis) string { return strconv.FormatInt(int64(m), 10) }

// parseMillis is the inverse of formatMillis. It returns 0 for invalid text.
func parseMillis(text string) model.Millis {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0
	}
	return model.Millis(n)
}
