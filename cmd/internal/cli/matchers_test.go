package cli_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A selector causes the same requests as its matchers in separate arguments.
func TestCommandsTakeSelectors(t *testing.T) {
	requestsOf := func(command string, args ...string) string {
		var requests strings.Builder
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.WriteString(r.URL.RequestURI())
			io.Copy(&requests, r.Body)
			io.WriteString(w, "null")
		}))
		run("", append(strings.Fields(command+" --address "+server.URL), args...)...)
		server.Close()
		return requests.String()
	}
	for _, command := range []string{
		"ack", "ack end", "alert add", "alert query", "config routes test", "deliveries", "note add -c x", "why",
		"silence add --dry-run", "silence expire", "silence next", "silence query", "silence update -c x",
	} {
		want := requestsOf(command, `alertname="Down"`, `job="node"`, `instance="db1"`)
		if got := requestsOf(command, `Down{job="node", instance="db1"}`); got != want || !strings.Contains(got, "db1") {
			t.Errorf("%s: requested %s, want %s", command, got, want)
		}
	}
}
