package cli_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/diff"

	"tocsin/cmd/internal/cli"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// TestMain makes the output independent of this machine's time zone.
func TestMain(m *testing.M) {
	os.Setenv("TZ", "UTC")
	os.Exit(m.Run())
}

// result is the exit code and output of a command.
type result struct {
	code     int
	out, err string
}

// progressLine matches what a command prints each second while it waits.
var progressLine = regexp.MustCompile(`(?m)^.* \(\d+ s\)\n`)

// run runs a command line with the given standard input. It drops the progress lines, which depend
// on how busy the machine is.
func run(stdin string, args ...string) result {
	var out, errs bytes.Buffer
	code := cli.Main(args, cli.Streams{In: strings.NewReader(stdin), Out: &out, Err: &errs})
	return result{code, out.String(), progressLine.ReplaceAllString(errs.String(), "")}
}

// fakeNode serves canned responses and records the requests that it receives.
type fakeNode struct {
	t         *testing.T
	responses map[string]response // by "METHOD /path"
	mu        sync.Mutex          // guards requests while a command runs
	requests  []request
	*httptest.Server
}

type response struct {
	code   int
	body   string
	header http.Header
}

type request struct {
	line string
	body string
}

func newFakeNode(t *testing.T, responses map[string]response) *fakeNode {
	t.Helper()
	n := &fakeNode{t: t, responses: responses}
	if _, ok := responses["GET /api/v2/alerts"]; ok && responses["GET /api/tocsin/v1/acks"].body == "" {
		responses["GET /api/tocsin/v1/acks"] = response{body: `{"acks":[]}`}
	}
	n.Server = httptest.NewServer(http.HandlerFunc(n.serve))
	t.Cleanup(n.Close)
	return n
}

// hasReceived reports whether one of the requests has the line.
func (n *fakeNode) hasReceived(line string) bool {
	return slices.ContainsFunc(n.requests, func(r request) bool { return r.line == line })
}

func (n *fakeNode) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		n.t.Error(err)
	}
	route := r.Method + " " + r.URL.Path
	n.mu.Lock()
	n.requests = append(n.requests, request{r.Method + " " + r.URL.RequestURI(), string(body)})
	n.mu.Unlock()
	a, ok := n.responses[route]
	if !ok {
		n.t.Errorf("unexpected request %s", route)
		http.NotFound(w, r)
		return
	}
	for name, values := range a.header {
		w.Header()[name] = values
	}
	w.Header().Set("Content-Type", "application/json")
	if a.code != 0 {
		w.WriteHeader(a.code)
	}
	io.WriteString(w, a.body)
}

// run runs a command against the node.
func (n *fakeNode) run(args ...string) result {
	return run("", append(args, "--address", n.URL)...)
}

// writes returns the number of requests other than GET and plans that the node has received.
func (n *fakeNode) writes() (count int) {
	for _, r := range n.requests {
		if !strings.HasPrefix(r.line, "GET ") && r.line != planRoute {
			count++
		}
	}
	return count
}

// golden compares got with testdata/name.
func golden(t *testing.T, name, got string) {
	t.Helper()
	file := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs (go test -update rewrites it):\n%s", file, diff.Diff(file, want, "got", []byte(got)))
	}
}

// assertJSON fails the test unless got and want are equivalent JSON.
func assertJSON(t *testing.T, got, want string) {
	t.Helper()
	var g, w any
	if err := json.Unmarshal([]byte(got), &g); err != nil {
		t.Fatalf("%v: %s", err, got)
	}
	if err := json.Unmarshal([]byte(want), &w); err != nil {
		t.Fatal(err)
	}
	gb, _ := json.Marshal(g)
	wb, _ := json.Marshal(w)
	if !bytes.Equal(gb, wb) {
		t.Errorf("got JSON\n%s, want\n%s", gb, wb)
	}
}

// writeFiles creates a temporary directory from pairs of file name and content.
func writeFiles(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, files[i])), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, files[i]), []byte(files[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
