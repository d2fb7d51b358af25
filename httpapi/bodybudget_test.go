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

// deadlined is a response whose request can be interrupted.
type deadlined struct {
	http.ResponseWriter
	interrupted bool
}

func (d *deadlined) SetReadDeadline(time.Time) error {
	d.interrupted = true
	return nil
}

const testMaxBody = 3200

// arrive starts a request in the room, and reads n bytes of its body of the maximum size.
func arrive(m *bodyBudget, from string, n int) (*limitedBody, error) {
	r := httptest.NewRequest("POST", "/", strings.NewReader(strings.Repeat(" ", testMaxBody)))
	r.RemoteAddr = from + ":1"
	b := m.newBody(&deadlined{ResponseWriter: httptest.NewRecorder()}, r, testMaxBody)
	_, err := b.Read(make([]byte, n))
	return b, err
}

func TestNoCallerCanHoldTheRoom(t *testing.T) {
	for name, c := range map[string]struct {
		from string
		each int
		// lead is how much earlier the honest request began.
		lead time.Duration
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
			if c.lead > 0 {
				honest, _ = arrive(m, "10.0.0.1", 1000)
				time.Sleep(c.lead)
			}
			var hostile []*limitedBody
			for range 2 * alertBodies * testMaxBody / c.each {
				b, _ := arrive(m, c.from, c.each)
				hostile = append(hostile, b)
				time.Sleep(time.Microsecond)
			}
			if c.lead < 0 {
				time.Sleep(-c.lead)
				for _, b := range hostile {
					_, _ = b.Read(make([]byte, 1)) // it is never idle
				}
				honest, _ = arrive(m, "10.0.0.1", 1000)
			}
			if _, err := io.ReadAll(honest); err != nil || m.held > m.size+m.reserve {
				t.Errorf("%s: the honest request got %v, and %d bytes are held", name, err, m.held)
			}
			if _, err := hostile[0].Read(make([]byte, 1)); !errors.Is(err, respond.ErrBusy) || !hostile[0].response.(*deadlined).interrupted {
				t.Errorf("%s: the oldest hostile request was not ended: %v", name, err)
			}
			for _, b := range append(hostile, honest) {
				b.Close()
			}
			if m.held != 0 || len(m.byCaller)+len(m.arriving) > 0 {
				t.Errorf("%s: left over: %d bytes, %v", name, m.held, m.byCaller)
			}
		})
	}
}

func TestSmallBodyPassesBodiesThatHaveArrived(t *testing.T) {
	m := newBodyBudget(alertBodies, testMaxBody)
	for range alertBodies {
		b, _ := arrive(m, "10.0.0.9", 0)
		if _, err := io.ReadAll(b); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := arrive(m, "10.0.0.1", testMaxBody/smallFraction); err != nil {
		t.Errorf("a small body: %v", err)
	}
	if _, err := arrive(m, "10.0.0.9", testMaxBody); !errors.Is(err, respond.ErrBusy) {
		t.Errorf("another large body: %v", err)
	}
}
