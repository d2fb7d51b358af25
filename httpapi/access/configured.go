package access

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify/transport"
	"tocsin/httpapi/access/sso"
)

// secretsInterval is how often the secret files are read again, so that a new secret needs no
// reload.
const secretsInterval = 5 * time.Second

// configured holds what the access block of tocsin.yml defines. It is immutable.
type configured struct {
	// Access is the zero value if there is no access block.
	config.Access
	// text is the tocsin.yml that Access was parsed from.
	text []byte
	// provider is nil without Access.OIDC.
	provider *sso.Provider

	// The remaining fields come from the secret files, as they were at readAt.
	readAt time.Time
	// byHash holds the tokens whose secret could be read.
	byHash map[[sha256.Size]byte]*Token
	// clientSecret is empty if it could not be read.
	clientSecret string
	// problems are the errors from reading the files. They are kept to log each only once.
	problems []string
}

// isCurrent reports whether c reflects text and the current secret files.
func (c *configured) isCurrent(text []byte, now func() time.Time) bool {
	hasFiles := len(c.Tokens) > 0 || c.OIDC != nil
	return bytes.Equal(c.text, text) && (!hasFiles || now().Sub(c.readAt).Abs() < secretsInterval)
}

// configure returns the definitions in text. It reuses as much of the previous ones as it can. An
// invalid access block denies all anonymous requests.
func (s *Store) configure(text []byte, previous *configured) *configured {
	if previous.isCurrent(text, s.now) {
		return previous
	}
	c := &configured{Access: previous.Access, text: text, provider: previous.provider}
	if !bytes.Equal(previous.text, text) {
		c.Access = config.Access{}
		// All requests share the result, so the disconnect of one client must not interrupt this.
		switch a, err := config.ParseAccess(context.Background(), text, s.baseDir); {
		case err != nil:
			s.logger.Error("Failed to read the access block of tocsin.yml; denying requests without a token", "err", err)
			c.Anonymous = None.String()
		case a != nil:
			c.Access = *a
		}
		switch {
		case c.OIDC == nil:
			c.provider = nil
		case !reflect.DeepEqual(c.OIDC, previous.OIDC): // otherwise keep the provider's keys, in case it is down
			c.provider = sso.New(c.OIDC, s.dial, s.now)
		}
	}
	c.readSecrets(s.now())
	for _, problem := range c.problems {
		if !slices.Contains(previous.problems, problem) {
			s.logger.Error("Failed to read a secret of the access block; rejecting requests that need it", "err", problem)
		}
	}
	return c
}

func (c *configured) readSecrets(now time.Time) {
	read := func(path string) (string, bool) {
		secret, err := config.ReadAccessSecret(path)
		if err != nil {
			c.problems = append(c.problems, err.Error())
		}
		return secret, err == nil
	}
	c.readAt, c.byHash = now, make(map[[sha256.Size]byte]*Token)
	for _, t := range c.Tokens {
		secret, ok := read(t.SecretFile)
		if !ok {
			continue
		}
		hash, id := sha256.Sum256([]byte(secret)), sha256.Sum256([]byte(t.Name))
		if other := c.byHash[hash]; other != nil {
			c.problems = append(c.problems, "the tokens "+other.Name+" and "+t.Name+" have the same secret")
			continue
		}
		c.byHash[hash] = &Token{
			Name:      t.Name,
			ID:        hex.EncodeToString(id[:idBytes]),
			Hash:      hash[:],
			Role:      roleNamed(t.Role),
			Team:      t.Team,
			CreatedBy: config.ExtensionsFile,
		}
	}
	if c.OIDC == nil {
		return
	}
	if secret, ok := read(c.OIDC.ClientSecretFile); ok {
		c.clientSecret = secret
	}
}

// roleNamed returns the named role, or None if there is no such role.
func roleNamed(name string) Role {
	r, _ := ParseRole(name)
	return r
}

// anonymousRole returns the role of requests without credentials.
func (c *configured) anonymousRole() Role { return roleNamed(c.AnonymousRole()) }

// definesToken reports whether the access block has a token with the given name.
func (c *configured) definesToken(name string) bool {
	return slices.ContainsFunc(c.Tokens, func(t config.AccessToken) bool { return t.Name == name })
}

// isFromProxy reports whether r comes from the trusted proxy. A node can share the proxy's address,
// so the requests of teams' receivers are excluded.
func (c *configured) isFromProxy(r *http.Request) bool {
	if c.Proxy == nil || transport.IsFromTeam(r) {
		return false
	}
	address, err := netip.ParseAddr(remoteHost(r))
	return err == nil && c.Proxy.Trusts(address)
}
