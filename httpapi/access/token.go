package access

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"gopkg.in/yaml.v3"

	"tocsin/fsm/model"
)

// Token is an API token. It is stored as a replicated record that holds only the hash of the
// secret.
type Token struct {
	// Name is unique. It is the name of the record.
	Name string `json:"-"`
	// ID is the public part of the secret, by which the token is looked up.
	ID   string `json:"id"`
	Hash []byte `json:"hash"`
	Role Role   `json:"role"`
	// Team, if set, restricts the token's writes to that team.
	Team string `json:"team,omitempty"`
	// Expires is 0 for a token that never expires.
	Created   model.Millis `json:"created"`
	Expires   model.Millis `json:"expires,omitempty"`
	CreatedBy string       `json:"created_by,omitempty"`
}

const (
	secretPrefix = "tocsin_"
	idBytes      = 6
	secretBytes  = 32
)

// secretLength is the length of a secret: the prefix, the ID, an underscore, and the random part.
var secretLength = len(secretPrefix) + hex.EncodedLen(idBytes) + 1 + base64.RawURLEncoding.EncodedLen(secretBytes)

// tokenName matches the valid names of tokens.
var tokenName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

var (
	errTokenName   = errors.New("the name must have 1 to 64 letters, digits, dots, dashes, underscores or at signs, and begin with a letter or a digit")
	errTokenRecord = errors.New("malformed token record")
)

// generateToken returns a random secret and a token that holds its hash.
func generateToken(name string, role Role) (secret string, t Token) {
	random := make([]byte, idBytes+secretBytes)
	rand.Read(random) // never fails
	id := hex.EncodeToString(random[:idBytes])
	secret = secretPrefix + id + "_" + base64.RawURLEncoding.EncodeToString(random[idBytes:])
	return secret, Token{Name: name, ID: id, Hash: hashSecret(secret), Role: role}
}

