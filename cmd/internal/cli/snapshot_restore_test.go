package cli_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// A backup must not bootstrap a second cluster while a member of the original is running.
func TestRestoreRejectsRunningCluster(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/status": {body: `{"cluster":{"id":"c1","quorum":{"held":true,"reachable":2,"voters":3}}}`},
	})
	dir := t.TempDir()
	file := filepath.Join(dir, "backup")
	member := command.PutNode{Node: model.Node{ID: "n2", Name: "node2", API: strings.TrimPrefix(n.URL, "http://")}}
	if err := os.WriteFile(file, newBackup(t, member), 0o600); err != nil {
		t.Fatal(err)
	}
	got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data")
	if got.code != 1 || !strings.Contains(got.err, "the cluster has a quorum: node node2") || !strings.Contains(got.err, "tocsin help nodes") {
		t.Errorf("got %+v, want an error that the cluster has a quorum", got)
	}
	if entries, err := os.ReadDir(dir + "/data"); err != nil || len(entries) > 0 {
		t.Errorf("the directory holds %v, %v; want it empty", entries, err)
	}
	n.responses["GET /api/tocsin/v1/status"] = response{body: `{"cluster":{"id":"c2","origin":{"cluster_id":"c1"},"quorum":{"held":true,"reachable":1,"voters":1}}}`}
	if got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data"); got.code != 1 || !strings.Contains(got.err, "has already continued as cluster c2") {
		t.Errorf("got %+v, want an error that node2 was recovered", got)
	}
	n.responses["GET /api/tocsin/v1/status"] = response{body: `{"cluster":{"id":"c1","quorum":{"held":false,"reachable":1,"voters":3}}}`}
	if got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data"); got.code != 1 || !strings.Contains(got.err, "node2") || !strings.Contains(got.err, "is running without a quorum\nHint: stop it first") {
		t.Errorf("got %+v, want an error that node2 is running", got)
	}
	if got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data", "--force"); got.code != 0 || !strings.Contains(got.err, "is running without a quorum") {
		t.Errorf("got %+v, want success with a warning that node2 is running", got)
	}
}

// A member whose API hangs but whose cluster port is open counts as running.
func TestRestoreProbesClusterPort(t *testing.T) {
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
	member := command.PutNode{Node: model.Node{ID: "n2", Name: "node2", Raft: l.Addr().String(), API: api.Addr().String()}}
	if err := os.WriteFile(file, newBackup(t, member), 0o600); err != nil {
		t.Fatal(err)
	}
	got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data")
	if got.code != 1 || !strings.Contains(got.err, "node2") || !strings.Contains(got.err, "its cluster port "+l.Addr().String()) {
		t.Errorf("got %+v, want an error that the cluster port of node2 is open", got)
	}
	if err := errors.Join(l.Close(), api.Close()); err != nil {
		t.Fatal(err)
	}
	if got := run("", "snapshot", "restore", file, "--storage.path", dir+"/data"); got.code != 0 || !strings.Contains(got.err, "no response from the backup's nodes (node1, node2). Make sure that they are stopped") {
		t.Errorf("got %+v, want success with a warning about both members", got)
	}
}

