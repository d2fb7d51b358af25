package sso

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"
	"golang.org/x/time/rate"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/transport"
)

// maxKeys limits the signature checks that one JWT can cause.
const maxKeys = 32

// metadata is what the provider publishes about itself. It is immutable.
type metadata struct {
	provider *oidc.Provider
	endpoint oauth2.Endpoint
	scopes   []string
	// keys replaces oidc.RemoteKeySet, which asks the provider again for every forged JWT, and
	// never notices that a key was withdrawn.
	keys    oidc.StaticKeySet
	fetched time.Time
}

// discover fetches the provider's endpoints and signing keys.
func discover(ctx context.Context, c *config.OIDC, dial notify.DialFunc) (*metadata, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client, err := newClient(c, dial)
	if err != nil {
		return nil, err
	}
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, client), c.Issuer)
	if err != nil {
		return nil, fmt.Errorf("fetch the discovery document: %w", err)
	}
	var document struct {
		KeysURL string   `json:"jwks_uri"`
		Scopes  []string `json:"scopes_supported"`
	}
	if err := provider.Claims(&document); err != nil {
		return nil, fmt.Errorf("decode the discovery document: %w", err)
	}
	m := &metadata{provider: provider, endpoint: provider.Endpoint(), scopes: document.Scopes}
	if m.keys, err = fetchKeys(ctx, client, document.KeysURL); err != nil {
		return nil, fmt.Errorf("fetch the signing keys: %w", err)
	}
	return m, nil
}

func fetchKeys(ctx context.Context, client *http.Client, address string) (keys oidc.StaticKeySet, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return keys, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return keys, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return keys, errors.New(resp.Status)
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&set); err != nil {
		return keys, err
	}
	for _, raw := range set.Keys {
		var k jose.JSONWebKey // a key of an unknown type must not make the others unusable
		if k.UnmarshalJSON(raw) == nil && k.IsPublic() && k.Use != "enc" && len(keys.PublicKeys) < maxKeys {
			keys.PublicKeys = append(keys.PublicKeys, k.Key)
		}
	}
	if len(keys.PublicKeys) == 0 {
		return keys, errors.New("the provider publishes no public key")
	}
	return keys, nil
}

// Prober checks whether providers respond. It is safe for concurrent use.
type Prober struct {
	dial    notify.DialFunc
	limiter *rate.Limiter
}

// NewProber returns a Prober that probes about once a second at most. dial may be nil.
func NewProber(dial notify.DialFunc) *Prober {
	return &Prober{dial: dial, limiter: rate.NewLimiter(1, 5)}
}

// Probe fetches the provider's discovery document and keys. Its error says what to change.
func (p *Prober) Probe(ctx context.Context, c *config.OIDC) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := p.limiter.Wait(ctx); err != nil {
		return fmt.Errorf("cannot check the issuer %s now; try again in a few seconds", c.Issuer)
	}
	_, err := discover(ctx, c, p.dial)
	if mismatch, ok := errors.AsType[*oidc.IssuerMismatchError](err); ok {
		return fmt.Errorf("the provider calls itself %.200q; write exactly that as the issuer", mismatch.Discovered)
	}
	if err != nil {
		return fmt.Errorf("cannot use the issuer %s: %s; correct the URL, or set a CA or a proxy in access.oidc.http_config",
			c.Issuer, maskedSummary(err, c))
	}
	return nil
}

// maskedSummary is like summary for the error of a request. A proxy or the provider may repeat the
// proxy's credentials, or the secrets that were sent.
func maskedSummary(err error, c *config.OIDC, sent ...string) string {
	secrets := transport.ProxySecrets(c.HTTPConfig)
	for _, s := range sent {
		secrets.Add(s)
		secrets.Add(url.QueryEscape(s)) // as in the header of a token request
	}
	return summary(secrets.Mask(err.Error()))
}

// summary returns the start of an error's text on one line. The text may quote a whole web page.
func summary(text string) string {
	return fmt.Sprintf("%.300s", strings.Join(strings.Fields(text), " "))
}
