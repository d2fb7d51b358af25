package cli_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// A selector causes the same requests as its matchers in separate arguments.
func TestCommandsTakeSelectors(t *testing.T) {
	times := regexp.MustCompile(`"(starts|ends)At":"[^"]*"`)
	requestsOf := func(command string, args ...string) string {
		var mu sync.Mutex
		var requests []string
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			mu.Lock()
			defer mu.Unlock()
			requests = append(requests, r.URL.RequestURI()+times.ReplaceAllString(string(body), ""))
			io.WriteString(w, "null")
		}))
		run("", append(strings.Fields(command+" --address "+server.URL), args...)...)
		server.Close()
		slices.Sort(requests) // some overlap
		return strings.Join(requests, "\n")
	}
	for _, command := range []string{
		"ack", "ack end", "alert add", "alert query", "deliveries", "note add -c x", "resend", "why",
		"silence add --dry-run", "silence expire", "silence next", "silence query", "silence update -c x",
	} {
		want := requestsOf(command, `alertname="Down"`, `job="node"`, `instance="db1"`)
		if got := requestsOf(command, `Down{job="node", instance="db1"}`); got != want || !strings.Contains(got, "db1") {
			t.Errorf("%s: requested %s, want %s", command, got, want)
		}
		if got := requestsOf(command, `alertname="Down"`, "and", `job="node"`, "AND", `instance="db1"`); got != want {
			t.Errorf(`%s with "and": requested %s, want %s`, command, got, want)
		}
	}
}

// Only a selector is parsed. Any other argument is a label whose value is taken literally.
func TestRouteTestLabels(t *testing.T) {
	for arg, want := range map[string][]string{
		`Down{job="node"}`: {"alertname=Down", "job=node"},
		`uri=/a/{id}`:      {`uri=/a/{id}`},
		`dn=CN=a,OU=b`:     {`dn=CN=a,OU=b`},
		`path=C:\new`:      {`path=C:\new`},
		`path=~/x`:         {`path=~/x`},
	} {
		n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/config/routes/test": {body: "{}"}})
		if got := n.run("config", "routes", "test", arg); got.code != 0 || !strings.HasSuffix(n.requests[0].line, url.Values{"label": want}.Encode()) {
			t.Errorf("%s: got %+v after %v, want the labels %q", arg, got, n.requests, want)
		}
	}
}

// A comma between matchers would become part of a value, and env!="prod," matches production.
func TestTrailingComma(t *testing.T) {
	n := newFakeNode(t, map[string]response{"POST /api/v2/alerts": {}})
	for _, command := range []string{"silence add -c x", "silence expire", "ack", "alert query"} {
		got := n.run(append(strings.Fields(command), "env!=prod,", "team=db")...)
		if got.code == 0 || !strings.Contains(got.err, `"prod," ends in a comma`) || len(n.requests) > 0 {
			t.Errorf("%s: got %+v after %v, want a refusal", command, got, n.requests)
		}
	}
	if got := n.run("alert", "add", "Down", "hosts=db1,"); got.code != 0 {
		t.Errorf("alert add: got %+v, want the alert to be posted", got)
	}
}