func hashSecret(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

// parseSecretID returns the token ID in a secret, or false if the secret is malformed.
func parseSecretID(secret string) (string, bool) {
	rest, ok := strings.CutPrefix(secret, secretPrefix)
	id, _, cut := strings.Cut(rest, "_")
	return id, ok && cut && len(secret) == secretLength && len(id) == hex.EncodedLen(idBytes)
}

// matches reports whether secret belongs to t. It runs in constant time.
func (t *Token) matches(secret string) bool {
	return subtle.ConstantTimeCompare(t.Hash, hashSecret(secret)) == 1
}

// Expired reports whether the token has expired at now.
func (t *Token) Expired(now time.Time) bool {
	return t.Expires != 0 && now.UnixMilli() >= int64(t.Expires)
}

func (t *Token) encode() []byte {
	b, err := json.Marshal(t)
	if err != nil {
		panic("BUG: a token cannot be encoded: " + err.Error())
	}
	return b
}

func decodeToken(r model.Record) (Token, error) {
	var t Token
	if err := json.Unmarshal(r.Body, &t); err != nil || t.ID == "" || len(t.Hash) != sha256.Size {
		return Token{}, fmt.Errorf("token %q: %w", r.Name, errTokenRecord)
	}
	t.Name = r.Name
	return t, nil
}

// basicAuthUsers looks up users in exporter-toolkit's configuration file. The toolkit has already
// checked the password. Like the toolkit, it reads the file on each request, so the file can change
// while the node runs.
type basicAuthUsers struct{ file string }

func (u basicAuthUsers) has(name string) bool {
	if u.file == "" || name == "" {
		return false
	}
	text, err := os.ReadFile(u.file)
	if err != nil {
		return false
	}
	var web struct {
		Users map[string]string `yaml:"basic_auth_users"`
	}
	if yaml.Unmarshal(text, &web) != nil {
		return false
	}
	_, ok := web.Users[name]
	return ok
}

// expiryCollector exports the expiry time of each token that has one. The limit on records also
// limits the number of series.
type expiryCollector struct{ store *Store }

var expiryDesc = prometheus.NewDesc(
	"tocsin_api_token_expiry_timestamp_seconds",
	"Expiry time of an API token, in seconds since the Unix epoch.",
	[]string{"name", "role"}, nil,
)

// Describe implements prometheus.Collector.
func (e expiryCollector) Describe(ch chan<- *prometheus.Desc) { ch <- expiryDesc }

// Collect implements prometheus.Collector.
func (e expiryCollector) Collect(ch chan<- prometheus.Metric) {
	for _, t := range e.store.Tokens() {
		if t.Expires != 0 {
			ch <- prometheus.MustNewConstMetric(expiryDesc, prometheus.GaugeValue, float64(t.Expires)/1000, t.Name, t.Role.String())
		}
	}
}

// A session is a cookie that holds a token's ID, an expiry time, and the token's secret, encrypted
// with a key derived from the hash of that secret. Every node has the hash, so every node accepts
// the cookie, even without a quorum, and no session state is stored.
//
//   - Revoking the token ends its sessions.
//   - The cookie is valid only in the web UI. It does not reveal the secret, because only
//     the nodes have the hash.
//   - A stolen backup contains the hashes, but forging a cookie also takes the secret.
const (
	sessionCookie = "tocsin_session"
	// domainCookie has a different name, or else an older host cookie would survive a sign-out.
	domainCookie = "tocsin_domain_session"
	// sessionTTL is how long a browser stays signed in.
	sessionTTL = 30 * 24 * time.Hour
)

// sessionCipher returns the cipher for the token's session cookies.
func (t *Token) sessionCipher() cipher.AEAD {
	key := hmac.New(sha256.New, t.Hash)
	key.Write([]byte("tocsin session"))
	block, err := aes.NewCipher(key.Sum(nil))
	if err != nil {
		panic("BUG: create AES cipher: " + err.Error())
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic("BUG: create GCM: " + err.Error())
	}
	return aead
}

// newSession returns the value of a session cookie for the token's secret.
func (t *Token) newSession(secret string, expires time.Time) string {
	head := t.ID + "." + strconv.FormatInt(expires.Unix(), 10)
	return head + "." + base64.RawURLEncoding.EncodeToString(t.sessionCipher().Seal(nil, nil, []byte(secret), []byte(head)))
}

// sessionToken returns the token of the request's session cookie, or nil if there is no valid
// cookie.
func (s *Store) sessionToken(n *snapshot, r *http.Request, name string) *Token {
	cookie, err := r.Cookie(name)
	if err != nil {
		return nil
	}
	end := strings.LastIndexByte(cookie.Value, '.')
	id, expires, ok := strings.Cut(cookie.Value[:max(0, end)], ".")
	t := n.byID[id]
	until, err := strconv.ParseInt(expires, 10, 64)
	if !ok || t == nil || err != nil || s.now().Unix() >= until || t.Expired(s.now()) {
		return nil
	}
	sealed, err := base64.RawURLEncoding.DecodeString(cookie.Value[end+1:])
	if err != nil {
		return nil
	}
	secret, err := t.sessionCipher().Open(nil, nil, sealed, []byte(cookie.Value[:end]))
	if err != nil || !t.matches(string(secret)) {
		return nil
	}
	return t
}

// SignIn checks a token's secret and returns a session cookie. Its error is a *model.Error.
func (g *Gate) SignIn(r *http.Request, secret string) (*http.Cookie, error) {
	t, err := g.store.find(g.store.current(), strings.TrimSpace(secret))
	if err != nil {
		denied := badTokenError(err)
		if !g.failures.allow(remoteHost(r)) {
			denied = throttledError()
		}
		g.refused.WithLabelValues(reasonOf(denied)).Inc()
		return nil, denied
	}
	c := g.newCookie(r)
	expires := g.store.now().Add(sessionTTL)
	c.Value, c.MaxAge = t.newSession(strings.TrimSpace(secret), expires), int(sessionTTL.Seconds())
	return c, nil
}

// SignOut returns a cookie that deletes the session cookie.
func (g *Gate) SignOut(r *http.Request) *http.Cookie {
	c := g.newCookie(r)
	c.MaxAge = -1
	return c
}

// newCookie returns a session cookie without a value. It sets no path, so the browser uses the
// directory of the web UI, which may be known only to a proxy.
func (g *Gate) newCookie(r *http.Request) *http.Cookie {
	c := &http.Cookie{
		Name: sessionCookie, HttpOnly: true, SameSite: http.SameSiteLaxMode,
		Secure: r.TLS != nil || strings.EqualFold(r.Header.Get("X-Forwarded-Proto"), "https"),
	}
	// Browsers reject a domain cookie from a host outside that domain, such as an IP address.
	if host := (&url.URL{Host: r.Host}).Hostname(); g.cookieDomain != "" && strings.HasSuffix("."+host, "."+g.cookieDomain) {
		c.Name, c.Domain = domainCookie, g.cookieDomain
	}
	return c
}
