package transport_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	commoncfg "github.com/prometheus/common/config"
	"go.opentelemetry.io/otel"
	tracesdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace/noop"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/dispatcher/notify/transport"
	"tocsin/dispatcher/telemetry/tracing"
)

// echoServer is a receiver that echoes requests.
type echoServer struct {
	mu sync.Mutex
	// mode selects the form in which a request is echoed.
	mode     string
	received strings.Builder
}

// ServeHTTP implements http.Handler.
func (p *echoServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	echo := r.Method + " " + r.RequestURI
	for name, values := range r.Header {
		if strings.HasPrefix(name, "X-") || name == "Authorization" {
			echo += " " + name + ": " + values[0]
		}
	}
	name, password, _ := r.BasicAuth()
	echo += " " + name + " " + password + " " + string(body)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.received.WriteString(echo + "\n")
	p.respond(w, r, echo)
}

func (p *echoServer) respond(w http.ResponseWriter, r *http.Request, echo string) {
	line := strings.Join(strings.Fields(echo), " ")
	switch p.mode {
	case "redirect":
		if r.URL.Path != "/there" {
			http.Redirect(w, r, "/there?from="+url.QueryEscape(echo[:min(len(echo), 2000)]), http.StatusTemporaryRedirect)
			return
		}
		http.Error(w, echo, http.StatusGone)
	case "status line":
		writeRawResponse(w, "HTTP/1.1 404 "+line+"\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
	case "no HTTP":
		writeRawResponse(w, strings.ReplaceAll(line, " ", ",")+"\r\n\r\n") // a line without spaces is quoted in full
	case "no answer":
		writeRawResponse(w, "")
	case "404", "200":
		status := map[string]int{"200": 200, "404": 404}[p.mode]
		if r.PostFormValue("Action") != "" || strings.Contains(echo, "AWS4") {
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprintf(w, "<ErrorResponse><Error><Code>No</Code><Message>%s</Message></Error></ErrorResponse>", html.EscapeString(echo))
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		echo := map[string]any{"description": echo, "error": echo, "errmsg": echo, "errcode": 1, "error_code": 404}
		if strings.HasSuffix(r.URL.Path, "/gettoken") {
			echo = map[string]any{"access_token": "hushAccess"}
		}
		_ = json.NewEncoder(w).Encode(echo)
	}
}

func writeRawResponse(w http.ResponseWriter, answer string) {
	conn, _, err := w.(http.Hijacker).Hijack()
	if err != nil {
		panic(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, answer)
}

// However a receiver echoes a request, no secret appears in results, logs or traces.
func TestEchoedSecretsAreMasked(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	p := &echoServer{}
	plain := httptest.NewServer(p)
	secure := httptest.NewTLSServer(p)
	defer plain.Close()
	defer secure.Close()
	dir := t.TempDir()
	text := strings.NewReplacer("USERURL", strings.Replace(plain.URL, "//", "//hushName@", 1), "URL", plain.URL, "DIR", dir).Replace(notifytest.SecretsYAML)
	for _, name := range regexp.MustCompile(`DIR/([\w.]+)`).FindAllStringSubmatch(notifytest.SecretsYAML, -1) {
		content := name[1] + "\n"
		if secret, ok := strings.CutSuffix(name[1], ".url"); ok {
			content = plain.URL + "/" + secret + "\n"
		}
		if err := os.WriteFile(filepath.Join(dir, name[1]), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var log bytes.Buffer
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if strings.HasSuffix(addr, ":443") { // Pushover, whose URL is not configurable
			addr = secure.Listener.Addr().String()
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	o := config.Options{Dial: dial, Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))}
	if notifytest.RevealsSecret(dir) {
		t.Fatal("the directory's name looks like a secret")
	}
	spans := tracetest.NewInMemoryExporter()
	otel.SetTracerProvider(tracing.Redact(tracesdk.NewTracerProvider(tracesdk.WithSyncer(spans))))
	defer otel.SetTracerProvider(noop.NewTracerProvider())
	all := notifytest.LoadIntegrations(t, text, o)
	for _, p.mode = range []string{"404", "200", "redirect", "status line", "no HTTP", "no answer"} {
		for _, i := range all {
			if i.Name() == "sns" && strings.HasPrefix(p.mode, "no ") { // the AWS SDK has its own retries
				continue
			}
			log.Reset()
			spans.Reset()
			r := i.Send(t.Context(), notifytest.Message())
			if shown := fmt.Sprintf("%v %s %v %s %+v", r.Err, r.Warning, r.Data, log.String(), spans.GetSpans()); notifytest.RevealsSecret(shown) {
				t.Errorf("mode %s, %s/%d: output reveals a secret: %.300s", p.mode, i.Name(), i.Index(), shown)
			}
		}
	}
	for _, secret := range regexp.MustCompile(`hush\w*`).FindAllString(notifytest.SecretsYAML, -1) {
		if received := p.received.String(); !strings.Contains(received, secret) || strings.Contains(received, secret+"%0A") {
			t.Errorf("secret %s was not sent, or was sent with a trailing line break", secret)
		}
	}
}

// The transport adds a proxy's credentials, so they are not in the recorded request.
func TestEchoedProxyCredentialsAreMasked(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "who is "+r.Header.Get("Proxy-Authorization"), http.StatusProxyAuthRequired)
	}))
	defer proxy.Close()
	for _, user := range []string{"me:hush-proxy", "hush-token", "me:abc"} {
		via := "proxy_url: '" + strings.Replace(proxy.URL, "//", "//"+user+"@", 1) + "'"
		text := "route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'http://hook.test/', http_config: {" + via + "}}, " +
			"{url: 'http://hook.test/', http_config: {oauth2: {client_id: a, client_secret: b, token_url: 'http://idp.test/', " + via + "}}}]}]"
		for _, i := range notifytest.LoadIntegrations(t, text, config.Options{}) {
			if shown := fmt.Sprint(i.Send(t.Context(), notifytest.Message()).Err); !strings.Contains(shown, "who is Basic <secret>") {
				t.Errorf("proxy user %s, webhook %d: error = %s, want masked credentials", user, i.Index(), shown)
			}
		}
	}
}