// A restore shows its changes and waits for confirmation.
func TestRestoreConfirmation(t *testing.T) {
	t.Setenv("SUDO_USER", "ann")
	n := newFakeNode(t, map[string]response{
		"POST /api/tocsin/v1/snapshot/restore": {body: `{"dry_run":true,"cluster_id":"c1","index":7,"created":"2027-01-15T08:00:00Z","silences_expired":2,"changes":2}`},
	})
	file := filepath.Join(t.TempDir(), "b")
	if err := os.WriteFile(file, newBackup(t), 0o600); err != nil {
		t.Fatal(err)
	}
	const dry, apply = "POST /api/tocsin/v1/snapshot/restore?author=ann&dry_run=true", "POST /api/tocsin/v1/snapshot/restore?author=ann"
	restore := func(in string, flags ...string) (result, []string) {
		before := len(n.requests)
		got := run(in, append([]string{"snapshot", "restore", file, "--address", n.URL}, flags...)...)
		var requests []string
		for _, a := range n.requests[before:] {
			requests = append(requests, a.line)
		}
		return got, requests
	}
	for in, want := range map[string]string{"": "pass --yes", "no\n": `expected yes, got "no"`, "\n": "nothing was changed"} {
		got, requests := restore(in)
		if got.code != 1 || !strings.Contains(got.err, want) || !strings.Contains(got.err, "would be restored") || !strings.Contains(got.err, "expires 2 silences created after the backup") || !slices.Equal(requests, []string{dry}) {
			t.Errorf("typed %q: got %+v, requests %v; want a preview and a failed confirmation", in, got, requests)
		}
	}
	if got, requests := restore("yes\n"); got.code != 0 || !slices.Equal(requests, []string{dry, apply}) {
		t.Errorf("got %+v, requests %v; want a dry run and then the restore", got, requests)
	}
	if got, requests := restore("", "--yes"); got.code != 0 || !slices.Equal(requests, []string{apply}) {
		t.Errorf("got %+v, requests %v; want only the restore", got, requests)
	}
	if got, requests := restore("", "--dry-run"); got.code != 0 || !slices.Equal(requests, []string{dry}) {
		t.Errorf("got %+v, requests %v; want only a dry run", got, requests)
	}
	n.responses["POST /api/tocsin/v1/snapshot/restore"] = response{body: `{"cluster_id":"c1","created":"2027-01-15T08:00:00Z","changes":0}`}
	if got, _ := restore(""); got.code != 0 || !strings.Contains(got.out, "nothing to do") {
		t.Errorf("nothing to change: got %+v, want success without a prompt", got)
	}
}

func TestRestorePreviewNamesEndedSilences(t *testing.T) {
	const silenced = `{"status":{"silencedBy":["` + activeID + `"]}}`
	n := newFakeNode(t, map[string]response{
		"POST /api/tocsin/v1/snapshot/restore": {body: `{"dry_run":true,"silences_expired":1,"ended_silences":["` + activeID + `"],"changes":1}`},
		"GET /api/v2/silences":                 {body: twoSilences},
		"GET /api/v2/alerts":                   {body: "[" + silenced + "," + silenced + ",{}]"},
	})
	file := filepath.Join(writeFiles(t, "b", string(newBackup(t))), "b")
	for _, flag := range []string{"--dry-run", "--yes=false"} {
		got := n.run("snapshot", "restore", file, flag)
		text := strings.Join(strings.Fields(got.out+got.err), " ")
		if !strings.Contains(text, activeID+` 2 alertname="DiskFull" instance!~"db.*" ada new disk`) || strings.Contains(text, "bob") {
			t.Errorf("%s: got %+v, want the one silence with its 2 alerts", flag, got)
		}
	}
}

// A secret file may have been renamed since the backup was saved.
func TestRestoreListsConfigurationProblems(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"POST /api/tocsin/v1/snapshot/restore": {code: 422, body: `{"error":"the configuration has problems",
			"problems":[{"file":"alertmanager.yml","line":7,"column":3,"message":"open /etc/token: no such file"}]}`},
	})
	file := filepath.Join(writeFiles(t, "b", string(newBackup(t))), "b")
	for _, flag := range []string{"--dry-run", "--yes", "--yes=false"} {
		got := n.run("snapshot", "restore", file, flag)
		if got.code != 1 || strings.Count(got.err, "alertmanager.yml:7:3: open /etc/token: no such file") != 1 {
			t.Errorf("%s: got %+v, want a failure that lists the problem once", flag, got)
		}
	}
}

func TestRestoreOfAnotherAccessBlock(t *testing.T) {
	t.Setenv("SUDO_USER", "ann")
	n := newFakeNode(t, map[string]response{
		"POST /api/tocsin/v1/snapshot/restore": {body: `{"dry_run":true,"access_change":"it opens","changes":1}`},
	})
	file := filepath.Join(writeFiles(t, "b", string(newBackup(t))), "b")
	got := run("yes\n", "snapshot", "restore", file, "--address", n.URL)
	if got.code != 1 || len(n.requests) != 1 || !strings.Contains(got.err, "access block: it opens") || !strings.Contains(got.err, "pass --change-access") {
		t.Errorf("got %+v after %d requests, want a preview and a refusal", got, len(n.requests))
	}
	got = run("yes\n", "snapshot", "restore", file, "--address", n.URL, "--change-access")
	if last := n.requests[len(n.requests)-1].line; got.code != 0 || !strings.HasSuffix(last, "/restore?author=ann&change_access=true") {
		t.Errorf("got %+v after %s, want a restore with change_access", got, last)
	}
}
