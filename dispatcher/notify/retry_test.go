package notify_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/dispatcher/notify/response"
)

// Status 429 is retryable for every integration, and the requested delay is honored.
func TestTooManyRequests(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	s := notifytest.NewSink(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Retry-After", "7")
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprint(w, `{"ok":false,"error_code":429,"description":"slow down at `+r.URL.Path+`","parameters":{"retry_after":7}}`)
	})
	for _, i := range notifytest.BuildHTTPIntegrations(t, s.URL, config.Options{}) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		r := i.Send(ctx, notifytest.Message())
		cancel()
		if r.Err == nil || !r.Retryable || r.Reason != "rateLimited" || r.RetryAfter != 7*time.Second || r.Status != 429 {
			t.Errorf("%s: Send() = %+v, want a retryable rateLimited failure with status 429 and RetryAfter 7s", i.Name(), r)
		}
		if r.Err != nil && strings.Contains(r.Err.Error(), "hush") {
			t.Errorf("%s: the error shows a secret: %v", i.Name(), r.Err)
		}
		// The history keeps only the text. WeChat's notifier omits the status if its request for a token fails.
		if i.Name() != "wechat" && !response.IsRateLimitError(fmt.Sprint(r.Err)) {
			t.Errorf("%s: IsRateLimitError(%q) = false, want true", i.Name(), r.Err)
		}
		if len(s.Take()) == 0 {
			t.Errorf("%s sent nothing", i.Name())
		}
	}
}

// Responses are classified as in Alertmanager, with a reason.
func TestResponseClassification(t *testing.T) {
	for _, tc := range []struct {
		status    int
		retryable bool
		reason    string
	}{
		{400, false, "clientError"},
		{401, false, "authError"},
		{403, false, "authError"},
		{404, false, "clientError"},
		{429, true, "rateLimited"},
		{500, true, "serverError"},
		{503, true, "serverError"},
	} {
		s := notifytest.NewSink(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "3")
			w.WriteHeader(tc.status)
		})
		for _, i := range notifytest.BuildHTTPIntegrations(t, s.URL, config.Options{}) {
			if i.Name() == "sns" { // the AWS SDK has its own retries
				continue
			}
			r := i.Send(t.Context(), notifytest.Message())
			if r.Err == nil || r.Retryable != tc.retryable || r.Reason != tc.reason || r.Status != tc.status {
				t.Errorf("%s, status %d: Send() = %+v, want reason %s and Retryable = %t", i.Name(), tc.status, r, tc.reason, tc.retryable)
			}
		}
	}
}

// An unreachable server is retryable, and the error reveals none of the secrets in the URLs.
func TestUnreachableServer(t *testing.T) {
	s := notifytest.NewSink(t, nil)
	s.Close()
	for _, i := range notifytest.BuildHTTPIntegrations(t, s.URL, config.Options{}) {
		if i.Name() == "sns" {
			continue
		}
		r := i.Send(t.Context(), notifytest.Message())
		if r.Err == nil || !r.Retryable || r.Status != 0 {
			t.Errorf("%s: Send() = %+v, want a retryable failure without a status", i.Name(), r)
		}
		if r.Err != nil && strings.Contains(r.Err.Error(), "hush") {
			t.Errorf("%s: the error shows a secret: %v", i.Name(), r.Err)
		}
	}
}

// Every integration returns when its context ends.
func TestSlowServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 3 * time.Second
		s := notifytest.NewHangingServer(t)
		for _, i := range notifytest.BuildHTTPIntegrations(t, s.URL, notifytest.ToServer(s)) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			start := time.Now()
			r := i.Send(ctx, notifytest.Message())
			cancel()
			if took := time.Since(start); took != timeout {
				t.Errorf("%s: Send returned after %v, want %v", i.Name(), took, timeout)
			}
			if !errors.Is(r.Err, context.DeadlineExceeded) || r.Reason != "contextDeadlineExceeded" || !r.Retryable {
				t.Errorf("%s: Send() = %+v, want a retryable DeadlineExceeded", i.Name(), r)
			}
		}
	})
}

// A long response must not fill the ledger.
func TestErrorsAreShort(t *testing.T) {
	s := notifytest.NewSink(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, strings.Repeat("ü", 10000)+"\xff")
	})
	r := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: '"+s.URL+"'}"), config.Options{})[0].Send(t.Context(), notifytest.Message())
	if n := len(r.Err.Error()); n > 512 || n < 400 || !strings.HasSuffix(r.Err.Error(), "ü…") {
		t.Errorf("error has %d bytes, want 400 to 512 that end with an ellipsis: %v", n, r.Err)
	}
}

// A secret that is read from a file and used in a URL is masked too.
func TestSecretsFromFiles(t *testing.T) {
	s := notifytest.NewSink(t, nil)
	s.Close()
	dir := t.TempDir()
	for name, text := range map[string]string{"token": "1:hush-token\n", "url": s.URL + "/hush-path"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	text := "route: {receiver: r}\nreceivers: [{name: r, telegram_configs: [{api_url: '" + s.URL + "', bot_token_file: " + dir + "/token, chat_id: 1}], " +
		"webhook_configs: [{url_file: " + dir + "/url}]}]\n"
	for _, i := range notifytest.LoadIntegrations(t, text, config.Options{}) {
		r := i.Send(t.Context(), notifytest.Message())
		if r.Err == nil || strings.Contains(r.Err.Error(), "hush") || !strings.Contains(r.Err.Error(), "refused") {
			t.Errorf("%s: error = %v, want a refused connection without secrets", i.Name(), r.Err)
		}
	}
}

func TestBackoff(t *testing.T) {
	for failed, want := range map[int]time.Duration{
		-1: 0, 0: 0, 1: 500 * time.Millisecond, 2: 750 * time.Millisecond, 3: 1125 * time.Millisecond, 100: time.Minute, 1 << 40: time.Minute,
	} {
		if got := notify.Backoff(failed, 0.5); got != want {
			t.Errorf("Backoff(%d, 0.5) = %v, want %v", failed, got, want)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		failed, random := rapid.IntRange(1, 1000).Draw(t, "failed"), rapid.Float64Range(0, 0.999).Draw(t, "chance")
		got, middle := notify.Backoff(failed, random), notify.Backoff(failed, 0.5)
		if got < middle/2 || got >= middle*3/2 {
			t.Fatalf("Backoff() = %v, want within half of %v either way", got, middle)
		}
		if next := notify.Backoff(failed+1, 0.5); next < middle {
			t.Fatalf("the wait shrinks from %v to %v", middle, next)
		}
	})
}

func TestUpgradedTelegramGroupIsNamed(t *testing.T) {
	const newID = "-1009876543210"
	s := notifytest.NewSink(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"ok":false,"error_code":400,"description":"Bad Request: group chat was upgraded to a supergroup chat",`+
			`"parameters":{"migrate_to_chat_id":`+newID+`}}`, http.StatusBadRequest)
	})
	i := notifytest.LoadIntegrations(t, notifytest.TelegramYAML(s.URL, "{chat_id: -4321}"), config.Options{})[0]
	if r := i.Send(t.Context(), notifytest.Message()); r.Retryable || !strings.HasSuffix(fmt.Sprint(r.Err), "set chat_id to "+newID) {
		t.Errorf("got %v (retryable: %v), want a permanent error with the new ID", r.Err, r.Retryable)
	}
	for _, req := range s.Take() {
		if strings.Contains(req.Body, newID) {
			t.Errorf("a request went to the new ID: %s", req.Body)
		}
	}
}
