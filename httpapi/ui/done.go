package ui

import (
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/oncall"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/respond"
)

// toast reports the result of an action. Undo is the URL that reverts it, or empty.
type toast struct{ Text, Undo string }

// silenceToast returns the toast for the previous silence action, from the query parameters.
func (u *UI) silenceToast(c echo.Context) *toast {
	id, end := c.QueryParam("id"), c.QueryParam("end")
	s := u.findSilence(id)
	if c.QueryParam("done") == "" || s == nil || !access.May(c.Request().Context(), access.Operator) {
		return nil
	}
	left := timeline.Span(s.EndsAt.Time().Sub(u.opts.Now()))
	when := "for " + left
	if start := s.StartsAt.Time(); start.After(u.opts.Now()) {
		when = "in " + timeline.Span(start.Sub(u.opts.Now())) + ", for " + timeline.Span(s.EndsAt.Time().Sub(start))
	}
	undo := buildURL("silence-renew", "id", id, "start", c.QueryParam("start"), "end", end)
	switch c.QueryParam("done") {
	case "created":
		if silence.IsUntilResolved(s) {
			when = "until resolved, " + when + " at most"
		}
		return &toast{"Silenced " + when + ".", buildURL("silence-expire", "id", id)}
	case "extended":
		return &toast{"This silence expires in " + left + ".", undo}
	case "skipped":
		return &toast{"Skipped. It is active again " + when + ".", undo}
	case "expired":
		return &toast{"Silence expired.", undo}
	default:
		return &toast{"This silence is active " + when + ".", ""}
	}
}

// showSilenceError responds to a failed change with the silences view and the reason.
func (u *UI) showSilenceError(c echo.Context, err error) error {
	status, text := u.describeError(err)
	return u.show(c, "silences", frame{
		Status: status, Title: "Silences", Tab: "Silences", Toast: &toast{Text: text}, Body: u.buildSilencesBody(c.Request().Context(), "", false),
	})
}

// Unavailable responds to a change that was rejected before its handler ran, with the
// Alerts view and the reason.
func (u *UI) Unavailable(c echo.Context, err error) error { return u.showAlertsError(c, err) }

// describeError returns the status and the message for a failed change.
func (u *UI) describeError(err error) (int, string) {
	r, public := model.AsError(err)
	switch {
	case public && r.Temporary():
		u.opts.Logger.Warn("Failed to save change from web UI", "err", err, "cause", r.Cause)
		return http.StatusServiceUnavailable, "Not saved: " + r.Error() + "."
	case errors.Is(err, silence.ErrNotFound), errors.Is(err, model.ErrNotFound):
		return http.StatusNotFound, "Not saved: this silence no longer exists."
	case errors.Is(err, silence.ErrEndInPast), errors.Is(err, silence.ErrEndBeforeStart):
		return http.StatusBadRequest, "Not saved: the silence would end in the past."
	case errors.Is(err, silence.ErrInvalid), errors.Is(err, oncall.ErrTooLarge), errors.Is(err, oncall.ErrInvalidNote), errors.Is(err, errForm):
		return http.StatusBadRequest, "Not saved: " + err.Error() + "."
	case access.IsDenied(err):
		return respond.Status(r.Kind), "Not saved: " + r.Message + "."
	case public && err != model.ErrConflict:
		return http.StatusBadRequest, "Not saved: " + r.Message + "."
	case errors.Is(err, model.ErrConflict):
		return http.StatusServiceUnavailable, "Not saved: the silence was changed concurrently. Try again."
	default:
		u.opts.Logger.Error("Failed to save change from web UI", "err", err)
		return http.StatusInternalServerError, "Not saved: see the node's log."
	}
}

// buildURL returns the relative URL of a view. params holds pairs of name and value.
func buildURL(page string, params ...string) string {
	q := url.Values{}
	for i := 0; i+1 < len(params); i += 2 {
		q.Set(params[i], params[i+1])
	}
	return strings.TrimSuffix(page+"?"+q.Encode(), "?")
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
