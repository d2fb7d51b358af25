package httpapi_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"tocsin/cmd/tocsin/docs"
	"tocsin/httpapi"
)

func TestRoutePrefixKeepsTheQuery(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) { o.Web.RoutePrefix = "/am" })
	for from, want := range map[string]string{"/?q=a%3Db": "/am?q=a%3Db", "/am?q=a%3Db": "/am/?q=a%3Db", "/am": "/am/"} {
		if got := n.do("GET", from, "").Header().Get("Location"); got != want {
			t.Errorf("%s redirects to %q, want %q", from, got, want)
		}
	}
}

func TestDocsOfferToSignIn(t *testing.T) {
	for role, want := range map[string]bool{"none": true, "viewer": true, "operator": false} {
		n := newNode(t, func(o *httpapi.Options) { o.Docs = docs.HTML })
		n.extensions = []byte("access: {anonymous: " + role + "}")
		header, _, _ := strings.Cut(n.do("GET", "/docs/operate", "").Body.String(), "</header>")
		if got := strings.Contains(header, `href="../sign-in"`); got != want {
			t.Errorf("anonymous role %s: the header offers to sign in: %t, want %t", role, got, want)
		}
	}
}

func TestDocs(t *testing.T) {
	n := newNode(t, func(o *httpapi.Options) { o.Docs, o.Web.RoutePrefix = docs.HTML, "/am" })
	if w := n.do("GET", "/am/docs", ""); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `href="docs/operate"`) {
		t.Errorf("got %d %s, want the table of contents", w.Code, w.Body)
	}
	if w := n.do("GET", "/am/docs/operate", ""); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `<h1 id="`) {
		t.Errorf("got %d %s, want the topic", w.Code, w.Body)
	}
	// This response has only the links of the frame, which must all lead out of docs/.
	w := n.do("GET", "/am/docs/nothing", "")
	if w.Code != http.StatusNotFound || !strings.Contains(w.Body.String(), "All topics") {
		t.Errorf("got %d %s, want 404 with a link to the table of contents", w.Code, w.Body)
	}
	for _, link := range regexp.MustCompile(`(?:href|src|action)="[^#][^"]*"`).FindAllString(w.Body.String(), -1) {
		if !strings.Contains(link, `="../`) {
			t.Errorf("%s does not start with ../", link)
		}
	}
}
