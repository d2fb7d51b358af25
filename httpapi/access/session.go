package access

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// A session is a token in a browser's cookie, so that somebody signs in once. The cookie
// has the token's ID, when it expires, and the secret, sealed with a key that comes from
// the hash of the secret. Every node has that hash, so every node takes the cookie, also
// without a quorum, and nothing is stored.
//
//   - Revoking the token ends its sessions.
//   - Who steals the cookie has no token for the API from it: opening the seal takes the
//     hash, which only the nodes have.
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
// a *Refusal.
func (g *Gate) SignIn(r *http.Request, secret string) (*http.Cookie, error) {
	t, err := g.keys.find(g.keys.current(), strings.TrimSpace(secret))
	if err != nil {
		refusal := badToken(err)
		if !g.failures.take(address(r)) {
			refusal = throttled()
		}
		g.refused.WithLabelValues(refusal.reason).Inc()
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
