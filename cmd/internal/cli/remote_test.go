package cli_test

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNoQuorumHintNamesVoters(t *testing.T) {
	for alive, want := range map[string]string{
		"1":    "start 2 of these nodes: node2, node3, node4, node5; until then, see `tocsin help failures`",
		"12":   "start node3 or node4 or node5; until then, see `tocsin help failures`",
		"123":  "check `tocsin status`",
		"1234": "check `tocsin status`",
	} {
		var peers []string
		for _, i := range "12345" {
			peers = append(peers, fmt.Sprintf(`{"id":"n%c","name":"node%c","voter":true,"alive":%t}`, i, i, strings.ContainsRune(alive, i)))
		}
		n := newFakeNode(t, map[string]response{
			"POST /api/v2/silences":         {code: 503, body: `"no quorum: the cluster has no leader"`},
			"GET /api/tocsin/v1/raft/peers": {body: `{"peers":[` + strings.Join(peers, ",") + `]}`},
		})
		if got := n.run("silence", "add", "DiskFull", "-c", "x"); got.code != 1 || !strings.Contains(got.err, "no quorum: the cluster has no leader\nHint: "+want) {
			t.Errorf("alive %s: %+v, want %q", alive, got, want)
		}
	}
}

// The token is sent as a bearer token, or in X-Tocsin-Token if the address uses basic
// authentication. It is never sent to the target of a redirect.
func TestTokenFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("  tocsin_x_y\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var got []http.Header
	redirectTo := ""
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got = append(got, r.Header)
		if redirectTo != "" {
			http.Redirect(w, r, redirectTo, http.StatusFound)
			return
		}
		w.Write([]byte(`{"tokens":[]}`))
	})
	one, two := httptest.NewServer(handler), httptest.NewServer(handler)
	defer one.Close()
	defer two.Close()
	withUser := strings.Replace(one.URL, "http://", "http://u:p@", 1)
	for _, address := range []string{one.URL, withUser} {
		if r := run("", "token", "list", "--address", address, "--token-file", file); r.code != 0 {
			t.Fatalf("got %+v, want success", r)
		}
	}
	if got[0].Get("Authorization") != "Bearer tocsin_x_y" || got[0].Get("X-Tocsin-Token") != "" {
		t.Errorf("without basic authentication: headers %v, want a bearer token only", got[0])
	}
	if !strings.HasPrefix(got[1].Get("Authorization"), "Basic ") || got[1].Get("X-Tocsin-Token") != "tocsin_x_y" {
		t.Errorf("with basic authentication: headers %v, want the token in X-Tocsin-Token", got[1])
	}
	t.Setenv("TOCSIN_TOKEN_FILE", file)
	if r := run("", "token", "list", "--address", one.URL); r.code != 0 || got[2].Get("Authorization") != "Bearer tocsin_x_y" {
		t.Errorf("with TOCSIN_TOKEN_FILE: got %+v %v, want the token sent", r, got[2])
	}
	redirectTo = two.URL
	if r := run("", "token", "list", "--address", withUser); r.code == 0 || len(got) != 4 {
		t.Errorf("followed a redirect to another host: %+v, %d requests", r, len(got))
	}
	for _, bad := range []string{"", "two words", "a\nb"} {
		if err := os.WriteFile(file, []byte(bad), 0o600); err != nil {
			t.Fatal(err)
		}
		if r := run("", "token", "list", "--address", one.URL); r.code != 1 || !strings.Contains(r.err, "token create") || len(got) != 4 {
			t.Errorf("%q: got %+v, want a hint to create a token and no request (requests so far: %d, want 4)", bad, r, len(got))
		}
	}
}

