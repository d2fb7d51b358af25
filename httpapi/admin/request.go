package admin

import (
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// limitParam parses the query parameter "limit".
func limitParam(c echo.Context) (int, error) {
	text := c.QueryParam("limit")
	if text == "" {
		return apitypes.DefaultLimit, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > apitypes.MaxLimit {
		return 0, badRequest("limit must be a number from 1 to 1000", "the default is 100")
	}
	return n, nil
}

func timeParam(c echo.Context, name string) (model.Millis, error) {
	text := c.QueryParam(name)
	if text == "" {
		return 0, nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return 0, badRequest(name+" must be an RFC 3339 time", "for example 2026-01-02T15:04:05Z")
	}
	return model.MillisOf(t), nil
}

// boolParam parses a boolean query parameter, which defaults to false.
func boolParam(c echo.Context, name string) (bool, error) {
	text := c.QueryParam(name)
	if text == "" {
		return false, nil
	}
	on, err := strconv.ParseBool(text)
	if err != nil {
		return false, badRequest(name+" must be true or false", "the default is false")
	}
	return on, nil
}

// readBody decodes the request body, which must be a single JSON value without unknown fields.
func readBody(c echo.Context, into any) error {
	dec := json.NewDecoder(c.Request().Body)
	dec.DisallowUnknownFields()
	err := dec.Decode(into)
	if err == nil {
		if _, err = dec.Token(); errors.Is(err, io.EOF) {
			return nil
		}
		err = errors.New("unexpected data after the value")
	}
	if status, text, ok := respond.BodyError(err); ok {
		return &apiError{status, errorBody{Error: text}}
	}
	return badRequest("invalid JSON body: "+err.Error(), "GET openapi.yaml lists the fields")
}
