package access

import (
	"bytes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/access/sso"
)

// A person's session, and a sign-in in progress, exist only as sealed cookies. The key is derived
// from the client secret, which every node reads from a file, and from the cluster's link secret.
//
//   - Any member can finish a sign-in and accepts its session, without a quorum and without the
//     provider.
//   - Neither a backup nor the client secret is enough to forge a session.
//   - Changing the client secret or rotating the cluster key ends all sessions.
//
// The session holds the person's groups, not their roles, so a change of the grants applies at once.
const (
	// StartPath and CallbackPath are the routes at which a sign-in with the provider begins and ends.
	StartPath    = "/sign-in-oidc"
	CallbackPath = "/sign-in-callback"

	flowCookie = "tocsin_sign_in"
	// flowTTL is how long a person may take at the provider.
	flowTTL = 10 * time.Minute
	// maxNextBytes keeps the flow's cookie within the 4,096 bytes that browsers accept.
	maxNextBytes = 2048
)

// personSession is the content of a person's session cookie.
type personSession struct {
	// Name and Groups are those of the person's model.Actor.
	Name   string `json:"name"`
	Groups string `json:"groups"`
	// Started and Ends are Unix times in seconds. A longer OIDC.Valid must not extend a session,
	// because its sign-out is kept only until Ends.
	Started int64 `json:"started"`
	Ends    int64 `json:"ends"`
}

// pendingSignIn is the content of flowCookie.
type pendingSignIn struct {
	Flow sso.Flow `json:"flow"`
	Next string   `json:"next"`
	// Started is a Unix time in seconds.
	Started int64 `json:"started"`
}

// newSealer returns the cipher for the cookies of people. The key includes every setting that gives
// the names in a session their meaning.
func newSealer(clientSecret string, clusterSecret []byte, c *config.OIDC) cipher.AEAD {
	key := hmac.New(sha256.New, []byte(clientSecret))
	fmt.Fprintf(key, "tocsin person session %q %q %q %q %q", clusterSecret, c.Issuer, c.ClientID, c.UserClaim, c.GroupsClaim)
	return newCipher(key.Sum(nil))
}

// seal returns the value of a cookie. The purpose keeps one kind of cookie from passing as another.
func (n *snapshot) seal(purpose string, content any) string {
	var plain bytes.Buffer
	encoder := json.NewEncoder(&plain)
	encoder.SetEscapeHTML(false) // each & in a URL would take six bytes
	if err := encoder.Encode(content); err != nil {
		panic("BUG: a cookie cannot be encoded: " + err.Error())
	}
	return base64.RawURLEncoding.EncodeToString(n.sealer.Seal(nil, nil, plain.Bytes(), []byte(purpose)))
}

// open decodes the named cookie of r into content. It returns the sealed bytes, or nil unless the cookie
// is authentic.
func (n *snapshot) open(r *http.Request, name, purpose string, content any) []byte {
	cookie, err := r.Cookie(name)
	if err != nil || n.sealer == nil {
		return nil
	}
	sealed, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	if err != nil {
		return nil
	}
	if plain, err := n.sealer.Open(nil, nil, sealed, []byte(purpose)); err != nil || json.Unmarshal(plain, content) != nil {
		return nil
	}
	return sealed
}

// isYoungerThan reports whether less than maxAge has passed since a Unix time in seconds.
func (g *Gate) isYoungerThan(started int64, maxAge time.Duration) bool {
	return g.store.now().Sub(time.Unix(started, 0)).Abs() < maxAge
}

// sessionPerson returns the person and the session of the request's cookie, if there is a valid one.
func (g *Gate) sessionPerson(snap *snapshot, r *http.Request) (model.Actor, session, bool) {
	var s personSession
	sealed := snap.open(r, g.newCookie(r).Name, sessionCookie, &s)
	if sealed == nil || !g.isYoungerThan(s.Started, snap.configured.OIDC.Valid) || g.store.now().Unix() >= s.Ends {
		return model.Actor{}, session{}, false
	}
	found := newSessionOf(s.Name, sealed, s.Ends)
	return model.Actor{Name: s.Name, Person: true, Groups: s.Groups}, found, !g.store.isSignedOut(snap, found)
}

// ProviderLink returns the host name of the sign-in provider, and the URL that starts a sign-in and
// then leads to the view next. Both are empty if there is no provider. The URL is below the
// external URL, because the provider sends the browser back there, and the cookie must be there too.
func (g *Gate) ProviderLink(next string) (provider, link string) {
	c := g.store.current().configured
	if c.OIDC == nil || g.externalURL == nil {
		return "", ""
	}
	issuer, err := url.Parse(c.OIDC.Issuer)
	if err != nil {
		return "", ""
	}
	return issuer.Hostname(), g.externalURL.JoinPath(StartPath).String() + "?" + url.Values{"next": {next}}.Encode()
}

var errNoProvider = errors.New("single sign-on is not configured")

// signInConfig returns the current snapshot, or an error if nobody can sign in with a provider.
func (g *Gate) signInConfig() (*snapshot, error) {
	switch snap := g.store.current(); {
	case snap.configured.provider == nil || g.externalURL == nil:
		return nil, errNoProvider
	case snap.sealer == nil:
		return nil, errors.New("this node cannot read access.oidc.client_secret_file; see the node's log")
	default:
		return snap, nil
	}
}

