package ui

import (
	"errors"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/service/oncall"
	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/respond"
)

// showSilenceError responds to a failed change with the silences view and the reason.
func (u *UI) showSilenceError(c echo.Context, err error) error {
	if replaced, ok := errors.AsType[*silence.ReplacedError](err); ok {
		return u.showSilencesWith(c, http.StatusConflict,
			u.successorToast("Not saved: this silence has been replaced.", replaced.Successor, formZone(c.Request())))
	}
	status, text := u.describeError(err)
	return u.showSilencesWith(c, status, toast{Text: text})
}

func (u *UI) showSilencesWith(c echo.Context, status int, t toast) error {
	return u.show(c, "silences", frame{
		Status: status, Title: "Silences", Tab: "Silences", Toast: &t, Body: u.buildSilencesBody(c.Request().Context(), nil),
	})
}

// ShowUnavailable shows a view with an error message. The server calls it if it rejects a
// change before the handler runs, for example without a quorum.
func (u *UI) ShowUnavailable(c echo.Context, err error) error {
	if c.Path() == u.prefix+"/resend" {
		return u.showResendError(c, err)
	}
	return u.showAlertsError(c, err)
}

// describeError returns the status and the message for a failed change.
func (u *UI) describeError(err error) (int, string) {
	r, public := model.AsError(err)
	switch {
	case public && r.Kind == model.ErrUnknownOutcome:
		u.logger.Warn("Failed to confirm change from web UI", "err", err, "cause", r.Cause)
		return http.StatusServiceUnavailable, "Unknown whether it was saved: " +
			"the cluster did not confirm it in time, and may still apply it when the quorum is back. Try again if it does not show up."
	case errors.Is(err, errOtherValues):
		return http.StatusConflict, "Not saved: this form was already saved with other values. Send it again to save these too."
	case errors.Is(err, errExpired):
		return http.StatusConflict, "Not saved: this silence has expired. Use Recreate to mute its alerts again."
	case public && r.Temporary():
		u.logger.Warn("Failed to save change from web UI", "err", err, "cause", r.Cause)
		return http.StatusServiceUnavailable, "Not saved: " + r.Error() + "."
	case errors.Is(err, silence.ErrNotFound), errors.Is(err, model.ErrNotFound):
		return http.StatusNotFound, "Not saved: this silence no longer exists."
	case errors.Is(err, silences.ErrChanged):
		return http.StatusConflict, "Not saved: this silence has changed since it was shown. Check it and try again."
	case errors.Is(err, silence.ErrEndInPast), errors.Is(err, silence.ErrEndBeforeStart):
		return http.StatusBadRequest, "Not saved: the silence would end in the past."
	case errors.Is(err, silence.ErrInvalid), errors.Is(err, silences.ErrTooLarge),
		errors.Is(err, oncall.ErrInvalidNote), errors.Is(err, errForm):
		return http.StatusBadRequest, "Not saved: " + err.Error() + "."
	case access.IsDenied(err):
		return respond.Status(r.Kind), "Not saved: " + r.Message + "."
	case errors.As(err, new(*model.Error)):
		return http.StatusBadRequest, "Not saved: " + r.Message + "."
	case errors.Is(err, model.ErrConflict):
		return http.StatusServiceUnavailable, "Not saved: the silence was changed concurrently. Try again."
	default:
		u.logger.Error("Failed to save change from web UI", "err", err)
		return http.StatusInternalServerError, "Not saved: see the node's log."
	}
}
