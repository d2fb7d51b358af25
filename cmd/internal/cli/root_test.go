package cli_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestExitCodes(t *testing.T) {
	refusing := newFakeNode(t, map[string]response{
		"GET /api/v2/alerts":            {code: 503, body: `{"message":"no quorum: the cluster has no leader"}`, header: http.Header{"Retry-After": {"2"}}},
		"GET /api/v2/alerts/groups":     {code: 503},
		"GET /api/tocsin/v1/raft/peers": {code: 503},
	})
	for _, c := range []struct {
		args []string
		code int
		err  string
	}{
		{[]string{"version"}, 0, ""},
		{[]string{"--version"}, 0, ""},
		{[]string{"server", "--version"}, 0, ""},
		{[]string{"server", "--help"}, 0, ""},
		{[]string{"alert"}, 0, ""},
		{[]string{"alrt"}, 2, `did you mean alert?`},
		{[]string{"silence", "ad"}, 2, `unknown command "ad" for "tocsin silence"` + "\nHint: did you mean add?"},
		{[]string{"silence", "ad", "DiskFull", "-c", "x"}, 2, `unknown command "ad" for "tocsin silence"` + "\nHint: did you mean add?"},
		{[]string{"alrt", "--address", "x"}, 2, `did you mean alert?`},
		{[]string{"unack", "DiskFull"}, 2, "did you mean `tocsin ack end`?"},
		{[]string{"unsilence", "DiskFull"}, 2, "did you mean `tocsin silence expire`?"},
		{[]string{"silence", "list", "--address", "127.0.0.1:1"}, 1, "check that the node is running"},
		{[]string{"alert", "list", "--address", refusing.URL}, 1, "no quorum"},
		{[]string{"silence", "--no-such"}, 2, "unknown flag: --no-such"},
		{[]string{"status", "now"}, 2, `"now"`},
		{[]string{"alert", "query", "--no-such"}, 2, "unknown flag: --no-such"},
		{[]string{"alert", "query", "-o", "xml"}, 2, `--output must be table, wide or json, not "xml"`},
		{[]string{"alert", "query", "--address", "ftp://x"}, 2, "--address"},
		{[]string{"alert", "query", "a=~("}, 2, "matcher"},
		{[]string{"alert", "add"}, 2, "requires at least one name=value label"},
		{[]string{"silence", "add", "foo"}, 2, "a comment is required\nHint: give the reason with -c"},
		{[]string{"silence", "add", "foo", "-c", "x", "-d", "soon"}, 2, `not a duration such as`},
		{[]string{"alert", "query", "--address", refusing.URL}, 1, "no quorum: the cluster has no leader\nHint: check `tocsin status`, then try again"},
		{[]string{"alert", "query", "--address", "127.0.0.1:1"}, 1, "check that the node is running, or select another node with --address or TOCSIN_ADDRESS"},
		{[]string{"server", "--no-such"}, 1, "unknown flag: --no-such"},
		{[]string{"server", "here"}, 1, `unexpected argument "here"`},
		{[]string{"server", "--data.retention=0s"}, 1, "--data.retention must be greater than 0"},
		{[]string{"server", "--cluster.peer=a"}, 1, `--cluster.peer "a" is not host:port`},
		{[]string{"server", "--log.level=loud"}, 1, "unrecognized log level"},
	} {
		got := run("", c.args...)
		if got.code != c.code || !strings.Contains(got.err, c.err) {
			t.Errorf("tocsin %s: exit code %d, want %d, stderr %q, want substring %q", strings.Join(c.args, " "), got.code, c.code, got.err, c.err)
		}
	}
}