// Whichever host a DNS error names, it shows only the well-known parts of the subdomain.
func TestTokenInHostIsMasked(t *testing.T) {
	o := config.Options{Dial: func(_ context.Context, _, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address)
		return nil, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}}
	for name, want := range map[string]string{
		"hush7x0k2m9q": "<secret>", "hushqzvbnmkwrtplx": "<secret>", "hush-550e8400-e29b": "<secret>",
		"hush7": "<secret>", "hush-violin-harbor-quartz": "<secret>", "such": "<secret>", "a.b": "<secret>.<secret>", "api": "api",
	} {
		text := strings.ReplaceAll(`route: {receiver: r}
receivers:
  - name: r
    slack_configs: [{api_url: URL}]
    discord_configs: [{webhook_url: URL}]
    pagerduty_configs: [{url: URL, routing_key: k}]
    telegram_configs: [{api_url: URL, bot_token: t, chat_id: 1}]
    webhook_configs:
      - {url: URL}
      - {url: 'http://hook/', http_config: {proxy_url: URL}}
      - {url: 'http://hook/', http_config: {oauth2: {client_id: a, client_secret: b, token_url: URL}}}
`, "URL", "'https://"+name+".hooks.example.test'")
		for _, i := range notifytest.LoadIntegrations(t, text, o) {
			shown := fmt.Sprint(i.Send(t.Context(), notifytest.Message()).Err)
			if notifytest.RevealsSecret(shown) || !strings.Contains(shown, "lookup "+want+".hooks.example.test: no such host") {
				t.Errorf("%s, %s/%d: error = %s, want the cause with %s", name, i.Name(), i.Index(), shown, want)
			}
		}
	}
}

func TestRareSecretsAreMasked(t *testing.T) {
	const token = "hush7x0k2m9q"
	echo := httptest.NewServer(&echoServer{mode: "404"})
	defer echo.Close()
	moved := httptest.NewServer(http.RedirectHandler("http://"+token+".example.test/moved/hush4p8w1z", http.StatusMovedPermanently))
	defer moved.Close()
	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	secure.StartTLS()
	defer secure.Close()
	servers := map[string]*httptest.Server{"echo:80": echo, "moved:80": moved, token + ".example.test:443": secure}
	o := config.Options{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, servers[address].Listener.Addr().String())
	}}
	noScheme := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(noScheme, []byte(token+":x@echo/"), 0o600); err != nil {
		t.Fatal(err)
	}
	for integration, want := range map[string]string{
		"webhook_configs: [{url: 'http://TOKEN:x@echo/'}]":                      "404",
		"webhook_configs: [{url: 'http://echo/', payload: {signature: TOKEN}}]": "404",
		"webhook_configs: [{url: 'http://moved/'}]":                             "(301) to <secret>.example.test/moved/<secret>",
		"slack_configs: [{api_url: 'https://TOKEN.example.test/'}]":             "certificate is valid for",
		"webhook_configs: [{url_file: " + noScheme + "}]":                       "scheme",
		"slack_configs: [{api_url_file: " + noScheme + "}]":                     "scheme",
	} {
		text := "route: {receiver: r}\nreceivers: [{name: r, " + strings.ReplaceAll(integration, "TOKEN", token) + "}]"
		shown := fmt.Sprint(notifytest.LoadIntegrations(t, text, o)[0].Send(t.Context(), notifytest.Message()).Err)
		if notifytest.RevealsSecret(shown) || !strings.Contains(shown, want) {
			t.Errorf("%s: error = %s, want %q and no secret", integration, shown, want)
		}
	}
}

func TestMaskClientError(t *testing.T) {
	for _, mode := range []string{"404", "status line", "no HTTP"} {
		server := httptest.NewServer(&echoServer{mode: mode})
		defer server.Close()
		for _, text := range []string{
			"oauth2: {client_id: me, client_secret: hushClient, token_url: 'http://HOST/oauth'}",
			"proxy_url: 'http://HOST'\nproxy_connect_header: {X-Auth: [hushProxy]}",
		} {
			settings, err := commoncfg.LoadHTTPConfig(strings.ReplaceAll(text, "HOST", server.Listener.Addr().String()))
			if err != nil {
				t.Fatal(err)
			}
			client, err := commoncfg.NewClientFromConfig(*settings, "test", commoncfg.WithKeepAlivesDisabled())
			if err != nil {
				t.Fatal(err)
			}
			resp, err := client.Get("https://" + server.Listener.Addr().String() + "/hushPath")
			if err == nil {
				resp.Body.Close()
				t.Fatalf("%s, %s: the request succeeded", mode, text)
			}
			if shown := transport.MaskClientError(err, settings); notifytest.RevealsSecret(shown) || strings.ReplaceAll(shown, "<secret>", "") == "" {
				t.Errorf("%s, %s: MaskClientError = %s, want the cause and no secret", mode, text, shown)
			}
		}
	}
}
