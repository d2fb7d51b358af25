package notify

import (
	"crypto/sha256"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/config/receiver"
	upstream "github.com/prometheus/alertmanager/notify"
	amemail "github.com/prometheus/alertmanager/notify/email"
	"github.com/prometheus/alertmanager/notify/incidentio"
	amjira "github.com/prometheus/alertmanager/notify/jira"
	"github.com/prometheus/alertmanager/notify/rocketchat"
	"github.com/prometheus/alertmanager/notify/slack"
	"github.com/prometheus/alertmanager/notify/webhook"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/notify/email"
	"tocsin/dispatcher/notify/jira"
	"tocsin/dispatcher/notify/transport"
	"tocsin/dispatcher/telemetry/tracing"
)

// notifier holds the state that an integration carries from one attempt to the next: connections,
// access tokens, and secrets that were read when it was built. Attempts share a notifier until one
// of them fails (but see minTokenTTL). The next attempt then builds a new one.
type notifier struct {
	upstream upstream.Integration
	// client is nil for email, and if the AWS SDK uses its own client.
	client *http.Client
	// transport is the transport.RoundTripper of the client, or nil.
	transport *transport.RoundTripper
	// mail is the notifier inside upstream if the integration sends email, and otherwise nil.
	mail *email.Notifier
	// webhook, if set, sends the messages in place of Alertmanager's notifier.
	webhook *webhookSender
	conns   transport.Connections
	// cachesToken is set if the notifier caches an access token. used is set once an attempt has
	// ended, so that the token may be an old one.
	cachesToken bool
	used        atomic.Bool
	// tokenKeptUntil is minTokenTTL after the notifier was built.
	tokenKeptUntil time.Time
	// secretFiles names the files that were read when the notifier was built. secretSum is their
	// checksum at that time, so that a changed secret triggers a rebuild.
	secretFiles []string
	secretSum   [sha256.Size]byte
	// readFile is Options.ReadFile.
	readFile ReadFunc
	// turn is a lock that serializes attempts, or nil if attempts may run concurrently. The field
	// named current points to the attempt that acquired it last.
	turn    chan struct{}
	current atomic.Pointer[transport.Attempt]

	// users counts the attempts in flight. It is guarded by notifierCache.mu.
	users int
}

// minTokenTTL is how long a notifier with an access token survives failures, unless the token is
// rejected or a request hangs. Otherwise each retry during an outage would request a new token.
const minTokenTTL = 30 * time.Second

// survivesFailure reports whether n should be kept for the sake of its token.
func (n *notifier) survivesFailure() bool {
	return n.cachesToken && time.Now().Before(n.tokenKeptUntil)
}

// newNotifier builds the notifier for the only integration in rc.
func newNotifier(rc amconfig.Receiver, name string, d *transport.Dialer, o Options) (*notifier, error) {
	conf := configOf(&rc, name, 0)
	n := &notifier{conns: transport.Connections{Dialer: d}, secretFiles: filesReadOnce(conf)}
	n.secretSum = n.readFile.checksum(n.secretFiles)
	dial := commoncfg.WithDialContextFunc(n.conns.Dial)
	built, err := receiver.BuildReceiverIntegrations(rc, o.Template, slog.New(withoutDebug{o.Logger.Handler()}), dial)
	if err != nil {
		return nil, err
	}
	n.upstream = built[0]
	if catalog.Lookup(name).SerialSends {
		n.turn = make(chan struct{}, 1)
	}
	n.client = clientOf(n.upstream)
	if n.client == nil {
		n.adoptAWSClient()
		return n, nil
	}
	settings := httpConfigOf(conf)
	if name == "webhook" {
		// Webhooks get the largest bursts. This is Alertmanager's transport, with cheaper tracing.
		plain, err := commoncfg.NewRoundTripperFromConfig(*settings, name, dial)
		if err != nil {
			return nil, err
		}
		n.client.Transport = tracing.Transport(plain)
	}
	rt := n.wrapTransport(name, settings)
	rt.FollowsRedirects = rt.FollowsRedirects && !o.Team
	rt.IsTeam = o.Team
	if _, ok := conf.(*webhook.WebhookConfig); ok {
		rt.AddsIdempotencyKey = !setsHeader(settings, transport.IdempotencyKey)
		if o.Form {
			rt.EditRequest = jsonToForm
		}
	}
	if c, ok := conf.(*amjira.JiraConfig); ok {
		n.upstream = upstream.NewIntegration(jira.New(c, n.client, o.Template, o.Logger), c, name, 0, rc.Name)
	}
	if values := newValueNotifier(n.upstream, conf, o); values != nil {
		n.upstream = upstream.NewIntegration(values, conf.(upstream.ResolvedSender), name, 0, rc.Name)
	}
	if c, ok := conf.(*slack.SlackConfig); ok {
		n.upstream = upstream.NewIntegration(&slackNotifier{n.upstream, c, o}, c, name, 0, rc.Name)
	}
	n.webhook = newWebhookSender(conf, n.client, o)
	return n, nil
}

// adoptAWSClient makes the AWS SDK's own client, if the notifier has one, use n's connections. The
// SDK requires the client's concrete type, so it cannot be wrapped in a transport.RoundTripper. With
// HTTP/2 and compression disabled, the connection's read limit also limits the response.
func (n *notifier) adoptAWSClient() {
	editAWSClient(n.upstream, func(client *awshttp.BuildableClient) *awshttp.BuildableClient {
		// With AWS_DEFAULTS_MODE set, the SDK reverts to its own dialer, which must check addresses
		// too.
		client = client.WithDialerOptions(n.conns.Dialer.CheckAddresses)
		return client.WithTransportOptions(func(t *http.Transport) {
			t.DialContext = n.conns.Dial
			t.MaxResponseHeaderBytes = transport.MaxHeaderBytes
			t.DisableCompression = true
			t.Protocols = new(http.Protocols)
			t.TLSNextProto = nil
			t.ForceAttemptHTTP2 = false
			t.Protocols.SetHTTP1(true)
		})
	})
}

// filesReadOnce returns the secret files that Alertmanager's notifier reads once, at construction.
// It reads all other secret files for each message.
func filesReadOnce(conf any) []string {
	switch c := conf.(type) {
	case *rocketchat.RocketchatConfig:
		return []string{c.TokenFile, c.TokenIDFile}
	case *incidentio.IncidentioConfig:
		return []string{c.AlertSourceTokenFile}
	}
	return nil
}

// DecodedFiles returns the secret files of an integration that only Tocsin's own code reads, with package
// textfile. Some names may be empty.
func DecodedFiles(conf any) []string {
	switch c := conf.(type) {
	case *amemail.EmailConfig:
		return []string{c.AuthPasswordFile, c.AuthSecretFile}
	case *incidentio.IncidentioConfig:
		return []string{c.URLFile}
	case *webhook.WebhookConfig:
		if c.Payload == nil { // see newWebhookSender
			return []string{c.URLFile}
		}
	}
	return nil
}
