package notify_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/config/receiver"
	upstream "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/template"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/notify/notifytest"
)

// If a test in this file fails after an upgrade, the library has changed its private fields.

// buildUpstream builds Alertmanager's own notifier of each type that uses HTTP, for a server.
func buildUpstream(t *testing.T, serverURL string, edit func(*amconfig.Receiver)) (amconfig.Receiver, map[string]upstream.Integration) {
	t.Helper()
	c, err := amconfig.Load(strings.ReplaceAll(notifytest.HTTPIntegrationsYAML, "URL", serverURL) + "    pushover_configs: [{user_key: u, token: t}]\n")
	if err != nil {
		t.Fatal(err)
	}
	tmpl, err := template.FromGlobs(nil)
	if err != nil {
		t.Fatal(err)
	}
	tmpl.ExternalURL = &url.URL{}
	rc := c.Receivers[0]
	if edit != nil {
		edit(&rc)
	}
	built, err := receiver.BuildReceiverIntegrations(rc, tmpl, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	byName := make(map[string]upstream.Integration)
	for _, i := range built {
		byName[i.Name()] = i
	}
	return rc, byName
}

func TestPrivateClientAndTransportAreFound(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Long", strings.Repeat("x", 100_000))
	}))
	defer server.Close()
	_, built := buildUpstream(t, server.URL, nil)
	for _, name := range catalog.Names() {
		if name == "email" {
			continue
		}
		client := notify.ClientOf(built[name])
		if client == nil {
			t.Errorf("%s: clientOf() = nil, want the notifier's client", name)
			continue
		}
		notify.LimitHeaders(client.Transport)
		if _, err := client.Get(server.URL); err == nil || !strings.Contains(err.Error(), "headers exceeded") {
			t.Errorf("%s: error after limitHeaders = %v, want the response's headers refused", name, err)
		}
	}
}

func TestPrivateConfigIsReplaced(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	defer server.Close()
	_, built := buildUpstream(t, "http://unused.invalid", nil)
	other, _ := buildUpstream(t, server.URL, nil)
	for name, conf := range map[string]any{"webhook": other.WebhookConfigs[0], "pagerduty": other.PagerdutyConfigs[0]} {
		ctx, alerts := notifytest.Message().Upstream(t.Context())
		if err := notify.WithConfig(built[name], conf).Notify(ctx, alerts...).Err(); err != nil || requests.Swap(0) != 1 {
			t.Errorf("%s: error = %v, want one request to the URL of the new configuration", name, err)
		}
	}
}

func TestPrivateAWSClientIsReplaced(t *testing.T) {
	_, built := buildUpstream(t, "http://unused.invalid", func(rc *amconfig.Receiver) { rc.SNSConfigs[0].UseAWSHTTPClient = true })
	want := awshttp.NewBuildableClient()
	var got *awshttp.BuildableClient
	for range 2 {
		notify.EditAWSClient(built["sns"], func(c *awshttp.BuildableClient) *awshttp.BuildableClient {
			got = c
			return want
		})
	}
	if got != want {
		t.Errorf("the second edit got the client %p, want %p from the first", got, want)
	}
}

func TestPrivateProxyFuncIsReplaced(t *testing.T) {
	var c commoncfg.ProxyConfig
	want := &url.URL{Host: "proxy.example"}
	notify.SetProxyFunc(&c, http.ProxyURL(want))
	if c.Proxy() == nil {
		t.Fatal("Proxy() = nil, want the function that was set")
	}
	if got, _ := c.Proxy()(nil); got != want {
		t.Errorf("proxy = %v, want %v", got, want)
	}
}
