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

// apiError is an error that carries the status and the body of its response.
type apiError struct {
	status int
	body   errorBody
}

type errorBody struct {
	Error    string          `json:"error"`
	Hint     string          `json:"hint,omitempty"`
	Problems config.Problems `json:"problems,omitempty"`
	// Since lists the versions that were applied after the request's base version, newest first.
	Since []apitypes.ConfigVersion `json:"since,omitempty"`
}

func (f *apiError) Error() string { return f.body.Error }

func badRequest(text, hint string) error {
	return &apiError{http.StatusBadRequest, errorBody{Error: text, Hint: hint}}
}

// HandleError writes an error from a handler or from the router as JSON. It is an
// echo.HTTPErrorHandler.
func (a *API) HandleError(err error, c echo.Context) {
	c.Response().Header().Set("Cache-Control", "no-store")
	f := a.toAPIError(err, c)
	respond.JSON(c.Response(), f.status, f.body)
}

func (a *API) toAPIError(err error, c echo.Context) *apiError {
	var apiErr *apiError
	var invalid *config.InvalidError
	var httpErr *echo.HTTPError
	e, public := model.AsError(err)
	switch {
	case errors.As(err, &apiErr):
		return apiErr
	case errors.As(err, &invalid):
		return &apiError{http.StatusUnprocessableEntity, errorBody{
			Error: invalid.Error(), Hint: "fix the listed problems and try again", Problems: invalid.Problems,
		}}
	case public:
		if e.Temporary() {
			a.logger.Warn("Cluster did not accept write", "path", c.Path(), "from", c.RealIP(), "err", e, "cause", e.Cause)
		}
		respond.SetRetryAfter(c.Response(), e)
		return &apiError{respond.Status(e.Kind), errorBody{Error: e.Message, Hint: cmp.Or(e.Hint, defaultHints[e.Kind])}}
	case errors.As(err, &httpErr):
		return routerError(httpErr, c)
	default:
		a.logger.Error("Request failed", "path", c.Path(), "from", c.RealIP(), "err", err)
		return &apiError{http.StatusInternalServerError, errorBody{Error: "internal error", Hint: "see the node's log"}}
	}
}

// routerError converts an error from the router.
func routerError(httpErr *echo.HTTPError, c echo.Context) *apiError {
	text := fmt.Sprint(httpErr.Message)
	switch httpErr.Code {
	case http.StatusNotFound:
		text = "no such path: " + c.Request().URL.Path
	case http.StatusMethodNotAllowed:
		text = "method " + c.Request().Method + " is not allowed for this path"
	}
	return &apiError{httpErr.Code, errorBody{Error: text}}
}

// defaultHints apply to errors that have no hint of their own.
var defaultHints = map[model.ErrorKind]string{
	model.ErrConflict:       "read the current state and try again",
	model.ErrUnavailable:    "`tocsin status` shows the state of this node and the cluster",
	model.ErrUnknownOutcome: "`tocsin status` shows the state of the cluster",
}
