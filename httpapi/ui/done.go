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

// toast says what was done, or why it was not. Undo is the address that takes it back; empty
// if nothing does.
type toast struct{ Text, Undo string }

// done reads from the address what the request before has done.
func (p *Pages) done(c echo.Context) *toast {
	id, end := c.QueryParam("id"), c.QueryParam("end")
	s := p.silence(id)
	if c.QueryParam("done") == "" || s == nil || !access.May(c.Request().Context(), access.Operator) {
		return nil
	}
	left := timeline.Span(s.EndsAt.Time().Sub(p.opts.Now()))
	when := "for " + left
	if start := s.StartsAt.Time(); start.After(p.opts.Now()) {
		when = "in " + timeline.Span(start.Sub(p.opts.Now())) + ", for " + timeline.Span(s.EndsAt.Time().Sub(start))
	}
	undo := address("silence-renew", "id", id, "start", c.QueryParam("start"), "end", end)
	switch c.QueryParam("done") {
	case "created":
		if silence.IsUntilResolved(s) {
			when = "until resolved, " + when + " at most"
		}
		return &toast{"Silenced " + when + ".", address("silence-expire", "id", id)}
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

// refuse answers a change that was not made with the list and the reason.
func (p *Pages) refuse(c echo.Context, err error) error {
	status, text := p.reason(err)
	return p.show(c, "silences", frame{
		Status: status, Title: "Silences", Tab: "Silences", Toast: &toast{Text: text}, Body: p.silences(c.Request().Context(), "", false),
	})
}

// Unavailable responds to a change that was rejected before its handler ran, with the
// Alerts view and the reason.
func (p *Pages) Unavailable(c echo.Context, err error) error { return p.refuseAck(c, err) }

// reason is an error of a change for people, and its status.
func (p *Pages) reason(err error) (int, string) {
	r, public := model.AsError(err)
	switch {
	case public && r.Temporary():
		p.opts.Logger.Warn("A change was not written", "err", err, "cause", r.Cause)
		return http.StatusServiceUnavailable, "Not saved: " + r.Error() + "."
	case errors.Is(err, silence.ErrNotFound), errors.Is(err, model.ErrNotFound):
		return http.StatusNotFound, "Not saved: this silence does not exist any more."
	case errors.Is(err, silence.ErrEndInPast), errors.Is(err, silence.ErrEndBeforeStart):
		return http.StatusBadRequest, "Not saved: the silence would end in the past."
	case errors.Is(err, silence.ErrInvalid), errors.Is(err, oncall.ErrTooLarge), errors.Is(err, oncall.ErrInvalidNote), errors.Is(err, errForm):
		return http.StatusBadRequest, "Not saved: " + err.Error() + "."
	case access.IsDenied(err):
		return respond.Status(r.Kind), "Not saved: " + r.Message + "."
	case public && err != model.ErrConflict:
		return http.StatusBadRequest, "Not saved: " + r.Message + "."
	case errors.Is(err, model.ErrConflict):
		return http.StatusServiceUnavailable, "Not saved: others are changing this silence. Try again."
	default:
		p.opts.Logger.Error("A change was not written", "err", err)
		return http.StatusInternalServerError, "Not saved: the reason is in the log of this node."
	}
}

// address is a page with parameters, given as name, value.
func address(page string, params ...string) string {
	q := url.Values{}
	for i := 0; i+1 < len(params); i += 2 {
		q.Set(params[i], params[i+1])
	}
	return strings.TrimSuffix(page+"?"+q.Encode(), "?")
}

func millisText(m model.Millis) string { return strconv.FormatInt(int64(m), 10) }

// millisOf reads what millisText writes; 0 for anything else.
func millisOf(text string) model.Millis {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0
	}
	return model.Millis(n)
}
