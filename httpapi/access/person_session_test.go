package access_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/oauth2-proxy/mockoidc"

	"tocsin/httpapi/access"
)

// provider is an OpenID Connect provider for a fixture.
type provider struct {
	*mockoidc.MockOIDC
	fx       *fixture
	requests atomic.Int32
	// intercept, if set, is called before each request is handled.
	intercept atomic.Pointer[func(*http.Request)]
	// crashes makes the token endpoint fail once, and refuse the code as used afterwards.
	crashes, crashed atomic.Bool
}

const oidcConfig = `access:
  anonymous: none
  oidc: {issuer: %q, client_id: tocsin, client_secret_file: oidc, audiences: [grafana]}
  grants: [{groups: [sre], role: operator}%s]`

func newProvider(t *testing.T) (*fixture, *provider) {
	t.Helper()
	m, err := mockoidc.NewServer(nil)
	if err != nil {
		t.Fatal(err)
	}
	fx := newFixture(t, "")
	fx.now = time.Now()
	p := &provider{MockOIDC: m, fx: fx}
	m.ClientID, m.ClientSecret = "tocsin", fileSecret
	m.AddMiddleware(func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			p.requests.Add(1)
			if f := p.intercept.Load(); f != nil {
				(*f)(r)
			}
			switch {
			case !p.crashes.Load() || r.URL.Path != mockoidc.TokenEndpoint:
				next.ServeHTTP(w, r)
			case p.crashed.Swap(true):
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(http.StatusBadRequest)
				fmt.Fprint(w, `{"error":"invalid_grant"}`)
			default:
				w.WriteHeader(http.StatusInternalServerError)
			}
		})
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m.Start(l, nil)
	t.Cleanup(func() { m.Server.Close() })
	fx.writeSecret("oidc", fileSecret)
	fx.configure(fmt.Sprintf(oidcConfig, m.Issuer(), ""))
	return fx, p
}

// visit starts a sign-in as ann, and returns the request with which the browser comes back. change
// may modify the parameters that the provider receives.
func (p *provider) visit(change func(url.Values), groups ...string) *http.Request {
	p.fx.t.Helper()
	return p.visitAs(&mockoidc.MockUser{Subject: "1", Email: "ann@example.com", EmailVerified: true, Groups: groups}, change)
}

// visitAs is like visit for any user.
func (p *provider) visitAs(user mockoidc.User, change func(url.Values)) *http.Request {
	t := p.fx.t
	t.Helper()
	started := httptest.NewRecorder()
	target, err := p.fx.gate.StartSignIn(started, httptest.NewRequest(http.MethodGet, access.StartPath, nil), "ack?q=a")
	if err != nil {
		t.Fatal(err)
	}
	r, w := httptest.NewRequest(http.MethodGet, target, nil), httptest.NewRecorder()
	if q := r.URL.Query(); change != nil {
		change(q)
		r.URL.RawQuery = q.Encode()
	}
	p.QueueUser(user)
	p.Authorize(w, r)
	if location := w.Header().Get("Location"); !strings.HasPrefix(location, "https://tocsin.example.com/sign-in-callback?") {
		t.Fatalf("the provider redirects to %q: %s", location, w.Body)
	}
	back := httptest.NewRequest(http.MethodGet, w.Header().Get("Location"), nil)
	back.AddCookie(started.Result().Cookies()[0])
	return back
}

// finish ends a sign-in, and returns the session cookie as name=value, or "".
func (fx *fixture) finish(r *http.Request) (cookie string, result access.SignInResult, err error) {
	w := httptest.NewRecorder()
	result, err = fx.gate.FinishSignIn(w, r)
	for _, c := range w.Result().Cookies() {
		if !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteLaxMode {
			fx.t.Errorf("cookie = %v, want HttpOnly, Secure and SameSite=Lax", c)
		}
		if c.Value != "" {
			cookie = c.Name + "=" + c.Value
		}
	}
	return cookie, result, err
}

