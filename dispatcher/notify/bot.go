package notify

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"reflect"
	"strings"

	"github.com/prometheus/alertmanager/notify/slack"
	"github.com/prometheus/alertmanager/notify/telegram"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/notify/transport"
)

// The services that have buttons.
const (
	Slack    = "Slack"
	Telegram = "Telegram"
)

// Bot is the Slack app or Telegram bot that receives the button presses of an integration. It is
// shared and must not be modified.
type Bot struct {
	// Service is Slack or Telegram.
	Service string
	// URL is the base URL of the service's API.
	URL  string
	HTTP commoncfg.HTTPClientConfig

	token, tokenFile string
	dialer           *transport.Dialer
	isTeam           bool
	// readFile reads tokenFile and the files of HTTP. It may be nil.
	readFile ReadFunc
}

// newBot returns the bot for an integration's configuration, or nil if it cannot have buttons.
func newBot(conf any, o Options) *Bot {
	switch c := conf.(type) {
	case *telegram.TelegramConfig:
		return &Bot{
			Service: Telegram, URL: c.APIUrl.String(), HTTP: *c.HTTPConfig,
			token: string(c.BotToken), tokenFile: c.BotTokenFile, dialer: newDialer(o), isTeam: o.Team, readFile: o.ReadFile,
		}
	case *slack.SlackConfig:
		if o.SlackAppTokenFile == "" {
			return nil
		}
		const method = "chat.postMessage"
		b := &Bot{
			Service: Slack, URL: strings.TrimSuffix(slack.PostMessageURL, method), HTTP: commoncfg.DefaultHTTPClientConfig,
			tokenFile: o.SlackAppTokenFile, dialer: newDialer(Options{Dial: o.Dial}),
		}
		if o.Team {
			return b // the token is not the team's, so the team must not choose where it is sent
		}
		// The integration's credentials are for posting, so only its network settings apply.
		b.HTTP.TLSConfig, b.HTTP.ProxyConfig = c.HTTPConfig.TLSConfig, c.HTTPConfig.ProxyConfig
		if c.APIURL != nil && strings.HasSuffix(c.APIURL.String(), "/"+method) {
			b.URL = strings.TrimSuffix(c.APIURL.String(), method)
		}
		return b
	}
	return nil
}

// Bot returns the bot that receives the integration's button presses, or nil.
func (i *Integration) Bot() *Bot { return i.bot }

// maxTokenBytes limits the size of a token file.
const maxTokenBytes = 4096

// Token returns the bot's token. If the token is in a file, each call reads it.
func (b *Bot) Token() (string, error) {
	if b.tokenFile == "" {
		return b.token, nil
	}
	content, err := b.readFile.secret(b.tokenFile)
	if err != nil {
		return "", fmt.Errorf("read token file: %w", err)
	}
	words := strings.Fields(content)
	if len(words) != 1 || len(content) > maxTokenBytes {
		return "", fmt.Errorf("%s must contain the token and nothing else", b.tokenFile)
	}
	return words[0], nil
}

// Mask returns the text of an error from a request with the given token, without secrets. It omits
// the URL, which contains Telegram's token or Slack's secret for a response.
func (b *Bot) Mask(err error, token string) string {
	return transport.MaskClientError(err, &b.HTTP, token)
}

// Dial opens a connection, with the same address restrictions as the integration.
func (b *Bot) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return b.dialer.Dial(ctx, network, address)
}

// Client returns an HTTP client whose dials end with ctx. It limits the size of responses, and
// follows no redirects. Each request has its own connection.
func (b *Bot) Client(ctx context.Context) (*http.Client, error) {
	dial := func(_ context.Context, network, address string) (net.Conn, error) {
		return b.Dial(ctx, network, address) // the transport's context outlives the request
	}
	settings := b.HTTP
	if b.readFile != nil {
		in := inliner{read: b.readFile}
		if err := in.inline(reflect.ValueOf(&settings).Elem()); err != nil {
			return nil, err
		}
	}
	client, err := commoncfg.NewClientFromConfig(settings, b.Service, commoncfg.WithDialContextFunc(dial), commoncfg.WithKeepAlivesDisabled())
	if err != nil {
		return nil, err
	}
	limitHeaders(client.Transport)
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client.Transport = botTransport{client.Transport, b.isTeam}
	return client, nil
}

// botTransport marks a team's requests, and limits responses.
type botTransport struct {
	next   http.RoundTripper
	isTeam bool
}

// RoundTrip implements http.RoundTripper.
func (t botTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if t.isTeam {
		req = transport.WithTeamMarker(req)
	}
	return transport.LimitedRoundTrip(t.next, req, false)
}
