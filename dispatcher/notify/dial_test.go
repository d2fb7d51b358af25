package notify_test

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

func TestTeamAddresses(t *testing.T) {
	t.Parallel()
	for allowed, hosts := range map[bool]string{
		true: "10.0.0.1 100.100.100.1 192.0.2.1 [fd00::1] [2001:db8::1] [64:ff9b::c000:201]",
		false: "127.0.0.2 0.0.0.0 [::] [::1] [::ffff:127.0.0.1] 169.254.169.254 [fe80::1%eth0] [fd00:ec2::254] [fd00:ec2::23] " +
			"100.100.100.200 [::ffff:100.100.100.200] 168.63.129.16 192.0.0.192 [fd20:ce::254] [64:ff9b::a9fe:a9fe]",
	} {
		for host := range strings.FieldsSeq(hosts) {
			if err := notify.CheckTeamAddress("tcp", host+":80", nil); (err == nil) != allowed {
				t.Errorf("CheckTeamAddress(%s) = %v, want allowed = %t", host, err, allowed)
			}
		}
	}
}

// A team's connections are checked in every protocol, and follow no redirects.
func TestTeamConnectionsAreChecked(t *testing.T) {
	t.Setenv("AWS_MAX_ATTEMPTS", "1")
	s := newSink(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	})
	send := func(settings, integration string) error {
		c, err := config.Load(&model.ConfigVersion{
			YAML:   []byte("route: {receiver: r}\nreceivers: [{name: r}]\n"),
			Tocsin: []byte("teams: {db: {matchers: [team=db]" + settings + "}}\n"),
			Teams:  []model.ConfigFile{{Name: "db", Text: []byte("route: {receiver: r}\nreceivers: [{name: r, " + integration + "}]\n")}},
		}, config.Options{})
		if err != nil || c.Receivers["db/r"] == nil {
			t.Fatalf("%s: %v, %v", integration, err, c.Extensions.Teams.SkippedFiles())
		}
		return c.Receivers["db/r"].Integrations[0].Send(t.Context(), message()).Err
	}
	webhook := "webhook_configs: [{url: '" + s.URL + "'}]"
	for _, integration := range []string{
		webhook,
		"webhook_configs: [{url: 'http://192.0.2.1', http_config: {oauth2: {client_id: a, client_secret: b, token_url: '" + s.URL + "'}}}]",
		"email_configs: [{to: a@example.org, from: b@example.org, require_tls: false, smarthost: '" + s.Listener.Addr().String() + "'}]",
		"sns_configs: [{topic_arn: 'arn:aws:sns:us-east-1:1:t', use_aws_http_client: true, sigv4: {region: us-east-1, access_key: a, secret_key: b}, http_config: {proxy_url: '" + s.URL + "'}}]",
	} {
		if err := send("", integration); err == nil || !strings.Contains(err.Error(), "a team's receiver cannot connect") || len(s.take()) > 0 {
			t.Errorf("%s: Send error = %v, want a forbidden address and no request", integration, err)
		}
	}
	t.Setenv("AWS_ENDPOINT_URL", s.URL)
	const sns = "sns_configs: [{topic_arn: 'arn:aws:sns:us-east-1:1:t', sigv4: {region: us-east-1, access_key: a, secret_key: b"
	for _, integration := range []string{
		webhook,
		"webhook_configs: [{url: 'http://192.0.2.1', http_config: {oauth2: {client_id: a, client_secret: b, token_url: '" + s.URL + "'}}}]",
		"webhook_configs: [{url: 'http://192.0.2.1', http_config: {oauth2: {client_id: a, client_secret: b, token_url: 'http://192.0.2.1', proxy_url: '" + s.URL + "'}}}]",
		sns + "}}]",
		sns + "}, use_aws_http_client: true}]",
		sns + ", role_arn: 'arn:aws:iam::1:role/r'}, use_aws_http_client: true}]",
	} {
		err := send(", local_receivers: true", integration)
		followed := slices.ContainsFunc(s.take(), func(r request) bool { return r.path == "/elsewhere" })
		want := "follows no redirects"
		if strings.Contains(integration, "use_aws_http_client") {
			want = "status code 307" // the SDK's requests cannot be repeated by its HTTP client
		}
		if err == nil || !strings.Contains(err.Error(), want) || followed {
			t.Errorf("%s: redirect followed: %t, error: %v", integration, followed, err)
		}
	}
}

// The last known address is used while DNS fails, but not for a name that no longer exists.
func TestLastAddressIsUsedWhileDNSFails(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	const silent = dnsmessage.RCode(15)
	var code atomic.Uint32
	dial := notify.Dialer(net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		if rcode := dnsmessage.RCode(code.Load()); rcode != silent {
			go answerDNS(server, rcode)
		}
		return client, nil
	}}}, 2*time.Second)
	for n, step := range []struct {
		code     dnsmessage.RCode
		connects bool
	}{
		{dnsmessage.RCodeServerFailure, false},
		{dnsmessage.RCodeSuccess, true},
		{dnsmessage.RCodeServerFailure, true},
		{dnsmessage.RCodeNameError, false},
		{silent, true},
	} {
		code.Store(uint32(step.code))
		c, err := dial(t.Context(), "tcp4", "hook.example.:"+port)
		if (err == nil) != step.connects {
			t.Errorf("step %d, DNS code %v: dial error = %v, want success = %t", n, step.code, err, step.connects)
		}
		if err == nil {
			c.Close()
		}
	}
}