func TestPersonSession(t *testing.T) {
	fx, p := newProvider(t)
	back := p.visit(nil, "other", "sre")
	cookie, result, err := fx.finish(back)
	if err != nil || result != (access.SignInResult{Next: "ack?q=a"}) || len(fx.records.Audit()) > 0 {
		t.Fatalf("FinishSignIn = %+v, %v, and wrote %q", result, err, fx.records.Audit())
	}
	if again, _, err := fx.finish(back); again != "" || err == nil {
		t.Error("a code can be used twice")
	}
	p.Server.Close()
	fx.expect(200, "user:ann@example.com", postReceiverTest, "Cookie", cookie)
	fx.expect(401, "", getAlerts, "Cookie", cookie)
	fx.expect(401, "", postReceiverTest, "Cookie", cookie[:len(cookie)-8]+"AAAAAAAA")
	fx.expect(401, "", postReceiverTest, "Cookie", "tocsin_session="+back.Cookies()[0].Value)

	fx.configure(strings.Replace(fmt.Sprintf(oidcConfig, p.Issuer(), ""), "operator", "viewer", 1))
	fx.expect(403, "", postReceiverTest, "Cookie", cookie)
	fx.now = fx.now.Add(11 * time.Hour)
	fx.expect(200, "user:ann@example.com", "GET /silences", "Cookie", cookie)
	if _, err := fx.gate.StartSignIn(httptest.NewRecorder(), back, ""); err == nil || strings.Contains(err.Error(), p.Server.Addr) {
		t.Errorf("signing in while the provider is down: got %v, want an error without details", err)
	}

	fx.writeSecret("oidc", fileSecret+"2")
	fx.now = fx.now.Add(time.Minute)
	fx.expect(401, "", "GET /silences", "Cookie", cookie)
	fx.writeSecret("oidc", fileSecret)
	fx.now = fx.now.Add(time.Minute)
	fx.expect(200, "user:ann@example.com", "GET /silences", "Cookie", cookie)
	fx.now = fx.now.Add(time.Hour)
	fx.expect(401, "", "GET /silences", "Cookie", cookie)
}

func TestFailedSignIns(t *testing.T) {
	fx, p := newProvider(t)
	set := func(key, value string) func(url.Values) { return func(q url.Values) { q.Set(key, value) } }
	wantFailure := func(r *http.Request, want string) {
		t.Helper()
		if cookie, _, err := fx.finish(r); cookie != "" || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("FinishSignIn = %q, %v, want no cookie and %q", cookie, err, want)
		}
	}
	wantFailure(p.visit(set("state", "forged"), "sre"), "another browser")
	wantFailure(p.visit(set("nonce", "forged"), "sre"), "another sign-in")
	wantFailure(p.visit(set("code_challenge", "forged"), "sre"), "code has expired")
	wantFailure(p.visit(set("scope", "openid groups"), "sre"), `no claim "email"`)
	wantFailure(p.visit(nil, "other"), "ann@example.com is in no group")
	wantFailure(p.visit(nil), `the provider sent no groups for ann@example.com in the claim "groups"`)

	r := p.visit(nil, "sre")
	r.Header.Del("Cookie")
	wantFailure(r, "another browser")
	r = p.visit(nil, "sre")
	r.URL.RawQuery += "&error=access_denied"
	wantFailure(r, "access_denied")

	fx.configure(fmt.Sprintf(oidcConfig, p.Issuer(), ", {role: viewer}"))
	if cookie, result, err := fx.finish(p.visit(nil)); cookie == "" || !strings.Contains(result.Warning, "sent no groups") {
		t.Errorf("without groups, but with a grant for everyone: got %+v, %v, want a session and a warning", result, err)
	}

	r = p.visit(nil, "sre")
	fx.now = fx.now.Add(10 * time.Minute)
	wantFailure(r, "this sign-in has expired")
	fx.writeSecret("oidc", "wrong-"+fileSecret)
	fx.now = fx.now.Add(time.Minute)
	wantFailure(p.visit(nil, "sre"), "check access.oidc.client_id and client_secret_file")
	if strings.Contains(fx.log.String(), fileSecret) {
		t.Errorf("the client secret is in the log:\n%s", fx.log.String())
	}
}

func TestTokenEndpointFails(t *testing.T) {
	fx, p := newProvider(t)
	p.crashes.Store(true)
	if _, _, err := fx.finish(p.visit(nil, "sre")); err == nil || !strings.Contains(err.Error(), "try again later") || !strings.Contains(fx.log.String(), "status 500") {
		t.Errorf("FinishSignIn = %v, want an outage, with its status in the log:\n%s", err, fx.log.String())
	}
}

// splitUser is a user whose ID token and UserInfo response differ.
type splitUser struct {
	mockoidc.MockUser
	// info is the UserInfo response. If it is empty, the request fails.
	info string
}

func (u *splitUser) Userinfo([]string) ([]byte, error) {
	if u.info == "" {
		return nil, errors.New("out of order")
	}
	return []byte(u.info), nil
}

