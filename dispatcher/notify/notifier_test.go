package notify_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

// The notifier's state travels in model.Data, so the next sender edits the first message. A new
// incident starts a new message.
func TestSlackUpdatesItsMessage(t *testing.T) {
	s := notifytest.NewTLSSink(t, func(w http.ResponseWriter, _ *http.Request) {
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
	send := func(m *notify.Message) (notifytest.Request, notify.Result) {
		// A new integration each time, as on another node.
		r := notifytest.LoadIntegrations(t, text, notifytest.ToServer(s.Server))[0].Send(t.Context(), m)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		return s.Take()[0], r
	}
	m := notifytest.Message()
	m.Reason = model.ReasonFirst
	first, r := send(m)
	want := model.Data{{Key: "channelId", Str: "C42"}, {Key: "threadTs", Str: "1700000000.0001"}}
	if fmt.Sprint(r.Data) != fmt.Sprint(want) || first.Path != "/api/chat.postMessage" {
		t.Errorf("the first message goes to %s and leaves %v, want %v", first.Path, r.Data, want)
	}
	m = notifytest.Message()
	m.Data = r.Data
	second, r := send(m)
	if second.Path != "/api/chat.update" || !strings.Contains(second.Body, `"ts":"1700000000.0001"`) || fmt.Sprint(r.Data) != fmt.Sprint(want) {
		t.Errorf("the second message goes to %s as %s and leaves the data %v, want an update of the first message and unchanged data", second.Path, second.Body, r.Data)
	}
	m.Reminds = true
	if reminder, r := send(m); reminder.Path != "/api/chat.postMessage" || fmt.Sprint(r.Data) != fmt.Sprint(want) {
		t.Errorf("a reminder goes to %s and leaves the data %v, want a new post to edit from now on", reminder.Path, r.Data)
	}
	m.Reminds, m.Requested = false, true
	if resend, _ := send(m); resend.Path != "/api/chat.postMessage" {
		t.Errorf("a resend goes to %s, want a new post", resend.Path)
	}
	m.Reason, m.Requested = model.ReasonFirst, false
	if third, _ := send(m); third.Path != "/api/chat.postMessage" || strings.Contains(third.Body, `"ts"`) {
		t.Errorf("the first message of the next incident goes to %s as %s, want a new post", third.Path, third.Body)
	}
}

// The dispatcher's own data does not make a Slack post count as an edit, which would be posted
// again after a failure.
func TestSlackPostWithTimerIsNoEdit(t *testing.T) {
	s := notifytest.NewSink(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	m := notifytest.Message()
	m.Data = model.Data{{Key: "tocsin.timer", Kind: model.DatumInt, Int: 1}}
	text := "route: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: '" + s.URL + "'}]}]"
	r := notifytest.LoadIntegrations(t, text, config.Options{})[0].Send(t.Context(), m)
	if got := len(s.Take()); r.Err == nil || got != 1 {
		t.Errorf("Send() = %+v after %d requests, want a failure after one", r, got)
	}
}

// A failed attempt does not lose the integration's data.
func TestDataOutlivesFailure(t *testing.T) {
	s := notifytest.NewSink(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	m := notifytest.Message()
	m.Data = model.Data{{Key: "f", Kind: model.DatumFloat, Float: 1.5}, {Key: "i", Kind: model.DatumInt, Int: -7}, {Key: "s", Str: "x"}}
	i := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: '"+s.URL+"'}"), config.Options{})[0]
	if r := i.Send(t.Context(), m); r.Err == nil || fmt.Sprint(r.Data) != fmt.Sprint(m.Data) {
		t.Errorf("Send() = %+v, want a failure with unchanged data", r)
	}
	s.Handler = nil
	if r := i.Send(t.Context(), m); r.Err != nil || fmt.Sprint(r.Data) != fmt.Sprint(m.Data) {
		t.Errorf("Send() = %+v, want success with unchanged data", r)
	}
}

// Sends are serialized, because Telegram's notifier modifies itself while it sends.
func TestTelegramTakesTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := notifytest.NewInMemoryServer(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			time.Sleep(100 * time.Millisecond)
			fmt.Fprint(w, `{"ok":true,"result":{"message_id":1,"chat":{"id":1}}}`)
		})
		s.Start()
		i := notifytest.LoadIntegrations(t, notifytest.TelegramYAML(s.URL, "{chat_id: 1, parse_mode: ''}"), notifytest.ToServer(s))[0]
		began := time.Now()
		var wg sync.WaitGroup
		for range 10 {
			wg.Go(func() {
				if r := i.Send(t.Context(), notifytest.Message()); r.Err != nil {
					t.Error(r.Err)
				}
			})
		}
		wg.Wait()
		if took := time.Since(began); took != time.Second {
			t.Errorf("10 sends of 100 ms each took %v, want them to run one at a time", took)
		}
	})
}

// A send that waits for its turn returns when its context ends.
func TestWaitingForATurnEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := notifytest.NewHangingServer(t)
		i := notifytest.LoadIntegrations(t, notifytest.TelegramYAML(s.URL, "{chat_id: 1}"), notifytest.ToServer(s))[0]
		go i.Send(t.Context(), notifytest.Message()) // keeps its turn until the test ends
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if r := i.Send(ctx, notifytest.Message()); r.Err == nil || !r.Retryable || r.Reason != "contextDeadlineExceeded" {
			t.Errorf("Send() = %+v, want a retryable contextDeadlineExceeded", r)
		}
	})
}

