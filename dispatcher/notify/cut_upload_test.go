package notify_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
)

func sendBounded(t *testing.T, i *notify.Integration, m *notify.Message) notify.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	return i.Send(ctx, m)
}

// hugeMessage returns a message that does not fit in a socket's buffers.
func hugeMessage() *notify.Message {
	m := message()
	for n := range 600 {
		m.Alerts = append(m.Alerts, newAlert(false, "alertname", "Down", "n", strconv.Itoa(n), "log", strings.Repeat("word ", 2000)))
	}
	return m
}

func TestCutMailIsShortened(t *testing.T) {
	for lastWords, shortened := range map[string]bool{"552 too big\r\n": true, "": true, "421 shutting down\r\n": false} {
		i, accepted := fragileMail(t, "to: a@x", lastWords)
		r := sendBounded(t, i, hugeMessage())
		if (r.Err == nil) != shortened || r.Retryable == shortened || (len(accepted) == 1) != shortened {
			t.Errorf("%q: Send() = %+v with %d messages, want shortened = %t", lastWords, r, len(accepted), shortened)
		}
	}
}

func TestCutRequestIsShortened(t *testing.T) {
	for name, tc := range map[string]struct {
		hangUps                      int32
		readsAll, arrives, shortened bool
	}{
		"size limit":  {hangUps: 100, arrives: true, shortened: true},
		"restart":     {hangUps: 1, arrives: true},
		"no response": {hangUps: 100, readsAll: true},
	} {
		var requests, accepted atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			hangUp := requests.Add(1) <= tc.hangUps && r.ContentLength > 200_000
			if !hangUp || tc.readsAll {
				_, _ = io.Copy(io.Discard, r.Body)
			}
			if hangUp {
				panic(http.ErrAbortHandler)
			}
			accepted.Add(1)
		}))
		text := "route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: '" + server.URL + "'}]}]"
		r := sendBounded(t, loadIntegrations(t, text, config.Options{})[0], hugeMessage())
		server.Close()
		if (r.Err == nil) != tc.arrives || (accepted.Load() == 1) != tc.arrives || (r.Warning != "") != tc.shortened {
			t.Errorf("%s: Send() = %+v with %d messages, want %+v", name, r, accepted.Load(), tc)
		}
	}
}