// The admin socket in the data directory is used unless an address is given.
func TestAdminSocketIsDefault(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TOCSIN_ADDRESS", "")
	if err := os.Mkdir("data", 0o700); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("unix", "data/admin.sock")
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host != "localhost" {
			t.Errorf("got host %s, want localhost", r.Host)
		}
		w.Write([]byte(`{"tokens":[{"name":"on-socket"}]}`))
	})}
	done := make(chan struct{})
	go func() { defer close(done); srv.Serve(l) }()
	const want = "on-socket"
	if r := run("", "token", "list"); r.code != 0 || !strings.Contains(r.out, want) {
		t.Errorf("got %+v, want the response from the admin socket", r)
	}
	path, err := filepath.Abs("data/admin.sock")
	if err != nil {
		t.Fatal(err)
	}
	if r := run("", "token", "list", "--address", "unix://"+path); r.code != 0 || !strings.Contains(r.out, want) {
		t.Errorf("explicit socket address: got %+v, want the response from the admin socket", r)
	}
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/tokens": {body: `{"tokens":[{"name":"on-network"}]}`}})
	if r := n.run("token", "list"); !strings.Contains(r.out, "on-network") {
		t.Errorf("another address was given: got %+v, want the response from that address", r)
	}
	t.Setenv("TOCSIN_ADDRESS", n.URL)
	if r := run("", "token", "list"); !strings.Contains(r.out, "on-network") {
		t.Errorf("another address is in the environment: got %+v, want the response from that address", r)
	}
	if err := srv.Close(); err != nil {
		t.Error(err)
	}
	<-done
	if r := run("", "token", "list", "--address", "unix://"+path); r.code != 1 || !strings.Contains(r.err, path) {
		t.Errorf("a dead socket: got %+v, want an error that names the socket", r)
	}
}

// On a node, TOCSIN_ADDRESS leads to the admin socket only if it lists that node.
func TestAddressVariableOnNode(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TOCSIN_TOKEN_FILE", "")
	if err := errors.Join(os.Mkdir("data", 0o700), os.WriteFile("token", []byte("tocsin_x_y"), 0o600)); err != nil {
		t.Fatal(err)
	}
	deny := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/-/quorum" {
			http.Error(w, "denied", http.StatusForbidden)
		}
	})
	local, other := httptest.NewServer(deny), httptest.NewServer(deny)
	defer local.Close()
	defer other.Close()
	socket := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"peers":[{"api_address":%q},{"self":true,"api_address":%q}]}`, other.Listener.Addr(), local.Listener.Addr())
	}))
	socket.Listener.Close()
	var err error
	if socket.Listener, err = net.Listen("unix", "data/admin.sock"); err != nil {
		t.Fatal(err)
	}
	socket.Start()
	defer socket.Close()

	both := other.URL + "," + local.Listener.Addr().String()
	for _, c := range []struct {
		variable, args string
		want           string // in the output of a failed command, or "" for success
	}{
		{both, "token list", ""},
		{both, "config reload", ""},
		{local.URL, "doctor", ""},
		{other.URL, "token list", "Hint: TOCSIN_ADDRESS sent this command to " + other.URL},
		{other.URL, "doctor", "access: TOCSIN_ADDRESS sent this command to " + other.URL},
		{other.URL + ",127.0.0.1:1", "config reload", "overrides TOCSIN_ADDRESS"},
		{both, "token list --token-file token", "denied"},
		{both, "token list --address " + both, "denied"},
		{"http://ann:secret@" + local.Listener.Addr().String(), "token list", "denied"},
	} {
		t.Setenv("TOCSIN_ADDRESS", c.variable)
		got := run("", strings.Fields(c.args)...)
		if (got.code == 0) != (c.want == "") || !strings.Contains(got.out+got.err, c.want) {
			t.Errorf("TOCSIN_ADDRESS=%s tocsin %s: got %+v, want %q", c.variable, c.args, got, c.want)
		}
	}
}

func TestTokenOnAdminSocketIsNamed(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TOCSIN_TOKEN_FILE", "token")
	if err := os.WriteFile("token", []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("unix", "admin.sock")
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })}
	done := make(chan struct{})
	go func() { defer close(done); srv.Serve(l) }()
	defer func() { srv.Close(); <-done }()
	if r := run("", "token", "list", "--address", "unix://admin.sock"); !strings.Contains(r.err, "unset TOCSIN_TOKEN_FILE") {
		t.Errorf("got %+v, want a hint that names the variable", r)
	}
}
