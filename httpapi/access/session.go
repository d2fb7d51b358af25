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

// A session is a cookie that holds a token's ID, an expiry time, and the token's encrypted secret.
// The encryption key is derived from the hash of the secret. Every node has that hash, so every
// node accepts the cookie, even without a quorum, and only sign-outs are stored.
//
//   - Revoking the token ends its sessions, and so does a rotation of the cluster key.
//   - The cookie is valid only in the web UI. It does not reveal the secret, because only
//     the nodes have the hash.
//   - A stolen backup contains the hashes, but forging a cookie also requires the secret.
const (
	sessionCookie = "tocsin_session"
	// domainCookie replaces sessionCookie if the cookie is shared by a whole domain. It needs its
	// own name, because otherwise an older cookie for a single host would keep the browser signed
	// in after a sign-out.
	domainCookie = "tocsin_domain_session"
	// sessionTTL is how long a browser stays signed in.
	sessionTTL = 30 * 24 * time.Hour
)

// sessionCipher returns the cipher for the token's session cookies, given snapshot.sessionEpoch.
func (t *Token) sessionCipher(epoch []byte) cipher.AEAD {
	key := hmac.New(sha256.New, t.Hash)
	key.Write([]byte("tocsin session"))
	key.Write(epoch)
	return newCipher(key.Sum(nil))
}

// newCipher returns AES-GCM with random nonces, for a key of 32 bytes.
func newCipher(key []byte) cipher.AEAD {
	block, err := aes.NewCipher(key)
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
func (t *Token) newSession(secret string, epoch []byte, expires time.Time) string {
	head := t.ID + "." + strconv.FormatInt(expires.Unix(), 10)
	return head + "." + base64.RawURLEncoding.EncodeToString(t.sessionCipher(epoch).Seal(nil, nil, []byte(secret), []byte(head)))
}

// sessionToken returns the token and the session of the request's cookie. The token is nil if there is
// no valid cookie.
func (s *Store) sessionToken(snap *snapshot, r *http.Request, name string) (*Token, session) {
	cookie, err := r.Cookie(name)
	if err != nil {
		return nil, session{}
	}
	end := strings.LastIndexByte(cookie.Value, '.')
	id, expires, ok := strings.Cut(cookie.Value[:max(0, end)], ".")
	t := snap.byID[id]
	until, err := strconv.ParseInt(expires, 10, 64)
	if !ok || t == nil || err != nil || s.now().Unix() >= until || t.Expired(s.now()) {
		return nil, session{}
	}
	sealed, err := base64.RawURLEncoding.DecodeString(cookie.Value[end+1:])
	if err != nil {
		return nil, session{}
	}
	secret, err := t.sessionCipher(snap.sessionEpoch).Open(nil, nil, sealed, []byte(cookie.Value[:end]))
	found := newSessionOf(t.ID, sealed, until)
	if err != nil || !t.matches(string(secret)) || s.isSignedOut(snap, found) {
		return nil, session{}
	}
	return t, found
}

// SignIn checks a token's secret and returns a session cookie, which replaces the request's session.
// Its error is a *model.Error.
func (g *Gate) SignIn(r *http.Request, secret string) (*http.Cookie, error) {
	snap := g.store.current()
	t, err := g.store.find(snap, strings.TrimSpace(secret))
	if err != nil {
		denied := badTokenError(err)
		if !g.failures.allow(remoteHost(r)) {
			denied = throttledError()
		}
		g.refused.WithLabelValues(reasonOf(denied)).Inc()
		return nil, denied
	}
	if !t.Role.Allows(Viewer) {
		return nil, wrongRoleError(tokenCaller(t), Viewer)
	}
	g.endSession(r)
	c := g.newCookie(r)
	expires := g.store.now().Add(sessionTTL)
	c.Value = t.newSession(strings.TrimSpace(secret), snap.sessionEpoch, expires)
	c.MaxAge = int(sessionTTL.Seconds())
	return c, nil
}

// newCookie returns a session cookie without a value. It leaves Path empty, because a proxy may
// serve the web UI under a path that the node does not know. The browser then defaults to the
// directory of the request's URL.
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
