package cli_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cluster/nodeauth"
	"tocsin/cmd/internal/cli"
	"tocsin/fsm/model"
)

// The command follows a join through the node's restart, and lists the refused imports.
func TestRaftJoinAwaitsOutcome(t *testing.T) {
	var requests atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var got model.JoinRequest
		if err := json.NewDecoder(r.Body).Decode(&got); err != nil || got != (model.JoinRequest{Address: "node1:9094", ImportToken: "secret"}) {
			t.Errorf("request: got %+v, %v; want the default port and the import token", got, err)
		}
		result := model.JoinResult{Pending: true}
		switch requests.Add(1) {
		case 2:
			panic(http.ErrAbortHandler) // the node restarts
		case 3:
			result = model.JoinResult{Message: "nothing to do", Import: &model.JoinImport{
				Cluster: "c1", Silences: 2, ConfigVersion: 7, ConfigChanged: true,
				Refused: []model.RefusedImport{{Kind: "silence", ID: "s1", Reason: "denied"}},
			}}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result)
	}))
	defer node.Close()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out, errOut strings.Builder
	code := cli.Main([]string{"raft", "join", "node1", "--address", node.URL, "--import-token-file", token}, cli.Streams{Out: &out, Err: &errOut})
	for _, want := range []string{"member of cluster c1 now", "2 silences", "version 7 of the cluster (replaces", "s1", "denied", "--import-token-file"} {
		if code != 0 || !strings.Contains(out.String(), want) {
			t.Fatalf("exit code %d, want %q in:\n%s%s", code, want, &out, &errOut)
		}
	}
}

// --token-file is the API token for every command, including the one that also takes a join token.
func TestRaftJoinTokenFlags(t *testing.T) {
	joinToken := nodeauth.NewToken(time.Time{}).Text()
	dir := writeFiles(t, "api", "api-secret\n", "join", joinToken+"\n")
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var got model.JoinRequest
		if err := json.NewDecoder(r.Body).Decode(&got); err != nil || got.Token != joinToken {
			t.Errorf("request: got %+v, %v; want the join token", got, err)
		}
		if got := r.Header.Get("Authorization"); got != "Bearer api-secret" {
			t.Errorf("Authorization = %q, want the API token", got)
		}
		_ = json.NewEncoder(w).Encode(model.JoinResult{Message: "joined"})
	}))
	defer node.Close()
	got := run("", "raft", "join", "node1", "--address", node.URL,
		"--token-file", filepath.Join(dir, "api"), "--join-token-file", filepath.Join(dir, "join"))
	if got.code != 0 || got.out != "joined\n" {
		t.Errorf("got %+v, want the node's message", got)
	}
}
