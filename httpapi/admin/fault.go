package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// fault is an error with its answer.
type fault struct {
	status int
	body   faultBody
}

type faultBody struct {
	Error    string          `json:"error"`
	Hint     string          `json:"hint,omitempty"`
	Problems config.Problems `json:"problems,omitempty"`
	// Since are the versions that came in between, newest first.
	Since []apitypes.ConfigVersion `json:"since,omitempty"`
}

// Error is the sentence of the answer.
func (f *fault) Error() string { return f.body.Error }

func badRequest(text, hint string) error {
	return &fault{http.StatusBadRequest, faultBody{Error: text, Hint: hint}}
}

// HandleError answers an error that a handler returned or that routing met. It is the
// API's part of echo's HTTPErrorHandler.
func (a *API) HandleError(err error, c echo.Context) {
	c.Response().Header().Set("Cache-Control", "no-store")
	f := a.faultOf(err, c)
	respond.JSON(c.Response(), f.status, f.body)
}

func (a *API) faultOf(err error, c echo.Context) *fault {
	var own *fault
	var invalid *config.InvalidError
	var he *echo.HTTPError
	e, public := model.AsError(err)
	switch {
	case errors.As(err, &own):
		return own
	case errors.As(err, &invalid):
		return &fault{http.StatusUnprocessableEntity, faultBody{
			Error: invalid.Error(), Hint: "correct the problems that are listed, and try again", Problems: invalid.Problems,
		}}
	case public:
		if e.Temporary() {
			a.opts.Logger.Warn("A write was refused", "path", c.Path(), "from", c.RealIP(), "err", e, "cause", e.Cause)
		}
		respond.SetRetryAfter(c.Response(), e)
		return &fault{respond.Status(e.Kind), faultBody{Error: e.Message, Hint: cmp.Or(e.Hint, defaultHints[e.Kind])}}
	case errors.As(err, &he):
		return routing(he, c)
	default:
		a.opts.Logger.Error("A request failed", "path", c.Path(), "from", c.RealIP(), "err", err)
		return &fault{http.StatusInternalServerError, faultBody{Error: "internal error", Hint: "the reason is in the node's log"}}
	}
}

// routing is for what the router met, or the check of the body's origin.
func routing(he *echo.HTTPError, c echo.Context) *fault {
	text := fmt.Sprint(he.Message)
	switch he.Code {
	case http.StatusNotFound:
		text = "there is no " + c.Request().URL.Path
	case http.StatusMethodNotAllowed:
		text = c.Request().Method + " is not for this path"
	}
	return &fault{he.Code, faultBody{Error: text}}
}

// defaultHints apply to errors that have no hint of their own.
var defaultHints = map[model.ErrorKind]string{
	model.ErrConflict:       "read it again, and base the change on what is there now",
	model.ErrUnavailable:    "`tocsin status` shows the state of this node and the cluster",
	model.ErrUnknownOutcome: "`tocsin status` shows the state of the cluster",
}
