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
func (d *fixture) signIn(secret string) *http.Cookie {
	d.t.Helper()
	c, err := d.gate.SignIn(httptest.NewRequest(http.MethodPost, "/sign-in", nil), secret)
	if err != nil {
		d.t.Fatal(err)
	}
	return c
}

func TestSession(t *testing.T) {
	d := newFixture(t, "")
	secret := d.token("ann", access.Operator, 0)
	c := d.signIn(" " + secret + "\n")
	if !c.HttpOnly || c.SameSite != http.SameSiteLaxMode || c.Secure || c.Path != "" {
		t.Errorf("the cookie is %v", c)
	}
	if strings.Contains(c.Value, secret[20:]) {
		t.Error("the secret is in the cookie")
	}
	cookie := c.Name + "=" + c.Value
	d.expect(http.StatusOK, "token:ann", tests, "Cookie", cookie)
	d.expect(http.StatusUnauthorized, "", tests)
	d.expect(http.StatusUnauthorized, "", audits, "Cookie", cookie)
	d.expect(http.StatusOK, access.Anonymous, silences, "Cookie", cookie)
	d.expect(http.StatusUnauthorized, "", tests, "Authorization", "Bearer "+c.Value)

	for name, other := range map[string]string{
		"changed": c.Value[:len(c.Value)-8] + "AAAAAAAA", "later": strings.Replace(c.Value, ".17", ".18", 1), "empty": "", "dots": "..", "half": c.Value[:20],
	} {
		if d.ask(tests, "Cookie", c.Name+"="+other).Code == http.StatusOK {
			t.Errorf("%s: a cookie that nobody got is taken", name)
		}
	}
	// An invalid cookie is ignored, so routes that need no token still work.
	d.expect(http.StatusOK, access.Anonymous, "GET /silences", "Cookie", c.Name+"=old")

	d.now = d.now.Add(31 * 24 * time.Hour)
	d.expect(http.StatusUnauthorized, "", tests, "Cookie", cookie)
	cookie = c.Name + "=" + d.signIn(secret).Value
	d.expect(http.StatusOK, "token:ann", tests, "Cookie", cookie)
	if _, err := d.keys.Revoke(t.Context(), "ann"); err != nil {
		t.Fatal(err)
	}
	d.token("bob", access.Operator, 0)
	d.expect(http.StatusUnauthorized, "", tests, "Cookie", cookie)
}

func TestSignInIsThrottled(t *testing.T) {
	d := newFixture(t, "")
	d.token("ann", access.Operator, 0)
	r := httptest.NewRequest(http.MethodPost, "/sign-in", nil)
	r.Header.Set("X-Forwarded-Proto", "https")
	for range 11 {
		if _, err := d.gate.SignIn(r, "tocsin_guess"); err == nil {
			t.Fatal("a guess is taken")
		}
	}
	if _, err := d.gate.SignIn(r, "tocsin_guess"); !strings.Contains(err.Error(), "too many") {
		t.Error(err)
	}
	if !d.gate.SignOut(r).Secure {
		t.Error("a cookie for TLS may go without")
	}
}
