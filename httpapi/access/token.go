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

// Token lets somebody use the HTTP API. It is kept as a record, with the hash of
// its secret; the secret itself is known to its owner only.
type Token struct {
	// Name is for people, and unique.
	Name string `json:"-"`
	// ID is the part of the secret by which its token is found.
	ID   string `json:"id"`
	Hash []byte `json:"hash"`
	Role Role   `json:"role"`
	// Team keeps what it changes to one team; empty: to none.
	Team string `json:"team,omitempty"`
	// Created and Expires are milliseconds since the epoch; Expires 0 = never.
	Created   model.Millis `json:"created"`
	Expires   model.Millis `json:"expires,omitempty"`
	CreatedBy string       `json:"created_by,omitempty"`
}

const (
	secretPrefix = "tocsin_"
	idBytes      = 6
	secretBytes  = 32
)

// secretLength is that of a whole secret: prefix, ID, an underscore, the rest.
var secretLength = len(secretPrefix) + hex.EncodedLen(idBytes) + 1 + base64.RawURLEncoding.EncodedLen(secretBytes)

// tokenName keeps names readable wherever they are shown.
var tokenName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

// Errors of tokens.
var (
	// ErrTokenName says that a token cannot have this name.
	ErrTokenName = errors.New("a token's name has 1 to 64 letters, digits, dots, dashes, underscores and at-signs, and begins with a letter or a digit")
	// ErrTokenRecord says that a record is no token of this program.
	ErrTokenRecord = errors.New("not the record of a token")
)

// mint makes a secret and the token that knows its hash.
func mint(name string, role Role) (secret string, t Token) {
	random := make([]byte, idBytes+secretBytes)
	rand.Read(random) // never fails
	id := hex.EncodeToString(random[:idBytes])
	secret = secretPrefix + id + "_" + base64.RawURLEncoding.EncodeToString(random[idBytes:])
	return secret, Token{Name: name, ID: id, Hash: hashOf(secret), Role: role}
}

