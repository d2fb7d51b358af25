package notify_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

func TestDryRunShowsEveryTypeAndSendsNothing(t *testing.T) {
	dir := t.TempDir()
	text := strings.Replace(notifytest.SecretsYAML, "    sns_configs:\n", `    email_configs:
      - {to: a@example.com, from: b@example.com, smarthost: 'mail.example:25', auth_username: me, auth_password: hushMail, headers: {X-Api-Key: hushMailHeader}}
    sns_configs:
`, 1)
	text = strings.NewReplacer("USERURL", "http://hushName@service.example", "URL", "http://service.example", "DIR", dir).Replace(text)
	for _, name := range regexp.MustCompile(`DIR/([\w.]+)`).FindAllStringSubmatch(notifytest.SecretsYAML, -1) {
		content := name[1]
		if secret, ok := strings.CutSuffix(content, ".url"); ok {
			content = "http://service.example/" + secret
		}
		if err := os.WriteFile(filepath.Join(dir, name[1]), []byte(content+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	text = strings.Replace(text, "route: {receiver: r}", "route: {receiver: r, routes: [{receiver: f}]}", 1) + "  - name: f\n"
	const forward = "receivers: {f: {forward: {to: ['http://other.example'], http_config: {authorization: {credentials: hushForward}}}}}"
	c, err := config.Load(&model.ConfigVersion{YAML: []byte(text), Tocsin: []byte(forward)}, config.Options{
		Dial: func(_ context.Context, _, address string) (net.Conn, error) {
			t.Errorf("a dry run connected to %s", address)
			return nil, net.ErrClosed
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	types := make(map[string]bool)
	for _, i := range slices.Concat(c.Receivers["r"].Integrations, c.Receivers["f"].Integrations) {
		types[i.Name()] = true
		want := 1
		if i.Name() == "jira" || i.Name() == "wechat" { // a search or a token request comes first
			want = 2
		}
		r := i.Send(t.Context(), dryRunMessage())
		if i.Name() == "sns" && r.Err != nil && strings.Contains(r.Err.Error(), "SNS has no dry run") {
			continue
		}
		if shown := fmt.Sprint(r.Requests); r.Err != nil || r.Warning != "" || len(r.Requests) != want || notifytest.RevealsSecret(shown) || strings.HasSuffix(r.Requests[want-1], "\n\n") {
			t.Errorf("%s/%d: got %v, %q, %.900s; want %d requests without secrets", i.Name(), i.Index(), r.Err, r.Warning, shown, want)
		}
	}
	if len(types) != len(notifytest.Services)+2 {
		t.Errorf("tested %v, want all HTTP services, email and forward", types)
	}
}

func TestDryRunLeavesNoTokenBehind(t *testing.T) {
	var token string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token = r.URL.Query().Get("access_token")
		fmt.Fprint(w, `{"access_token": "real"}`)
	}))
	defer server.Close()
	i := notifytest.LoadIntegrations(t, "route: {receiver: r}\nreceivers: [{name: r, wechat_configs: [{api_url: '"+server.URL+"/', corp_id: c, api_secret: s}]}]", config.Options{})[0]
	i.Send(t.Context(), dryRunMessage())
	if r := i.Send(t.Context(), notifytest.Message()); r.Err != nil || token != "real" {
		t.Errorf("the send after a dry run used the token %q and returned %v, want the real token", token, r.Err)
	}
}

func TestDryRunMasksWhatTheConfigurationMasks(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("id:hushFile\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ integration, want string }{
		{"webhook_configs: [{url: 'https://hush1.api.example.com/v1'}]", "POST https://<secret>.api.example.com/v1"},
		{"webhook_configs: [{url: 'http://10.20.30.40:80/hush'}]", "POST http://10.20.30.40:80/<secret>"},
		{
			"webhook_configs: [{url: 'http://x', payload: {signature: 'hush&1', credentials: {pin: [hush2]}, link: 'http://me:hush3@x', text: '{{ .Status }}'}}]",
			`"text":"firing"`,
		},
		{"email_configs: [{to: a@b.example, from: a@b.example, smarthost: 'm:25', headers: {Cookie: hush4}}]", "Cookie: <secret>"},
		{"webhook_configs: [{url_file: " + file + "}]", "the URL must start with http://"},
		{"telegram_configs: [{bot_token: '1:x', chat_id_file: " + file + "}]", "could not parse chat_id"},
	} {
		r := notifytest.LoadIntegrations(t, "route: {receiver: r}\nreceivers: [{name: r, "+c.integration+"}]", config.Options{})[0].Send(t.Context(), dryRunMessage())
		if shown := fmt.Sprint(r.Err, r.Warning, r.Requests); notifytest.RevealsSecret(shown) || !strings.Contains(shown, c.want) {
			t.Errorf("%s: got %.600s, want %s and no secret", c.integration, shown, c.want)
		}
	}
}

func TestDryRunOfPushoverEqualsItsRequest(t *testing.T) {
	i, service := notifytest.NewServiceIntegration(t, "pushover")
	_, shown, _ := strings.Cut(i.Send(t.Context(), dryRunMessage()).Requests[0], "\n\n")
	i.Send(t.Context(), notifytest.Message())
	if want := regexp.MustCompile(`hush-\w+`).ReplaceAllString(service.Last(t).Raw, "<secret>"); shown != want || want == "" {
		t.Errorf("the dry run shows %q, want %q", shown, want)
	}
}

func TestDryRunMasksSignedButtons(t *testing.T) {
	m := dryRunMessage()
	m.Buttons = &notify.Buttons{List: []notify.Button{notify.AckButton}, Group: "0123456789abcdef"}
	r := notifytest.LoadIntegrations(t, "route: {receiver: r}\nreceivers: [{name: r, telegram_configs: [{bot_token: '1:hush', chat_id: 1}]}]", config.Options{})[0].Send(t.Context(), m)
	if want := `"callback_data":"<secret>"`; !strings.Contains(fmt.Sprint(r.Requests), want) {
		t.Errorf("got %v, %v; want %s", r.Requests, r.Err, want)
	}
}

func TestDryRunSaysWhenItCutsABody(t *testing.T) {
	i := notifytest.LoadIntegrations(t, notifytest.WebhookYAML("{url: 'http://service.example'}"), config.Options{})[0]
	for alerts, wantCut := range map[int]bool{30: false, 1000: true} {
		m := notifytest.KubernetesMessage(alerts)
		m.DryRun = true
		shown := i.Send(t.Context(), m).Requests[0]
		if strings.Contains(shown, "Only the start") != wantCut || strings.HasSuffix(shown, "}") == wantCut || len(shown) > 65<<10 {
			t.Errorf("%d alerts: got %d bytes, %.200q; want cut: %v", alerts, len(shown), shown, wantCut)
		}
	}
}

func dryRunMessage() *notify.Message {
	m := notifytest.Message()
	m.DryRun = true
	return m
}

// Probes and bots do not go through Send, so only the dialer stops them.
func TestShadowOpensNoConnectionOutsideSend(t *testing.T) {
	c, err := config.Load(&model.ConfigVersion{
		YAML:   []byte("{route: {receiver: r, routes: [{receiver: f}]}, receivers: [{name: f}, {name: r, telegram_configs: [{bot_token: '1:x', chat_id: 1}]}]}"),
		Tocsin: []byte("receivers: {f: {forward: {to: ['http://other.example']}}}"),
	}, config.Options{Shadow: true, Dial: func(_ context.Context, _, address string) (net.Conn, error) {
		t.Errorf("a shadow connected to %s", address)
		return nil, net.ErrClosed
	}})
	if err != nil {
		t.Fatal(err)
	}
	if probes := c.Receivers["f"].Integrations[0].Probe(t.Context(), time.Now); probes[0].Err == nil {
		t.Error("the probe of a forwarding target succeeded")
	}
	if _, err := c.Receivers["r"].Integrations[0].Bot().Dial(t.Context(), "tcp", "chat.example:443"); err == nil {
		t.Error("the bot connected")
	}
}
