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
// from the client secret, which every node reads from a file.
//
//   - Any node can finish a sign-in and accepts its session, without a quorum, without the
//     provider, and even after all nodes have lost their data.
//   - A backup does not contain the key.
//   - Changing the client secret ends all sessions.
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
	// Started is a Unix time in seconds.
	Started int64 `json:"started"`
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
func newSealer(clientSecret string, c *config.OIDC) cipher.AEAD {
	key := hmac.New(sha256.New, []byte(clientSecret))
	fmt.Fprintf(key, "tocsin person session %q %q %q %q", c.Issuer, c.ClientID, c.UserClaim, c.GroupsClaim)
	return newCipher(key.Sum(nil))
}

// seal returns the value of a cookie. The purpose keeps one kind of cookie from passing as another.
func (c *configured) seal(purpose string, content any) string {
	var plain bytes.Buffer
	encoder := json.NewEncoder(&plain)
	encoder.SetEscapeHTML(false) // each & in a URL would take six bytes
	if err := encoder.Encode(content); err != nil {
		panic("BUG: a cookie cannot be encoded: " + err.Error())
	}
	return base64.RawURLEncoding.EncodeToString(c.sealer.Seal(nil, nil, plain.Bytes(), []byte(purpose)))
}

// open decodes the named cookie of r into content, and reports whether the cookie is authentic.
func (c *configured) open(r *http.Request, name, purpose string, content any) bool {
	cookie, err := r.Cookie(name)
	if err != nil || c.sealer == nil {
		return false
	}
	sealed, err := base64.RawURLEncoding.DecodeString(cookie.Value)
	if err != nil {
		return false
	}
	plain, err := c.sealer.Open(nil, nil, sealed, []byte(purpose))
	return err == nil && json.Unmarshal(plain, content) == nil
}

// isYoungerThan reports whether less than maxAge has passed since a Unix time in seconds.
func (g *Gate) isYoungerThan(started int64, maxAge time.Duration) bool {
	return g.store.now().Sub(time.Unix(started, 0)).Abs() < maxAge
}

// sessionPerson returns the person of the request's session cookie, if there is a valid one.
func (g *Gate) sessionPerson(c *configured, r *http.Request) (model.Actor, bool) {
	var s personSession
	if !c.open(r, g.newCookie(r).Name, sessionCookie, &s) || !g.isYoungerThan(s.Started, c.OIDC.Valid) {
		return model.Actor{}, false
	}
	return model.Actor{Name: s.Name, Person: true, Groups: s.Groups}, true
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

// signInConfig returns the current access block, or an error if nobody can sign in with a provider.
func (g *Gate) signInConfig() (*configured, error) {
	switch c := g.store.current().configured; {
	case c.provider == nil || g.externalURL == nil:
		return nil, errNoProvider
	case c.sealer == nil:
		return nil, errors.New("this node cannot read access.oidc.client_secret_file; see the node's log")
	default:
		return c, nil
	}
}

// StartSignIn begins a sign-in with the provider. It sets a cookie, and returns the URL to which
// the browser must be redirected. FinishSignIn returns next again. The error is a *model.Error.
func (g *Gate) StartSignIn(w http.ResponseWriter, r *http.Request, next string) (string, error) {
	c, err := g.signInConfig()
	if err != nil {
		return "", g.badPersonError(r, err)
	}
	target, flow, err := c.provider.Start(r.Context(), g.externalURL.JoinPath(CallbackPath).String())
	if err != nil {
		return "", g.badPersonError(r, err)
	}
	if len(next) > maxNextBytes {
		next = ""
	}
	pending := pendingSignIn{Flow: flow, Next: next, Started: g.store.now().Unix()}
	http.SetCookie(w, g.newFlowCookie(r, c.seal(flowCookie, pending), int(flowTTL.Seconds())))
	return target, nil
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
	c, err := g.signInConfig()
	if err != nil {
		return result, err
	}
	var pending pendingSignIn
	query := r.URL.Query()
	if !c.open(r, flowCookie, flowCookie, &pending) || subtle.ConstantTimeCompare([]byte(query.Get("state")), []byte(pending.Flow.State)) != 1 {
		return result, errors.New("this sign-in has expired, or began in another browser or tab; try again")
	}
	http.SetCookie(w, g.newFlowCookie(r, "", -1))
	result.Next = pending.Next
	switch {
	case !g.isYoungerThan(pending.Started, flowTTL):
		return result, errors.New("this sign-in has expired; try again")
	case query.Has("error"):
		return result, fmt.Errorf("the provider responded with the error %.40q: %.200q", query.Get("error"), query.Get("error_description"))
	}
	needsGroups := slices.ContainsFunc(c.Grants, func(g config.Grant) bool { return len(g.Groups) > 0 })
	owner, err := c.provider.Finish(r.Context(), pending.Flow, query.Get("code"), c.clientSecret, needsGroups)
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
		missingGroups = "the provider's UserInfo endpoint did not return the groups of " + owner.Name + ". Try again; the node's log has the cause"
	case !owner.HasGroups && needsGroups:
		missingGroups = fmt.Sprintf("the provider sent no groups for %s in the claim %q. You may be in no group, or in too many for the provider. "+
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
	cookie := g.newCookie(r)
	cookie.Value, cookie.MaxAge = c.seal(sessionCookie, personSession{Name: person.Name, Groups: person.Groups, Started: g.store.now().Unix()}), int(c.OIDC.Valid.Seconds())
	cookie.Secure = cookie.Secure || g.externalURL.Scheme == "https"
	http.SetCookie(w, cookie)
	g.logger.Info("User signed in", "who", person.Name, "from", remoteHost(r))
	return result, nil
}