func TestClaimsFromUserInfo(t *testing.T) {
	fx, p := newProvider(t)
	for name, c := range map[string]struct {
		email   string   // in the ID token
		groups  []string // in the ID token
		info    string
		wantErr string
	}{
		"groups":              {email: "ann", info: `{"sub":"1","email":"other","groups":["sre"]}`},
		"name and groups":     {info: `{"sub":"1","email":"ann","groups":["sre"]}`},
		"name":                {groups: []string{"sre"}, info: `{"sub":"1","email":"ann","groups":["other"]}`},
		"not needed":          {email: "ann", groups: []string{"sre"}},
		"unverified address":  {info: `{"sub":"1","email":"ann","email_verified":false,"groups":["sre"]}`, wantErr: "not verified"},
		"name of another":     {info: `{"sub":"2","email":"ann","groups":["sre"]}`, wantErr: "another user"},
		"groups of another":   {email: "ann", info: `{"sub":"2","groups":["sre"]}`, wantErr: "UserInfo endpoint"},
		"failure for a name":  {wantErr: "unavailable"},
		"failure for a group": {email: "ann", wantErr: "UserInfo endpoint"},
	} {
		user := &splitUser{mockoidc.MockUser{Subject: "1", Email: c.email, EmailVerified: true, Groups: c.groups}, c.info}
		cookie, _, err := fx.finish(p.visitAs(user, nil))
		switch {
		case c.wantErr == "" && err == nil:
			fx.expect(200, "user:ann", postReceiverTest, "Cookie", cookie)
		case c.wantErr == "" || cookie != "" || !strings.Contains(fmt.Sprint(err), c.wantErr):
			t.Errorf("%s: FinishSignIn = %q, %v, want the error %q", name, cookie, err, c.wantErr)
		}
	}

	fx.configure(fmt.Sprintf(oidcConfig, p.Issuer(), ", {role: viewer}"))
	user := &splitUser{MockUser: mockoidc.MockUser{Subject: "1", Email: "ann"}}
	if cookie, result, err := fx.finish(p.visitAs(user, nil)); cookie == "" || !strings.Contains(result.Warning, "UserInfo endpoint") {
		t.Errorf("with a failing endpoint and a grant for everyone: got %+v, %v, want a session and a warning", result, err)
	}
}

func TestRepeatedCallbackDoesNotBlockSignIns(t *testing.T) {
	fx, p := newProvider(t)
	wrong := p.visit(func(q url.Values) { q.Set("code_challenge", "forged") }, "sre")
	valid := p.visit(nil, "sre")
	for range 50 {
		if _, _, err := fx.finish(wrong); err == nil || strings.Contains(err.Error(), "unavailable") {
			t.Fatalf("FinishSignIn = %v, want the provider's rejection", err)
		}
	}
	if cookie, _, err := fx.finish(valid); cookie == "" {
		t.Errorf("FinishSignIn = %v, want a session", err)
	}
}

// bearer returns the Authorization header for a JWT with valid claims, overridden by changes.
func (p *provider) bearer(changes jwt.MapClaims) string {
	claims := jwt.MapClaims{"iss": p.Issuer(), "aud": "grafana", "exp": p.fx.now.Add(time.Hour).Unix(), "sub": "ci", "email": "ann", "groups": []string{"sre"}}
	maps.Copy(claims, changes)
	signed, err := p.Keypair.SignJWT(claims)
	if err != nil {
		p.fx.t.Fatal(err)
	}
	return "Bearer " + signed
}

func TestJWTAsBearer(t *testing.T) {
	fx, p := newProvider(t)
	valid := p.bearer(nil)
	fx.expect(200, "user:ann", postSilence, "Authorization", valid)
	fx.expect(200, "user:ci", postSilence, "Authorization", p.bearer(jwt.MapClaims{"email": nil, "aud": []string{"x", "grafana"}, "groups": "sre"}))
	fx.expect(403, "", postConfig, "Authorization", valid)
	fx.expect(403, "", getAlerts, "Authorization", p.bearer(jwt.MapClaims{"groups": nil}))
	parts := strings.Split(valid, ".")
	for _, bad := range []string{
		p.bearer(jwt.MapClaims{"aud": "other"}),
		p.bearer(jwt.MapClaims{"iss": "https://other"}),
		p.bearer(jwt.MapClaims{"exp": fx.now.Unix() - 1}),
		p.bearer(jwt.MapClaims{"exp": nil}),
		p.bearer(jwt.MapClaims{"email_verified": false}),
		parts[0] + "." + strings.Split(p.bearer(jwt.MapClaims{"email": "boss"}), ".")[1] + "." + parts[2],
		"Bearer " + base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + parts[1] + ".",
	} {
		fx.expect(401, "", getAlerts, "Authorization", bad)
	}
	if n := p.requests.Load(); n != 2 {
		t.Errorf("the provider got %d requests, want one for the discovery document and one for the keys", n)
	}

	// A new key is fetched when it is first used, and replaces the old one.
	keys, err := mockoidc.RandomKeypair(2048)
	if err != nil {
		t.Fatal(err)
	}
	p.Keypair, fx.now = keys, fx.now.Add(time.Minute)
	fx.expect(200, "user:ann", getAlerts, "Authorization", p.bearer(nil))
	fx.expect(401, "", getAlerts, "Authorization", valid)

	p.Server.Close()
	fx.now = fx.now.Add(time.Hour)
	fx.configure(fmt.Sprintf(oidcConfig, p.Issuer(), ", {role: viewer}"))
	fx.expect(200, "user:ann", getAlerts, "Authorization", p.bearer(nil))
}

