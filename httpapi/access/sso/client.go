package sso

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
)

const (
	// requestTimeout limits each exchange with the provider, even if it takes several requests.
	requestTimeout   = 5 * time.Second
	maxResponseBytes = 1 << 20
)

var errPlainHTTP = errors.New("the issuer uses HTTPS, but this endpoint does not")

// newClient returns an HTTP client for the provider. It keeps no connections, so it needs no
// cleanup. dial may be nil.
func newClient(c *config.OIDC, dial notify.DialFunc) (*http.Client, error) {
	client, err := commoncfg.NewClientFromConfig(*c.HTTPConfig,
		"oidc", commoncfg.WithDialContextFunc(dial), commoncfg.WithKeepAlivesDisabled())
	if err != nil {
		return nil, fmt.Errorf("http_config: %w", err)
	}
	client.Transport = limitedTransport{next: client.Transport, needsTLS: usesTLS(c)}
	// A redirect could send the client secret to another server.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return client, nil
}

// usesTLS reports whether the issuer uses HTTPS. If so, all of its endpoints must use it too.
func usesTLS(c *config.OIDC) bool { return strings.HasPrefix(strings.ToLower(c.Issuer), "https:") }

// limitedTransport limits the size of responses, and prevents a downgrade to plain HTTP.
type limitedTransport struct {
	next     http.RoundTripper
	needsTLS bool
}

func (t limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.needsTLS && r.URL.Scheme != "https" {
		return nil, errPlainHTTP
	}
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseBytes)
	return resp, nil
}
