package ui

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// expireSilence expires a silence, and redirects to the list, which offers to undo the change.
func (u *UI) expireSilence(c echo.Context) error {
	id := c.QueryParam("id")
	s, err := u.svc.Silences.Current(c.Request().Context(), id)
	if err != nil {
		return u.showSilenceError(c, err)
	}
	if err := u.svc.Silences.Expire(c.Request().Context(), access.Caller(c.Request().Context()), id); err != nil {
		return u.showSilenceError(c, err)
	}
	u.cache.invalidate()
	return c.Redirect(http.StatusSeeOther, buildURL("silences", "done", "expired", "id", id, "start", formatMillis(s.StartsAt), "end", formatMillis(s.EndsAt)))
}

// extendSilence moves the end of a silence.
func (u *UI) extendSilence(c echo.Context) error {
	s, err := u.svc.Silences.Current(c.Request().Context(), c.QueryParam("id"))
	if err != nil {
		return u.showSilenceError(c, err)
	}
	extension, err := parseDuration(c.QueryParam("by"))
	if err != nil {
		return u.showSilenceError(c, err)
	}
	want := *s
	want.EndsAt += model.Millis(extension.Milliseconds())
	return u.putSilence(c, want, "done", "extended", "end", formatMillis(s.EndsAt))
}

// renewSilence sets the times of a silence, and recreates it if it has expired.
func (u *UI) renewSilence(c echo.Context) error {
	s, err := u.svc.Silences.Current(c.Request().Context(), c.QueryParam("id"))
	if err != nil {
		return u.showSilenceError(c, err)
	}
	want := *s
	want.EndsAt = parseMillis(c.QueryParam("end"))
	if now := model.MillisOf(u.now()); s.IsOver(now) {
		want.ID, want.StartsAt = "", now
	}
	want.StartsAt = cmp.Or(parseMillis(c.QueryParam("start")), want.StartsAt)
	return u.putSilence(c, want, "done", "renewed")
}

// putSilence writes a silence and redirects to the list. toastParams holds the query parameters for
// the toast that the list then shows.
func (u *UI) putSilence(c echo.Context, want model.Silence, toastParams ...string) error {
	if err := silence.ValidateTimes(&want, u.now()); err != nil {
		return u.showSilenceError(c, err)
	}
	id, err := u.svc.Silences.Put(c.Request().Context(), access.Caller(c.Request().Context()), want, false)
	if err != nil {
		return u.showSilenceError(c, err)
	}
	u.cache.invalidate()
	return c.Redirect(http.StatusSeeOther, buildURL("silences", append(toastParams, "id", id)...))
}

// skipWindow skips the current or next window of a repeating silence.
func (u *UI) skipWindow(c echo.Context) error {
	s, err := u.svc.Silences.Current(c.Request().Context(), c.QueryParam("id"))
	if err != nil {
		return u.showSilenceError(c, err)
	}
	want, err := silence.Skip(*s, u.now())
	if err != nil {
		return u.showSilenceError(c, err)
	}
	return u.putSilence(c, want, "done", "skipped", "start", formatMillis(s.StartsAt), "end", formatMillis(s.EndsAt))
}

// silenceActions returns the buttons of a silence that has not expired.
func silenceActions(s *model.Silence) []action {
	extend := func(text, extension string) action {
		return action{text, buildURL("silence-extend", "id", s.ID, "by", extension), "opt"}
	}
	expire := buildURL("silence-expire", "id", s.ID)
	switch {
	case s.Repeats():
		return []action{{"Skip once", buildURL("silence-skip", "id", s.ID), ""}, extend("+1 h", "1h"), {"End series", expire, ""}}
	case silence.IsUntilResolved(s):
		return []action{{"Expire", expire, ""}}
	default:
		return []action{extend("+1 h", "1h"), extend("+4 h", "4h"), extend("+1 d", "1d"), {"Expire", expire, ""}}
	}
}

// silenceToast returns the toast for the previous silence action, from the query parameters.
func (u *UI) silenceToast(c echo.Context) *toast {
	id, end := c.QueryParam("id"), c.QueryParam("end")
	s, found := u.svc.Silences.Silence(id)
	if c.QueryParam("done") == "" || !found || !access.May(c.Request().Context(), access.Operator) {
		return nil
	}
	remaining := wording.Roughly(s.EndsAt.Time().Sub(u.now()))
	when := "for " + remaining
	if start := s.StartsAt.Time(); start.After(u.now()) {
		when = "in " + wording.Roughly(start.Sub(u.now())) + ", for " + wording.Roughly(s.EndsAt.Time().Sub(start))
	}
	undo := buildURL("silence-renew", "id", id, "start", c.QueryParam("start"), "end", end)
	switch c.QueryParam("done") {
	case "created":
		if silence.IsUntilResolved(s) {
			when = "until resolved, " + when + " at most"
		}
		return &toast{"Silenced " + when + ".", buildURL("silence-expire", "id", id)}
	case "edited":
		return &toast{"Saved. This silence is active " + when + ".", ""}
	case "extended":
		return &toast{"This silence expires in " + remaining + ".", undo}
	case "skipped":
		return &toast{"Skipped. It is active again " + when + ".", undo}
	case "expired":
		return &toast{"Silence expired.", undo}
	default:
		return &toast{"This silence is active " + when + ".", ""}
	}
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