// Browser sign-in alone accepts no bearer JWT, not even one that names Tocsin's client ID.
func TestBearerJWTsAreOptIn(t *testing.T) {
	fx, p := newProvider(t)
	fx.configure(strings.Replace(fmt.Sprintf(oidcConfig, p.Issuer(), ""), ", audiences: [grafana]", "", 1))
	for _, audience := range []any{"tocsin", []string{"tocsin", "account"}, "grafana", nil} {
		fx.expect(401, "", getAlerts, "Authorization", p.bearer(jwt.MapClaims{"aud": audience, "azp": "wiki"}))
	}
	if n := p.requests.Load(); n != 0 {
		t.Errorf("the provider got %d requests, want none", n)
	}
}

// A provider that hangs ties up only a few requests, and no alerts.
func TestHungProvider(t *testing.T) {
	fx, p := newProvider(t)
	fx.configure(strings.Replace(fmt.Sprintf(oidcConfig, p.Issuer(), ""), "none", "ingest", 1))
	release := make(chan struct{})
	p.intercept.Store(new(func(*http.Request) { <-release }))
	const callers, mayWait = 10, 4
	results := make(chan error, callers)
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			_, err := fx.gate.StartSignIn(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil), "")
			results <- err
		})
	}
	for range callers - mayWait {
		if <-results == nil {
			t.Error("a sign-in started although the provider hangs")
		}
	}
	fx.expect(200, "anonymous", postAlerts, "Authorization", p.bearer(nil))
	if len(results) > 0 {
		t.Errorf("fewer than %d callers waited for the provider", mayWait)
	}
	close(release)
	wg.Wait()
}

// The browser must not be sent to an endpoint that is missing, or that exposes the password.
func TestUnusableAuthorizationEndpoint(t *testing.T) {
	keys, err := mockoidc.DefaultKeypair()
	if err != nil {
		t.Fatal(err)
	}
	jwks, _ := keys.JWKS()
	for endpoint, usable := range map[string]bool{"https://id/auth": true, "http://id/auth": false, "": false} {
		issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/keys" {
				w.Write(jwks)
				return
			}
			fmt.Fprintf(w, `{"issuer":"https://%s","jwks_uri":"https://%[1]s/keys","authorization_endpoint":%q}`, r.Host, endpoint)
		}))
		t.Cleanup(issuer.Close)
		fx := newFixture(t, "")
		fx.writeSecret("oidc", fileSecret)
		fx.configure(strings.Replace(fmt.Sprintf(oidcConfig, issuer.URL, ""), "audiences: [grafana]", "http_config: {tls_config: {insecure_skip_verify: true}}", 1))
		target, err := fx.gate.StartSignIn(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, access.StartPath, nil), "")
		if (err == nil) != usable {
			t.Errorf("with the endpoint %q, StartSignIn = %q, %v", endpoint, target, err)
		}
	}
}

// Keycloak lists the scopes of all clients, and rejects those of another client.
func TestGroupsScopeOnlyIfAGrantNeedsIt(t *testing.T) {
	fx, p := newProvider(t)
	wantScope := func(want string) {
		t.Helper()
		p.visit(func(q url.Values) {
			if got := q.Get("scope"); got != want {
				t.Errorf("scope = %q, want %q", got, want)
			}
		})
	}
	wantScope("openid email profile groups")
	fx.configure(strings.Replace(fmt.Sprintf(oidcConfig, p.Issuer(), ""), "groups: [sre], ", "", 1))
	wantScope("openid email profile")

	r := p.visit(nil)
	r.URL.RawQuery += "&error=invalid_scope"
	if _, _, err := fx.finish(r); err == nil || !strings.Contains(err.Error(), "access.oidc.scopes") {
		t.Errorf("after invalid_scope: got %v, want an error that names the setting", err)
	}
}
