package respond_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"tocsin/httpapi/respond"
)

func TestBodyError(t *testing.T) {
	for status, err := range map[int]error{
		413: &http.MaxBytesError{Limit: 7}, 503: respond.ErrBusy, 408: os.ErrDeadlineExceeded,
	} {
		got, sentence, ok := respond.BodyError(fmt.Errorf("read: %w", err))
		if got != status || sentence == "" || !ok {
			t.Errorf("BodyError(%v) = %d, %q, %t; want %d with a message", err, got, sentence, ok, status)
		}
	}
	for _, err := range []error{nil, errors.New("bad JSON")} {
		if _, _, ok := respond.BodyError(err); ok {
			t.Errorf("BodyError(%v) reports a read error, want false", err)
		}
	}
}

func TestJSON(t *testing.T) {
	w := httptest.NewRecorder()
	respond.JSON(w, http.StatusTeapot, "<secret> & more")
	if w.Code != http.StatusTeapot || w.Body.String() != "\"<secret> & more\"\n" || w.Header().Get("Content-Length") != "18" {
		t.Errorf("got %d %q %v, want 418 with unescaped JSON and its length", w.Code, w.Body, w.Header())
	}
	w = httptest.NewRecorder()
	respond.JSON(w, http.StatusOK, func() {})
	if w.Code != http.StatusInternalServerError {
		t.Errorf("value that cannot be encoded: got %d %q, want 500", w.Code, w.Body)
	}
}
