package httpapi_test

import (
	"net/http"
	"net/url"
	"testing"

	"tocsin/httpapi"
)

func TestCORSIsOffByDefault(t *testing.T) {
	n := newNode(t, nil)
	w := n.do("GET", "/api/v2/status", "", "Origin", "https://evil.example")
	if w.Code != http.StatusOK || w.Header().Get("Access-Control-Allow-Origin") != "" {
		t.Errorf("got %d with %v, want 200 without CORS headers", w.Code, w.Header())
	}
	w = n.do("OPTIONS", "/api/v2/silences", "", "Origin", "https://evil.example", "Access-Control-Request-Method", "POST")
	if w.Code != http.StatusMethodNotAllowed {
		t.Errorf("preflight: got %d with %v, want 405", w.Code, w.Header())
	}
}

// Cross-origin forms need no preflight, so routes that accept more than JSON must check the origin.
func TestCrossOriginFormsAreRejected(t *testing.T) {
	n := newNode(t, nil)
	for _, target := range []string{"/-/reload", "/api/v1/alerts", "/api/tocsin/v1/config"} {
		for _, headers := range [][]string{{"Sec-Fetch-Site", "cross-site"}, {"Origin", "https://evil.example"}} {
			if w := n.do("POST", target, `[]`, headers...); w.Code != http.StatusForbidden {
				t.Errorf("%s with %v: got %d %q, want 403", target, headers, w.Code, w.Body)
			}
		}
	}
	if n.reloads != 0 {
		t.Error("a cross-origin request triggered a reload")
	}
	if w := n.do("POST", "/api/v1/alerts", `[]`); w.Code != http.StatusOK {
		t.Errorf("without browser headers: got %d %q, want 200", w.Code, w.Body)
	}
	if w := n.do("POST", "/-/reload", "", "Origin", "http://example.com"); w.Code != http.StatusOK {
		t.Errorf("same origin: got %d %q, want 200", w.Code, w.Body)
	}
}

func TestAllowedOrigins(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) { o.Web.CORSOrigin = `https://.*\.example\.com` })
	for origin, allowed := range map[string]bool{
		"https://a.example.com": true, "https://a.example.com.evil.net": false, "http://a.example.com": false,
	} {
		w := n.do("OPTIONS", "/api/v2/silences", "", "Origin", origin, "Access-Control-Request-Method", "POST", "Access-Control-Request-Headers", "content-type")
		if got := w.Header().Get("Access-Control-Allow-Origin") == origin; got != allowed {
			t.Errorf("%s: preflight = %d with %v, want origin allowed: %t", origin, w.Code, w.Header(), allowed)
		}
		if allowed && (w.Code != http.StatusNoContent || w.Header().Get("Access-Control-Allow-Methods") != "GET,POST,DELETE" ||
			w.Header().Get("Access-Control-Max-Age") != "600" || w.Header().Get("Access-Control-Allow-Headers") != "content-type") {
			t.Errorf("%s: preflight = %d with %v, want 204 with the allowed methods, headers and max age", origin, w.Code, w.Header())
		}
		w = n.do("POST", "/api/v2/alerts", "[]", "Origin", origin)
		if got := w.Header().Get("Access-Control-Allow-Origin") == origin; got != allowed || w.Code != http.StatusOK {
			t.Errorf("%s: POST = %d with %v, want 200 and origin allowed: %t", origin, w.Code, w.Header(), allowed)
		}
	}
	w := n.do("POST", "/api/tocsin/v1/config", "{}", "Origin", "https://a.example.com", "Sec-Fetch-Site", "same-site")
	if w.Code != http.StatusForbidden {
		t.Errorf("outside API v2: got %d, want 403", w.Code)
	}
}

// Over plain HTTP, browsers send no Sec-Fetch-Site, and a proxy may rewrite Host.
func TestOwnFormsBehindAProxy(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) { o.Web.ExternalURL = &url.URL{Scheme: "http", Host: "alerts.test:8080"} })
	for _, c := range []struct {
		want    int
		headers []string
	}{
		{http.StatusOK, []string{"Origin", "http://alerts.test:8080"}},
		{http.StatusOK, []string{"Origin", "http://other.test", "X-Forwarded-Host", "other.test, inner.test"}},
		{http.StatusForbidden, []string{"Origin", "http://alerts.test:9090"}},
		{http.StatusForbidden, []string{"Origin", "http://evil.test", "X-Forwarded-Host", "alerts.test:8080"}},
		{http.StatusForbidden, []string{"Origin", "null"}},
		{http.StatusForbidden, []string{"Origin", "https://other.test", "X-Forwarded-Host", "other.test", "Sec-Fetch-Site", "cross-site"}},
	} {
		if w := n.do("POST", "/-/reload", "", c.headers...); w.Code != c.want {
			t.Errorf("%v: got %d %q, want %d", c.headers, w.Code, w.Body, c.want)
		}
	}
	if got := n.do("GET", "/sign-in", "").Header().Get("Referrer-Policy"); got != "same-origin" {
		t.Errorf("Referrer-Policy = %q, want same-origin, so that browsers send Origin with form posts", got)
	}
}
