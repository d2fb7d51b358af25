package notify_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// toServer directs all connections to s, regardless of their address.
func toServer(s *httptest.Server) config.Options {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, s.Listener.Addr().String())
	}
	return config.Options{Dial: dial}
}

// newTLSSink returns a sink that serves TLS with an untrusted certificate.
func newTLSSink(t *testing.T, handler http.HandlerFunc) *sink {
	t.Helper()
	s := &sink{handler: handler}
	s.Server = httptest.NewTLSServer(s)
	t.Cleanup(s.Close)
	return s
}

// The notifier's state travels in model.Data, so the next sender edits the first message. A new
// incident starts a new message.
func TestSlackUpdatesItsMessage(t *testing.T) {
	s := newTLSSink(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"ok":true,"ts":"1700000000.0001","channel":"C42"}`)
	})
	text := `
route: {receiver: r}
receivers:
  - name: r
    slack_configs:
      - api_url: https://slack.com/api/chat.postMessage
        channel: '#ops'
        update_message: true
        http_config: {authorization: {credentials: hush-token}, tls_config: {insecure_skip_verify: true}}
`
	send := func(m *notify.Message) (request, notify.Result) {
		// A new integration each time, as on another node.
		r := loadIntegrations(t, text, toServer(s.Server))[0].Send(t.Context(), m)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		return s.take()[0], r
	}
	m := message()
	m.Reason = model.ReasonFirst
	first, r := send(m)
	want := model.Data{{Key: "channelId", Str: "C42"}, {Key: "threadTs", Str: "1700000000.0001"}}
	if fmt.Sprint(r.Data) != fmt.Sprint(want) || first.path != "/api/chat.postMessage" {
		t.Errorf("the first message goes to %s and leaves %v, want %v", first.path, r.Data, want)
	}
	m = message()
	m.Data = r.Data
	second, r := send(m)
	if second.path != "/api/chat.update" || !strings.Contains(second.body, `"ts":"1700000000.0001"`) || fmt.Sprint(r.Data) != fmt.Sprint(want) {
		t.Errorf("the second message goes to %s as %s and leaves the data %v, want an update of the first message and unchanged data", second.path, second.body, r.Data)
	}
	m.Reminds = true
	if reminder, r := send(m); reminder.path != "/api/chat.postMessage" || fmt.Sprint(r.Data) != fmt.Sprint(want) {
		t.Errorf("a reminder goes to %s and leaves the data %v, want a new post to edit from now on", reminder.path, r.Data)
	}
	m.Reason, m.Reminds = model.ReasonFirst, false
	if third, _ := send(m); third.path != "/api/chat.postMessage" || strings.Contains(third.body, `"ts"`) {
		t.Errorf("the first message of the next incident goes to %s as %s, want a new post", third.path, third.body)
	}
}

// The dispatcher's own data does not make a Slack post count as an edit, which would be posted
// again after a failure.
func TestSlackPostWithTimerIsNoEdit(t *testing.T) {
	s := newSink(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	m := message()
	m.Data = model.Data{{Key: "tocsin.timer", Kind: model.DatumInt, Int: 1}}
	text := "route: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: '" + s.URL + "'}]}]"
	r := loadIntegrations(t, text, config.Options{})[0].Send(t.Context(), m)
	if got := len(s.take()); r.Err == nil || got != 1 {
		t.Errorf("Send() = %+v after %d requests, want a failure after one", r, got)
	}
}

// A failed attempt does not lose the integration's data.
func TestDataOutlivesFailure(t *testing.T) {
	s := newSink(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	m := message()
	m.Data = model.Data{{Key: "f", Kind: model.DatumFloat, Float: 1.5}, {Key: "i", Kind: model.DatumInt, Int: -7}, {Key: "s", Str: "x"}}
	i := loadIntegrations(t, webhookYAML("{url: '"+s.URL+"'}"), config.Options{})[0]
	if r := i.Send(t.Context(), m); r.Err == nil || fmt.Sprint(r.Data) != fmt.Sprint(m.Data) {
		t.Errorf("Send() = %+v, want a failure with unchanged data", r)
	}
	s.handler = nil
	if r := i.Send(t.Context(), m); r.Err != nil || fmt.Sprint(r.Data) != fmt.Sprint(m.Data) {
		t.Errorf("Send() = %+v, want success with unchanged data", r)
	}
}

// Sends are serialized, because Telegram's notifier modifies itself while it sends.
func TestTelegramTakesTurns(t *testing.T) {
	var inFlight, maxInFlight atomic.Int32
	s := newSink(t, func(w http.ResponseWriter, _ *http.Request) {
		now := inFlight.Add(1)
		for m := maxInFlight.Load(); now > m && !maxInFlight.CompareAndSwap(m, now); m = maxInFlight.Load() {
		}
		inFlight.Add(-1)
		fmt.Fprint(w, `{"ok":true,"result":{"message_id":1,"chat":{"id":1}}}`)
	})
	text := "route: {receiver: r}\nreceivers: [{name: r, telegram_configs: [{api_url: '" + s.URL + "', bot_token: '1:hush', chat_id: 1, parse_mode: ''}]}]\n"
	i := loadIntegrations(t, text, config.Options{})[0]
	var wg sync.WaitGroup
	for range 10 {
		wg.Go(func() {
			if r := i.Send(context.Background(), message()); r.Err != nil {
				t.Error(r.Err)
			}
		})
	}
	wg.Wait()
	if maxInFlight.Load() != 1 || len(s.take()) != 10 {
		t.Errorf("at most %d sends ran at once, want 10 sends, one at a time", maxInFlight.Load())
	}
}

// A send that waits for its turn returns when its context ends.
func TestWaitingForATurnEnds(t *testing.T) {
	arrived, release := make(chan struct{}, 1), make(chan struct{})
	s := newSink(t, func(_ http.ResponseWriter, _ *http.Request) {
		arrived <- struct{}{}
		<-release
	})
	text := "route: {receiver: r}\nreceivers: [{name: r, telegram_configs: [{api_url: '" + s.URL + "', bot_token: '1:hush', chat_id: 1}]}]\n"
	i := loadIntegrations(t, text, config.Options{})[0]
	var wg sync.WaitGroup
	wg.Go(func() { i.Send(context.Background(), message()) })
	<-arrived
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if r := i.Send(ctx, message()); r.Err == nil || !r.Retryable || r.Reason != "contextDeadlineExceeded" {
		t.Errorf("Send() = %+v, want a retryable contextDeadlineExceeded", r)
	}
	close(release)
	wg.Wait()
}

// WeChat's notifier caches a token. This test relies on the race detector.
func TestConcurrentWeChatSends(t *testing.T) {
	s := newSink(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "gettoken") {
			fmt.Fprint(w, `{"access_token":"t"}`)
			return
		}
		fmt.Fprint(w, `{"errcode":0}`)
	})
	text := "route: {receiver: r}\nreceivers: [{name: r, wechat_configs: [{api_url: '" + s.URL + "', api_secret: hush-w, corp_id: c}], " +
		"pagerduty_configs: [{url: '" + s.URL + "', routing_key: k}]}]\n"
	var wg sync.WaitGroup
	for _, i := range loadIntegrations(t, text, config.Options{}) {
		for range 5 {
			wg.Go(func() {
				if r := i.Send(context.Background(), message()); r.Err != nil {
					t.Error(r.Err)
				}
			})
		}
	}
	wg.Wait()
	severities := 0
	for _, r := range s.take() {
		if strings.Contains(r.body, `"severity":"error"`) {
			severities++
		}
	}
	if severities != 5 {
		t.Errorf("%d PagerDuty events have the default severity, want 5", severities)
	}
}

// Pushover's responses are recorded, although its URL is not configurable.
func TestPushoverResponsesAreRecorded(t *testing.T) {
	s := newTLSSink(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "9")
		w.WriteHeader(http.StatusTooManyRequests)
	})
	text := "route: {receiver: r}\nreceivers: [{name: r, pushover_configs: [{user_key: hush-u, token: hush-t, http_config: {tls_config: {insecure_skip_verify: true}}}]}]\n"
	r := loadIntegrations(t, text, toServer(s.Server))[0].Send(t.Context(), message())
	if r.Status != 429 || !r.Retryable || r.RetryAfter != 9*time.Second {
		t.Errorf("Send() = %+v, want a retryable status 429 with RetryAfter 9s", r)
	}
}

// Webex's notifier does not close response bodies. Its connections must not pile up.
func TestConnectionsAreReused(t *testing.T) {
	var open atomic.Int32
	s := &sink{}
	s.Server = httptest.NewUnstartedServer(s)
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			open.Add(1)
		case http.StateClosed:
			open.Add(-1)
		}
	}
	s.handler = func(w http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(w).Encode(strings.Repeat("x", 1000)); err != nil {
			t.Error(err)
		}
	}
	s.Start()
	defer s.Close()
	text := "route: {receiver: r}\nreceivers: [{name: r, webex_configs: [{api_url: '" + s.URL + "', room_id: r, http_config: {authorization: {credentials: x}}}]}]\n"
	i := loadIntegrations(t, text, config.Options{})[0]
	for range 20 {
		if r := i.Send(t.Context(), message()); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	// The server notices a closed connection a moment later.
	for deadline := time.Now().Add(30 * time.Second); open.Load() > 3; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d connections are open after 20 messages", open.Load())
		}
	}
}

// A node that did not send the first message still replies in its thread.
func TestSlackRepliesInThread(t *testing.T) {
	s := newTLSSink(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"ok":true,"ts":"1700000000.0002","channel":"C42"}`)
	})
	text := `route: {receiver: r}
receivers: [{name: r, slack_configs: [{api_url: 'https://slack.com/api/chat.postMessage', channel: '#ops',
  post_updates_to_thread: true, http_config: {tls_config: {insecure_skip_verify: true}}}]}]`
	m := message()
	m.Data = model.Data{{Key: "channelId", Str: "C42"}, {Key: "threadTs", Str: "1700000000.0001"}}
	r := loadIntegrations(t, text, toServer(s.Server))[0].Send(t.Context(), m)
	if r.Err != nil || fmt.Sprint(r.Data) != fmt.Sprint(m.Data) {
		t.Fatalf("result = %+v, want the data of the first message", r)
	}
	if body := s.take()[0].body; !strings.Contains(body, `"thread_ts":"1700000000.0001"`) {
		t.Errorf("body = %s, want the thread_ts of the first message", body)
	}
}

// The configured timeout still applies after transport.RoundTripper has replaced the request's context.
func TestTelegramTimeout(t *testing.T) {
	s := newSink(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	text := "route: {receiver: r}\nreceivers: [{name: r, telegram_configs: [{api_url: '" + s.URL + "', bot_token: '1:hush', chat_id: 1, timeout: 50ms}]}]\n"
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	r := loadIntegrations(t, text, config.Options{})[0].Send(ctx, message())
	if r.Err == nil || !r.Retryable || ctx.Err() != nil {
		t.Errorf("result = %+v, context: %v; want a retryable error before the context ends", r, ctx.Err())
	}
}

func TestSlackImitationGetsOneRequest(t *testing.T) {
	for body, contentType := range map[string]string{"": "text/plain", "Success": "text/plain", `{"success": true}`: "application/json"} {
		s := newSink(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", contentType)
			fmt.Fprint(w, body)
		})
		text := "route: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: '" + s.URL + "'}]}]"
		r := loadIntegrations(t, text, config.Options{})[0].Send(t.Context(), message())
		if got := len(s.take()); got != 1 || r.Retryable {
			t.Errorf("response %q: Send() = %+v after %d requests, want one request and no retry", body, r, got)
		}
	}
}