// WeChat's notifier caches a token. This test relies on the race detector.
func TestConcurrentWeChatSends(t *testing.T) {
	s := notifytest.NewSink(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "gettoken") {
			fmt.Fprint(w, `{"access_token":"t"}`)
			return
		}
		fmt.Fprint(w, `{"errcode":0}`)
	})
	text := "route: {receiver: r}\nreceivers: [{name: r, wechat_configs: [{api_url: '" + s.URL + "', api_secret: hush-w, corp_id: c}], " +
		"pagerduty_configs: [{url: '" + s.URL + "', routing_key: k}]}]\n"
	var wg sync.WaitGroup
	for _, i := range notifytest.LoadIntegrations(t, text, config.Options{}) {
		for range 5 {
			wg.Go(func() {
				if r := i.Send(context.Background(), notifytest.Message()); r.Err != nil {
					t.Error(r.Err)
				}
			})
		}
	}
	wg.Wait()
	severities := 0
	for _, r := range s.Take() {
		if strings.Contains(r.Body, `"severity":"error"`) {
			severities++
		}
	}
	if severities != 5 {
		t.Errorf("%d PagerDuty events have the default severity, want 5", severities)
	}
}

// Pushover's responses are recorded, although its URL is not configurable.
func TestPushoverResponsesAreRecorded(t *testing.T) {
	s := notifytest.NewTLSSink(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "9")
		w.WriteHeader(http.StatusTooManyRequests)
	})
	text := "route: {receiver: r}\nreceivers: [{name: r, pushover_configs: [{user_key: hush-u, token: hush-t, http_config: {tls_config: {insecure_skip_verify: true}}}]}]\n"
	r := notifytest.LoadIntegrations(t, text, notifytest.ToServer(s.Server))[0].Send(t.Context(), notifytest.Message())
	if r.Status != 429 || !r.Retryable || r.RetryAfter != 9*time.Second {
		t.Errorf("Send() = %+v, want a retryable status 429 with RetryAfter 9s", r)
	}
}

// Webex's notifier does not close response bodies. Its connections must not pile up.
func TestConnectionsAreReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := notifytest.NewInMemoryServer(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			fmt.Fprintf(w, "%q", strings.Repeat("x", 1000))
		})
		var open atomic.Int32
		s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				open.Add(1)
			case http.StateClosed:
				open.Add(-1)
			}
		}
		s.Start()
		text := "route: {receiver: r}\nreceivers: [{name: r, webex_configs: [{api_url: '" + s.URL + "', room_id: r, http_config: {authorization: {credentials: x}}}]}]\n"
		i := notifytest.LoadIntegrations(t, text, notifytest.ToServer(s))[0]
		for range 20 {
			if r := i.Send(t.Context(), notifytest.Message()); r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		synctest.Wait()
		if open.Load() > 3 {
			t.Errorf("%d connections are open after 20 messages", open.Load())
		}
	})
}

// A node that did not send the first message still replies in its thread.
func TestSlackRepliesInThread(t *testing.T) {
	s := notifytest.NewTLSSink(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"ok":true,"ts":"1700000000.0002","channel":"C42"}`)
	})
	text := `route: {receiver: r}
receivers: [{name: r, slack_configs: [{api_url: 'https://slack.com/api/chat.postMessage', channel: '#ops',
  post_updates_to_thread: true, http_config: {tls_config: {insecure_skip_verify: true}}}]}]`
	m := notifytest.Message()
	m.Data = model.Data{{Key: "channelId", Str: "C42"}, {Key: "threadTs", Str: "1700000000.0001"}}
	r := notifytest.LoadIntegrations(t, text, notifytest.ToServer(s.Server))[0].Send(t.Context(), m)
	if r.Err != nil || fmt.Sprint(r.Data) != fmt.Sprint(m.Data) {
		t.Fatalf("result = %+v, want the data of the first message", r)
	}
	if body := s.Take()[0].Body; !strings.Contains(body, `"thread_ts":"1700000000.0001"`) {
		t.Errorf("body = %s, want the thread_ts of the first message", body)
	}
}

// The configured timeout still applies after transport.RoundTripper has replaced the request's context.
func TestTelegramTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := notifytest.NewHangingServer(t)
		text := notifytest.TelegramYAML(s.URL, "{chat_id: 1, timeout: 3s}")
		began := time.Now()
		r := notifytest.LoadIntegrations(t, text, notifytest.ToServer(s))[0].Send(t.Context(), notifytest.Message())
		if took := time.Since(began); r.Err == nil || !r.Retryable || took != 3*time.Second {
			t.Errorf("Send() = %+v after %v, want a retryable failure at the timeout", r, took)
		}
	})
}

func TestSlackImitationGetsOneRequest(t *testing.T) {
	for body, contentType := range map[string]string{"": "text/plain", "Success": "text/plain", `{"success": true}`: "application/json"} {
		s := notifytest.NewSink(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", contentType)
			fmt.Fprint(w, body)
		})
		text := "route: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: '" + s.URL + "'}]}]"
		r := notifytest.LoadIntegrations(t, text, config.Options{})[0].Send(t.Context(), notifytest.Message())
		if got := len(s.Take()); got != 1 || r.Retryable {
			t.Errorf("response %q: Send() = %+v after %d requests, want one request and no retry", body, r, got)
		}
	}
}
