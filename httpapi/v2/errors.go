package v2

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/respond"
)

// The validation codes of go-openapi, the framework of Alertmanager's API. They are sent with the
// status 422.
const (
	codeFormat   = 601
	codeRequired = 602
	codeMinItems = 612
)

// requestError reports a malformed request. As in go-openapi, it is sent as an object with a code
// and a message.
type requestError struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (f *requestError) Error() string { return f.Message }

func (f *requestError) status() int {
	if f.Code >= 600 {
		return http.StatusUnprocessableEntity
	}
	return f.Code
}

func requestErrorf(code int, format string, args ...any) *requestError {
	return &requestError{Code: code, Message: fmt.Sprintf(format, args...)}
}

// handlerError reports a request that a handler rejected. As in Alertmanager, it is sent as a JSON
// string.
type handlerError struct {
	status int
	text   string
}

func (r *handlerError) Error() string { return r.text }

func handlerErrorf(status int, format string, args ...any) *handlerError {
	return &handlerError{status: status, text: fmt.Sprintf(format, args...)}
}

// HandleError writes an error from a handler or from the router, in Alertmanager's format. It is an
// echo.HTTPErrorHandler.
func (a *API) HandleError(err error, c echo.Context) {
	w := c.Response()
	w.Header().Set("Cache-Control", "no-store")
	var rejected *handlerError
	if errors.As(err, &rejected) {
		respond.JSON(w, rejected.status, rejected.text)
		return
	}
	if r, ok := model.AsError(err); ok && r.Temporary() {
		respond.SetRetryAfter(w, r)
		respond.JSON(w, http.StatusServiceUnavailable, r.Error())
		return
	}
	f := a.toRequestError(err, c)
	body, _ := encode(f) // strings and a number: cannot fail
	respond.Bytes(w, f.status(), body)
}

func (a *API) toRequestError(err error, c echo.Context) *requestError {
	var f *requestError
	if errors.As(err, &f) {
		return f
	}
	if e, ok := model.AsError(err); ok && access.IsDenied(e) {
		return requestErrorf(respond.Status(e.Kind), "%s", respond.WithHint(e))
	}
	var httpErr *echo.HTTPError
	if !errors.As(err, &httpErr) {
		a.logger.Error("Request failed", "path", c.Request().URL.Path, "err", err)
		return &requestError{http.StatusInternalServerError, "internal error; see the node's log"}
	}
	switch httpErr.Code {
	case http.StatusNotFound:
		return requestErrorf(httpErr.Code, "path %s was not found", apiPath(c))
	case http.StatusMethodNotAllowed:
		allowed := allowedMethods(c)
		c.Response().Header().Set("Allow", allowed)
		return requestErrorf(httpErr.Code, "method %s is not allowed, but [%s] are", c.Request().Method, allowed)
	default:
		return requestErrorf(httpErr.Code, "%v", httpErr.Message)
	}
}

// apiPath returns the request's path without the route prefix.
func apiPath(c echo.Context) string {
	path := c.Request().URL.Path
	if i := strings.Index(path, "/api/v2"); i > 0 {
		return path[i:]
	}
	return path
}

// allowedMethods returns the methods of the route, formatted as in Alertmanager.
func allowedMethods(c echo.Context) string {
	header, _ := c.Get(echo.ContextKeyHeaderAllow).(string)
	methods := strings.Split(header, ", ")
	methods = slices.DeleteFunc(methods, func(m string) bool { return m == http.MethodOptions })
	slices.Sort(methods)
	return strings.Join(methods, ",")
}

// encode returns v as JSON, without a trailing newline and without HTML escapes.
func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, fmt.Errorf("encode response: %w", err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte{'\n'}), nil
}
