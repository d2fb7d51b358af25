package cli_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// TestNoSecondClusterIsFounded: a backup founds no cluster beside the one that it
// is of, as long as one of its nodes says that it lives.
func TestNoSecondClusterIsFounded(t *testing.T) {
	n := newNode(t, map[string]answer{
		"GET /api/tocsin/v1/status": {body: `{"cluster":{"id":"c1","quorum":{"held":true,"reachable":2,"voters":3}}}`},
	})
	dir := t.TempDir()
	file := filepath.Join(dir, "backup")
	living := command.PutNode{Node: model.Node{ID: "n2", Name: "node2", API: strings.TrimPrefix(n.URL, "http://")}}
	if err := os.WriteFile(file, aBackup(t, living), 0o600); err != nil {
		t.Fatal(err)
	}
	got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data")
	if got.code != 1 || !strings.Contains(got.err, "the cluster has a quorum: node node2") || !strings.Contains(got.err, "--cluster.peer") {
		t.Error(got)
	}
	if left, err := os.ReadDir(dir + "/data"); err != nil || len(left) > 0 {
		t.Errorf("the folder holds %v, %v", left, err)
	}
	n.answers["GET /api/tocsin/v1/status"] = answer{body: `{"cluster":{"id":"c1","quorum":{"held":false,"reachable":1,"voters":3}}}`}
	if got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data"); got.code != 1 || !strings.Contains(got.err, "node2") || !strings.Contains(got.err, "runs without a quorum: stop it first") {
		t.Error(got)
	}
	if got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data", "--force"); got.code != 0 || !strings.Contains(got.err, "runs without a quorum") {
		t.Error(got)
	}
}

// TestAMemberThatOnlyListens: one that answers no people, but listens for the other
// nodes, is not dead. Its API takes connections and says nothing, so the question
// lasts as long as it may.
func TestAMemberThatOnlyListens(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	api, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "backup")
	living := command.PutNode{Node: model.Node{ID: "n2", Name: "node2", Raft: l.Addr().String(), API: api.Addr().String()}}
	if err := os.WriteFile(file, aBackup(t, living), 0o600); err != nil {
		t.Fatal(err)
	}
	got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data")
	if got.code != 1 || !strings.Contains(got.err, "node2") || !strings.Contains(got.err, "somebody listens on its port between nodes, "+l.Addr().String()) {
		t.Error(got)
	}
	if err := errors.Join(l.Close(), api.Close()); err != nil {
		t.Fatal(err)
	}
	if got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data"); got.code != 0 || !strings.Contains(got.err, "no answer from node1, node2: make sure that they are stopped") {
		t.Error(got)
	}
}
