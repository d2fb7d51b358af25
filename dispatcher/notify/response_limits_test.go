package notify_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/config"
)

// The body has its own limit, because each write resets the connection's limit.
func TestResponseBodyIsLimited(t *testing.T) {
	t.Parallel()
	s := newSink(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"ok": true}`+strings.Repeat(" ", 768<<10))
	})
	text := "route: {receiver: r}\nreceivers: [{name: r, slack_configs: [{api_url: '" + s.URL + "'}]}]\n"
	r := loadIntegrations(t, text, config.Options{})[0].Send(t.Context(), message())
	if r.Err == nil || !strings.Contains(r.Err.Error(), "the response is too long") {
		t.Errorf("Send() = %+v, want an error about the response's length", r)
	}
}

// Once the status has decided the outcome, a body that never arrives does not block the send.
func TestErrorWithoutItsBody(t *testing.T) {
	t.Parallel()
	s := newSink(t, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	r := loadIntegrations(t, webhookYAML("{url: '"+s.URL+"'}"), config.Options{})[0].Send(ctx, message())
	if ctx.Err() != nil || r.Status != http.StatusServiceUnavailable || !r.Retryable {
		t.Errorf("Send() = %+v, context error = %v; want a retryable status 503 before the context ends", r, ctx.Err())
	}
}

// The OAuth2 library requests its token without the context of the send.
func TestTimeoutEndsATokenRequest(t *testing.T) {
	t.Parallel()
	serverCtx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	s := newSink(t, func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
		case <-serverCtx.Done():
		}
	})
	oauth2 := "{client_id: a, client_secret: b, token_url: '" + s.URL + "'}"
	i := loadIntegrations(t, webhookYAML("{url: '"+s.URL+"', timeout: 300ms, http_config: {oauth2: "+oauth2+"}}"), config.Options{})[0]
	if r := i.Send(t.Context(), message()); serverCtx.Err() != nil || r.Err == nil || !r.Retryable {
		t.Errorf("Send() = %+v, server timeout = %v; want a retryable failure before the server gives up", r, serverCtx.Err())
	}
}