// StartSignIn begins a sign-in with the provider. It sets a cookie, and returns the URL to which
// the browser must be redirected. FinishSignIn returns next again. The error is a *model.Error.
func (g *Gate) StartSignIn(w http.ResponseWriter, r *http.Request, next string) (string, error) {
	snap, err := g.signInConfig()
	if err != nil {
		return "", g.badPersonError(r, err)
	}
	target, flow, err := snap.configured.provider.Start(r.Context(),
		g.externalURL.JoinPath(CallbackPath).String(), snap.configured.needsGroups())
	if err != nil {
		return "", g.badPersonError(r, err)
	}
	if len(next) > maxNextBytes {
		next = ""
	}
	pending := pendingSignIn{Flow: flow, Next: next, Started: g.store.now().Unix()}
	http.SetCookie(w, g.newFlowCookie(r, snap.seal(flowCookie, pending), int(flowTTL.Seconds())))
	return target, nil
}

// needsGroups reports whether a grant depends on a person's groups.
func (c *configured) needsGroups() bool {
	return slices.ContainsFunc(c.Grants, func(g config.Grant) bool { return len(g.Groups) > 0 })
}

// newFlowCookie returns the cookie of a sign-in in progress. maxAge is as in http.Cookie.
func (g *Gate) newFlowCookie(r *http.Request, value string, maxAge int) *http.Cookie {
	c := g.newCookie(r)
	c.Name = flowCookie
	c.Domain = ""
	c.Value = value
	c.MaxAge = maxAge
	c.Secure = c.Secure || g.externalURL.Scheme == "https"
	return c
}

// SignInResult is the outcome of a sign-in with the provider.
type SignInResult struct {
	// Next is the argument of StartSignIn. It comes from the browser, so it may point anywhere.
	Next string
	// Warning is a sentence for a person who is signed in, but may have fewer roles than expected.
	Warning string
}

// FinishSignIn handles the browser's return from the provider, and sets the session cookie. The
// error is a *model.Error. The result has Next set even then, if it is known.
func (g *Gate) FinishSignIn(w http.ResponseWriter, r *http.Request) (SignInResult, error) {
	result, err := g.finishSignIn(w, r)
	if err == nil {
		return result, nil
	}
	denied, ok := errors.AsType[*model.Error](err)
	if !ok {
		denied = g.badPersonError(r, err)
	}
	g.refused.WithLabelValues(reasonOf(denied)).Inc()
	if g.logThrottle.allow(remoteHost(r)) {
		g.logger.Warn("Sign-in failed", "from", remoteHost(r), "err", denied.Message)
	}
	return result, denied
}

func (g *Gate) finishSignIn(w http.ResponseWriter, r *http.Request) (result SignInResult, err error) {
	snap, err := g.signInConfig()
	if err != nil {
		return result, err
	}
	var pending pendingSignIn
	c, query := snap.configured, r.URL.Query()
	if snap.open(r, flowCookie, flowCookie, &pending) == nil ||
		subtle.ConstantTimeCompare([]byte(query.Get("state")), []byte(pending.Flow.State)) != 1 {
		return result, errors.New("this sign-in has expired, or began in another browser or tab; try again")
	}
	http.SetCookie(w, g.newFlowCookie(r, "", -1))
	result.Next = pending.Next
	switch {
	case !g.isYoungerThan(pending.Started, flowTTL):
		return result, errors.New("this sign-in has expired; try again")
	case query.Get("error") == "invalid_scope":
		return result, fmt.Errorf("the provider rejected a scope (invalid_scope): %.200q; an administrator must allow it for Tocsin's client, "+
			"or list only the allowed scopes in `access.oidc.scopes`", query.Get("error_description"))
	case query.Has("error"):
		return result, fmt.Errorf("the provider responded with the error %.40q: %.200q", query.Get("error"), query.Get("error_description"))
	}
	owner, err := c.provider.Finish(r.Context(), pending.Flow, query.Get("code"), c.clientSecret, c.needsGroups())
	if err != nil {
		return result, err
	}
	person, err := c.newPerson(owner.Name, owner.Groups)
	if err != nil {
		return result, err
	}
	var missingGroups string
	switch {
	case owner.GroupsErr != nil:
		g.logger.Warn("Failed to fetch a user's groups", "who", person.Name, "err", owner.GroupsErr)
		missingGroups = "the provider's UserInfo endpoint did not return the groups of " + owner.Name +
			". Try again; the node's log has the cause"
	case !owner.HasGroups && c.needsGroups():
		missingGroups = fmt.Sprintf("the provider sent no groups for %s in the claim %q. "+
			"You may be in no group, or in too many for the provider. "+
			"Otherwise an administrator must change `access.oidc.scopes` or `groups_claim`", owner.Name, c.OIDC.GroupsClaim)
	}
	if missingGroups != "" {
		result.Warning = "You are signed in, but " + missingGroups + "."
	}
	if len(c.grantsOf(person)) == 0 {
		denied := noGrantError(person)
		if missingGroups != "" {
			denied.Message = missingGroups
		}
		return SignInResult{Next: result.Next}, denied
	}
	g.endSession(r)
	cookie, now := g.newCookie(r), g.store.now()
	content := personSession{Name: person.Name, Groups: person.Groups, Started: now.Unix(), Ends: now.Add(c.OIDC.Valid).Unix()}
	cookie.Value, cookie.MaxAge = snap.seal(sessionCookie, content), int(c.OIDC.Valid.Seconds())
	cookie.Secure = cookie.Secure || g.externalURL.Scheme == "https"
	http.SetCookie(w, cookie)
	g.logger.Info("User signed in", "who", person.Name, "from", remoteHost(r))
	return result, nil
}
