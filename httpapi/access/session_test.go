package access_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tocsin/httpapi/access"
)

// signIn returns the session cookie for a secret.
func (fx *fixture) signIn(secret string) *http.Cookie {
	fx.t.Helper()
	c, err := fx.gate.SignIn(httptest.NewRequest(http.MethodPost, "/sign-in", nil), secret)
	if err != nil {
		fx.t.Fatal(err)
	}
	return c
}

func TestSession(t *testing.T) {
	fx := newFixture(t, "")
	secret := fx.token("ann", access.Operator, 0)
	c := fx.signIn(" " + secret + "\n")
	if !c.HttpOnly || c.SameSite != http.SameSiteLaxMode || c.Secure || c.Path != "" {
		t.Errorf("cookie = %v, want HttpOnly and SameSite=Lax, without Secure or Path", c)
	}
	if strings.Contains(c.Value, secret[20:]) {
		t.Error("the secret is in the cookie")
	}
	cookie := c.Name + "=" + c.Value
	fx.expect(http.StatusOK, "token:ann", postReceiverTest, "Cookie", cookie)
	fx.expect(http.StatusUnauthorized, "", postReceiverTest)
	fx.expect(http.StatusUnauthorized, "", getAudit, "Cookie", cookie)
	fx.expect(http.StatusOK, access.Anonymous, postSilence, "Cookie", cookie)
	fx.expect(http.StatusUnauthorized, "", postReceiverTest, "Authorization", "Bearer "+c.Value)

	for name, forged := range map[string]string{
		"changed": c.Value[:len(c.Value)-8] + "AAAAAAAA", "later": strings.Replace(c.Value, ".17", ".18", 1), "empty": "", "dots": "..", "half": c.Value[:20],
	} {
		if fx.send(postReceiverTest, "Cookie", c.Name+"="+forged).Code == http.StatusOK {
			t.Errorf("%s: a forged cookie was accepted", name)
		}
	}
	// An invalid cookie is ignored, so routes that need no token still work.
	fx.expect(http.StatusOK, access.Anonymous, "GET /silences", "Cookie", c.Name+"=old")

	fx.now = fx.now.Add(31 * 24 * time.Hour)
	fx.expect(http.StatusUnauthorized, "", postReceiverTest, "Cookie", cookie)
	cookie = c.Name + "=" + fx.signIn(secret).Value
	fx.expect(http.StatusOK, "token:ann", postReceiverTest, "Cookie", cookie)
	if _, err := fx.store.Revoke(t.Context(), "ann"); err != nil {
		t.Fatal(err)
	}
	fx.token("bob", access.Operator, 0)
	fx.expect(http.StatusUnauthorized, "", postReceiverTest, "Cookie", cookie)
}

func TestSignInIsThrottled(t *testing.T) {
	fx := newFixture(t, "")
	fx.token("ann", access.Operator, 0)
	r := httptest.NewRequest(http.MethodPost, "/sign-in", nil)
	r.Header.Set("X-Forwarded-Proto", "https")
	for range 11 {
		if _, err := fx.gate.SignIn(r, "tocsin_guess"); err == nil {
			t.Fatal("SignIn accepted an invalid token")
		}
	}
	if _, err := fx.gate.SignIn(r, "tocsin_guess"); !strings.Contains(err.Error(), "too many") {
		t.Error(err)
	}
	if c, _ := fx.gate.SignOut(r); !c.Secure {
		t.Error("the cookie of an HTTPS request lacks the Secure attribute")
	}
}

func TestSessionEndsWhenTokenExpires(t *testing.T) {
	fx := newFixture(t, "")
	c := fx.signIn(fx.token("ann", access.Operator, time.Hour))
	cookie := c.Name + "=" + c.Value
	fx.now = fx.now.Add(59 * time.Minute)
	fx.expect(http.StatusOK, "token:ann", postReceiverTest, "Cookie", cookie)
	fx.now = fx.now.Add(2 * time.Minute)
	fx.expect(http.StatusUnauthorized, "", postReceiverTest, "Cookie", cookie)
}

// A backup holds each token's hash, which is enough to encrypt a cookie.
func TestSessionCannotBeForgedFromHash(t *testing.T) {
	fx := newFixture(t, "")
	secret := fx.token("ann", access.Operator, 0)
	id := fx.store.Tokens()[0].ID
	cookieWith := func(secret string) string {
		return "tocsin_session=" + fx.store.SealSession(id, secret)
	}
	fx.expect(http.StatusOK, "token:ann", postReceiverTest, "Cookie", cookieWith(secret))
	fx.expect(http.StatusUnauthorized, "", postReceiverTest, "Cookie", cookieWith("tocsin_guess"))
}

func TestTokenThatMayNotViewCannotSignIn(t *testing.T) {
	fx := newFixture(t, "")
	_, err := fx.gate.SignIn(httptest.NewRequest(http.MethodPost, "/sign-in", nil), fx.token("prometheus", access.Ingest, 0))
	if err == nil || !strings.Contains(err.Error(), "you have the ingest role") {
		t.Errorf("SignIn() = %v, want a refusal that names the role", err)
	}
}

// A browser would keep the password, and so stay signed in after a sign-out.
func TestBrowserIsNotAskedForAPassword(t *testing.T) {
	fx := newFixture(t, "")
	fx.token("boss", access.Admin, 0)
	w := fx.send(getAudit, "Accept", "text/html,*/*")
	if got := strings.Join(w.Header().Values("WWW-Authenticate"), "; "); w.Code != http.StatusUnauthorized || strings.Contains(got, "Basic") {
		t.Errorf("got %d with the challenges %q, want 401 without Basic", w.Code, got)
	}
}
