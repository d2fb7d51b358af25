package httpapi

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/httpapi/respond"
)

// interruptibleWriter is a ResponseWriter that records when its read deadline is set.
type interruptibleWriter struct {
	http.ResponseWriter
	interrupted bool
}

func (d *interruptibleWriter) SetReadDeadline(time.Time) error {
	d.interrupted = true
	return nil
}

const testMaxBody = 3200

// startBody starts a request with a body of the maximum size, and reads n bytes of it.
func startBody(m *bodyBudget, from string, n int) (*limitedBody, error) {
	r := httptest.NewRequest("POST", "/", strings.NewReader(strings.Repeat(" ", testMaxBody)))
	r.RemoteAddr = from + ":1"
	b := m.newBody(&interruptibleWriter{ResponseWriter: httptest.NewRecorder()}, r, testMaxBody)
	_, err := b.Read(make([]byte, n))
	return b, err
}

func TestNoCallerCanExhaustBodyBudget(t *testing.T) {
	for name, c := range map[string]struct {
		from      string
		bytesEach int
		// headStart is how much earlier the honest request begins than the hostile requests. If it
		// is negative, the honest request begins later.
		headStart time.Duration
	}{
		"large bodies":                   {"10.0.0.9", 3100, -time.Second},
		"many small bodies":              {"10.0.0.9", 50, -time.Second},
		"fresh bodies and a slow victim": {"10.0.0.9", 50, time.Minute},
		"large bodies behind one proxy":  {"10.0.0.1", 3100, -time.Second},
		"small bodies behind one proxy":  {"10.0.0.1", 50, -time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newBodyBudget(alertBodies, testMaxBody)
			var honest *limitedBody
			if c.headStart > 0 {
				honest, _ = startBody(m, "10.0.0.1", 1000)
				time.Sleep(c.headStart)
			}
			var hostile []*limitedBody
			for range 2 * alertBodies * testMaxBody / c.bytesEach {
				b, _ := startBody(m, c.from, c.bytesEach)
				hostile = append(hostile, b)
				time.Sleep(time.Microsecond)
			}
			if c.headStart < 0 {
				time.Sleep(-c.headStart)
				for _, b := range hostile {
					_, _ = b.Read(make([]byte, 1)) // keep the hostile requests from being idle
				}
				honest, _ = startBody(m, "10.0.0.1", 1000)
			}
			if _, err := io.ReadAll(honest); err != nil || m.held > m.size+m.reserve {
				t.Errorf("%s: reading the honest request = %v with %d bytes held, want no error and the budget respected", name, err, m.held)
			}
			if _, err := hostile[0].Read(make([]byte, 1)); !errors.Is(err, respond.ErrBusy) || !hostile[0].response.(*interruptibleWriter).interrupted {
				t.Errorf("%s: reading the oldest hostile request = %v, want ErrBusy and an interrupted connection", name, err)
			}
			for _, b := range append(hostile, honest) {
				b.Close()
			}
			if m.held != 0 || len(m.byCaller)+len(m.arriving) > 0 {
				t.Errorf("%s: after closing all bodies, %d bytes are held by %v, want none", name, m.held, m.byCaller)
			}
		})
	}
}

func TestSmallBodyUsesReserve(t *testing.T) {
	m := newBodyBudget(alertBodies, testMaxBody)
	for range alertBodies {
		b, _ := startBody(m, "10.0.0.9", 0)
		if _, err := io.ReadAll(b); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := startBody(m, "10.0.0.1", testMaxBody/smallFraction); err != nil {
		t.Errorf("small body with a full budget: %v", err)
	}
	if _, err := startBody(m, "10.0.0.9", testMaxBody); !errors.Is(err, respond.ErrBusy) {
		t.Errorf("large body with a full budget: got %v, want ErrBusy", err)
	}
}
