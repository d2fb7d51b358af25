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
	"time"

	"pgregory.net/rapid"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/transport"
)

// httpIntegrationsYAML configures every HTTP integration, all with the same server.
const httpIntegrationsYAML = `
global:
  opsgenie_api_url: 'URL'
  opsgenie_api_key: hush-opsgenie
  victorops_api_url: 'URL'
  victorops_api_key: hush-victorops
  telegram_api_url: 'URL'
  telegram_bot_token: '1:hush-telegram'
  wechat_api_url: 'URL'
  wechat_api_secret: hush-wechat
  wechat_api_corp_id: corp
  rocketchat_api_url: 'URL'
  rocketchat_token: hush-rocket
  rocketchat_token_id: hush-rocket-id
  jira_api_url: 'URL'
  webex_api_url: 'URL'
  pagerduty_url: 'URL'
route: {receiver: r}
receivers:
  - name: r
    discord_configs: [{webhook_url: 'URL/hush-discord', send_resolved: true}]
    incidentio_configs: [{url: 'URL', alert_source_token: hush-incidentio}]
    jira_configs: [{project: OPS, issue_type: Bug, api_type: datacenter}]
    mattermost_configs: [{webhook_url: 'URL/hush-mattermost'}]
    msteams_configs: [{webhook_url: 'URL/hush-teams'}]
    msteamsv2_configs: [{webhook_url: 'URL/hush-teams2'}]
    opsgenie_configs: [{}]
    pagerduty_configs: [{routing_key: hush-pagerduty}]
    rocketchat_configs: [{channel: x}]
    slack_configs: [{api_url: 'URL/hush-slack', channel: x}]
    sns_configs: [{api_url: 'URL', topic_arn: 'arn:aws:sns:eu-central-1:123456789012:x', sigv4: {region: eu-central-1, access_key: AK, secret_key: hush-aws}}]
    telegram_configs: [{chat_id: 1, parse_mode: ''}]
    victorops_configs: [{routing_key: r}]
    webex_configs: [{room_id: r, http_config: {authorization: {credentials: hush-webex}}}]
    webhook_configs: [{url: 'URL/hush-webhook'}]
    wechat_configs: [{agent_id: '1'}]
`

// buildHTTPIntegrations builds the integrations of httpIntegrationsYAML for a server. Pushover is
// omitted because its URL is not configurable.
func buildHTTPIntegrations(t testing.TB, url string, o config.Options) []*notify.Integration {
	t.Helper()
	integrations := loadIntegrations(t, strings.ReplaceAll(httpIntegrationsYAML, "URL", url), o)
	if len(integrations) != 16 {
		t.Fatalf("there are %d integrations, want 16", len(integrations))
	}
	return integrations
}

// Status 429 is retryable for every integration, and the requested delay is honored.
func TestTooManyRequests(t *testing.T) {
	s := newSink(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Retry-After", "7")
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprint(w, `{"ok":false,"error_code":429,"description":"slow down at `+r.URL.Path+`","parameters":{"retry_after":7}}`)
	})
	for _, i := range buildHTTPIntegrations(t, s.URL, config.Options{}) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		r := i.Send(ctx, message())
		cancel()
		if r.Err == nil || !r.Retryable || r.Reason != "rateLimited" || r.RetryAfter != 7*time.Second || r.Status != 429 {
			t.Errorf("%s: Send() = %+v, want a retryable rateLimited failure with status 429 and RetryAfter 7s", i.Name(), r)
		}
		if r.Err != nil && strings.Contains(r.Err.Error(), "hush") {
			t.Errorf("%s: the error shows a secret: %v", i.Name(), r.Err)
		}
		if len(s.take()) == 0 {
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
		s := newSink(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "3")
			w.WriteHeader(tc.status)
		})
		for _, i := range buildHTTPIntegrations(t, s.URL, config.Options{}) {
			if i.Name() == "sns" { // the AWS SDK has its own retries
				continue
			}
			r := i.Send(t.Context(), message())
			if r.Err == nil || r.Retryable != tc.retryable || r.Reason != tc.reason || r.Status != tc.status {
				t.Errorf("%s, status %d: Send() = %+v, want reason %s and Retryable = %t", i.Name(), tc.status, r, tc.reason, tc.retryable)
			}
		}
	}
}

func TestRetryAfterForms(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"":                              0,
		"12":                            12 * time.Second,
		"0.5":                           500 * time.Millisecond,
		"-3":                            0,
		"NaN":                           0,
		"later":                         0,
		"1e12":                          transport.MaxRetryAfter,
		"Mon, 02 Jan 2006 15:04:05 GMT": 0,
		"Fri, 31 Dec 2100 23:59:59 GMT": transport.MaxRetryAfter,
	} {
		s := newSink(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", value)
			w.WriteHeader(http.StatusServiceUnavailable)
		})
		r := loadIntegrations(t, webhookYAML("{url: '"+s.URL+"'}"), config.Options{})[0].Send(t.Context(), message())
		if r.RetryAfter != want {
			t.Errorf("Retry-After %q is parsed as %v, want %v", value, r.RetryAfter, want)
		}
	}
}

// An unreachable server is retryable, and the error reveals none of the secrets in the URLs.
func TestUnreachableServer(t *testing.T) {
	s := newSink(t, nil)
	s.Close()
	for _, i := range buildHTTPIntegrations(t, s.URL, config.Options{}) {
		if i.Name() == "sns" {
			continue
		}
		r := i.Send(t.Context(), message())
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
	release := make(chan struct{})
	s := newSink(t, func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-release:
		case <-r.Context().Done():
		}
	})
	defer close(release)
	for _, i := range buildHTTPIntegrations(t, s.URL, config.Options{}) {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		start := time.Now()
		r := i.Send(ctx, message())
		cancel()
		if took := time.Since(start); took > 30*time.Second {
			t.Errorf("%s: Send returned after %v", i.Name(), took)
		}
		if !errors.Is(r.Err, context.DeadlineExceeded) || r.Reason != "contextDeadlineExceeded" || !r.Retryable {
			t.Errorf("%s: Send() = %+v, want a retryable DeadlineExceeded", i.Name(), r)
		}
	}
}

// A long response must not fill the ledger.
func TestErrorsAreShort(t *testing.T) {
	s := newSink(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, strings.Repeat("ü", 10000)+"\xff")
	})
	r := loadIntegrations(t, webhookYAML("{url: '"+s.URL+"'}"), config.Options{})[0].Send(t.Context(), message())
	if n := len(r.Err.Error()); n > 512 || n < 400 || !strings.HasSuffix(r.Err.Error(), "ü…") {
		t.Errorf("error has %d bytes, want 400 to 512 that end with an ellipsis: %v", n, r.Err)
	}
}

// A secret that is read from a file and used in a URL is masked too.
func TestSecretsFromFiles(t *testing.T) {
	s := newSink(t, nil)
	s.Close()
	dir := t.TempDir()
	for name, text := range map[string]string{"token": "1:hush-token\n", "url": s.URL + "/hush-path"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	text := "route: {receiver: r}\nreceivers: [{name: r, telegram_configs: [{api_url: '" + s.URL + "', bot_token_file: " + dir + "/token, chat_id: 1}], " +
		"webhook_configs: [{url_file: " + dir + "/url}]}]\n"
	for _, i := range loadIntegrations(t, text, config.Options{}) {
		r := i.Send(t.Context(), message())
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