func hashOf(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

// idOf is the ID in a secret; false if it is no secret of ours.
func idOf(secret string) (string, bool) {
	rest, ok := strings.CutPrefix(secret, secretPrefix)
	id, _, cut := strings.Cut(rest, "_")
	return id, ok && cut && len(secret) == secretLength && len(id) == hex.EncodedLen(idBytes)
}

// is reports whether secret is the token's, in a time that does not reveal how
// much of it is.
func (t *Token) is(secret string) bool {
	return subtle.ConstantTimeCompare(t.Hash, hashOf(secret)) == 1
}

// Expired reports whether the token is over at now.
func (t *Token) Expired(now time.Time) bool {
	return t.Expires != 0 && now.UnixMilli() >= int64(t.Expires)
}

func (t *Token) body() []byte {
	b, err := json.Marshal(t)
	if err != nil {
		panic("BUG: a token cannot be encoded: " + err.Error())
	}
	return b
}

func tokenOf(r model.Record) (Token, error) {
	var t Token
	if err := json.Unmarshal(r.Body, &t); err != nil || t.ID == "" || len(t.Hash) != sha256.Size {
		return Token{}, fmt.Errorf("token %q: %w", r.Name, ErrTokenRecord)
	}
	t.Name = r.Name
	return t, nil
}

// users are those of the web configuration, whose passwords exporter-toolkit has
// checked before a request comes here. The file is read at each use, as
// exporter-toolkit does, so that it may be changed while the node runs.
type users struct{ file string }

func (u users) has(name string) bool {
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

// expiries reports when tokens expire, as the records say at each scrape. Tokens for
// ever have none. There are at most as many series as there are records of a kind.
type expiries struct{ keys *Keys }

var expiryDesc = prometheus.NewDesc(
	"tocsin_api_token_expiry_timestamp_seconds",
	"When an API token expires, in seconds since the epoch.",
	[]string{"name", "role"}, nil,
)

// Describe is for the registry.
func (e expiries) Describe(ch chan<- *prometheus.Desc) { ch <- expiryDesc }

// Collect is for the registry.
func (e expiries) Collect(ch chan<- prometheus.Metric) {
	for _, t := range e.keys.Tokens() {
		if t.Expires != 0 {
			ch <- prometheus.MustNewConstMetric(expiryDesc, prometheus.GaugeValue, float64(t.Expires)/1000, t.Name, t.Role.String())
		}
	}
}

// A session is a token in a browser's cookie, so that somebody signs in once. The cookie
// has the token's ID, when it expires, and the secret, sealed with a key that comes from
// the hash of the secret. Every node has that hash, so every node takes the cookie, also
// without a quorum, and nothing is stored.
//
//   - Revoking the token ends its sessions.
//   - The cookie counts in the web UI only, and yields no token for the API: opening the seal
//     takes the hash, which only the nodes have.
//   - Who steals a backup, and so the hashes, can make no cookie: that takes the secret.

const (
	sessionCookie = "tocsin_session"
	// domainCookie has a name of its own: else a host's older cookie would outlive a sign-out.
	domainCookie = "tocsin_domain_session"
	// sessionTTL is how long a browser stays signed in.
	sessionTTL = 30 * 24 * time.Hour
)

// sealer encrypts and signs what is in the cookies of a token.
func (t *Token) sealer() cipher.AEAD {
	key := hmac.New(sha256.New, t.Hash)
	key.Write([]byte("tocsin session"))
	block, err := aes.NewCipher(key.Sum(nil))
	if err != nil {
		panic("BUG: a SHA-256 is a key of AES: " + err.Error())
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic("BUG: AES has GCM: " + err.Error())
	}
	return aead
}

// session is the value of a cookie for the token's secret.
func (t *Token) session(secret string, expires time.Time) string {
	head := t.ID + "." + strconv.FormatInt(expires.Unix(), 10)
	return head + "." + base64.RawURLEncoding.EncodeToString(t.sealer().Seal(nil, nil, []byte(secret), []byte(head)))
}

// resume is the token of a request's cookie; nil if there is none that counts.
func (k *Keys) resume(n *known, r *http.Request, name string) *Token {
	cookie, err := r.Cookie(name)
	if err != nil {
		return nil
	}
	end := strings.LastIndexByte(cookie.Value, '.')
	id, expires, ok := strings.Cut(cookie.Value[:max(0, end)], ".")
	t := n.byID[id]
	until, err := strconv.ParseInt(expires, 10, 64)
	if !ok || t == nil || err != nil || k.now().Unix() >= until || t.Expired(k.now()) {
		return nil
	}
	sealed, err := base64.RawURLEncoding.DecodeString(cookie.Value[end+1:])
	if err != nil {
		return nil
	}
	secret, err := t.sealer().Open(nil, nil, sealed, []byte(cookie.Value[:end]))
	if err != nil || !t.is(string(secret)) {
		return nil
	}
	return t
}

// SignIn is the cookie that has a browser signed in with a token's secret. Its error is
// a *model.Error.
func (g *Gate) SignIn(r *http.Request, secret string) (*http.Cookie, error) {
	t, err := g.keys.find(g.keys.current(), strings.TrimSpace(secret))
	if err != nil {
		refusal := badToken(err)
		if !g.failures.take(address(r)) {
			refusal = throttled()
		}
		g.refused.WithLabelValues(reasonOf(refusal)).Inc()
		return nil, refusal
	}
	c := g.cookie(r)
	expires := g.keys.now().Add(sessionTTL)
	c.Value, c.MaxAge = t.session(strings.TrimSpace(secret), expires), int(sessionTTL.Seconds())
	return c, nil
}

// SignOut is the cookie that has a browser forget the other one.
func (g *Gate) SignOut(r *http.Request) *http.Cookie {
	c := g.cookie(r)
	c.MaxAge = -1
	return c
}

// cookie is that of a session, without a value. It has no path: the browser takes that of the
// pages, which only a proxy may know.
func (g *Gate) cookie(r *http.Request) *http.Cookie {
	c := &http.Cookie{
		Name: sessionCookie, HttpOnly: true, SameSite: http.SameSiteLaxMode,
		Secure: r.TLS != nil || strings.EqualFold(r.Header.Get("X-Forwarded-Proto"), "https"),
	}
	// A browser refuses the cookie of a domain from a host outside of it, such as an address.
	if host := (&url.URL{Host: r.Host}).Hostname(); g.domain != "" && strings.HasSuffix("."+host, "."+g.domain) {
		c.Name, c.Domain = domainCookie, g.domain
	}
	return c
}
