package cli_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// newBackup returns a small backup, made after also applying extraCommands.
func newBackup(t *testing.T, extraCommands ...command.Command) []byte {
	t.Helper()
	state, err := store.OpenState(filepath.Join(t.TempDir(), "state.db"), store.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	m, err := fsm.Open(fsm.Options{State: state})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	data, err := command.Encode(command.Envelope{Stamp: 1, Proposer: "n1", Commands: append([]command.Command{
		command.BootstrapCluster{ID: "c1"},
		command.PutNode{Node: model.Node{ID: "n1", Name: "node1"}},
		command.PutSilence{Silence: model.Silence{ID: "s1", StartsAt: 1, EndsAt: 2}},
	}, extraCommands...)})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.ApplyBatch([]fsm.LogEntry{{Index: 7, Term: 2, Data: data}}); err != nil {
		t.Fatal(err)
	}
	snapshot, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Release()
	var b bytes.Buffer
	if _, err := backup.Write(&b, snapshot, backup.Origin{Version: "1.2.3", Node: "node1", Created: time.Unix(1_800_000_000, 0)}); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// An invalid backup is rejected with a reason and a hint, and changes nothing.
func TestSnapshotFiles(t *testing.T) {
	dir, backup := t.TempDir(), newBackup(t)
	file := func(name string, b []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	intact, truncated, text := file("whole", backup), file("cut", backup[:len(backup)/2]), file("text", []byte("route:\n"))
	altered := bytes.Clone(backup)
	altered[len(altered)/2] ^= 4
	bad, pass := file("altered", altered), file("pass", []byte("secret\n"))
	golden(t, "snapshot_inspect.txt", run("", "snapshot", "inspect", intact).out)
	n := newFakeNode(t, nil)
	for _, c := range []struct{ path, want string }{
		{truncated, "it is truncated\nHint: use another backup"}, {text, "not a backup made by tocsin"}, {bad, "the backup is damaged"}, {dir + "/none", "no such file"},
	} {
		for _, args := range [][]string{{"inspect", c.path}, {"restore", c.path, "--address", n.URL}, {"restore", c.path, "--storage.path", dir + "/data"}} {
			if got := run("", append([]string{"snapshot"}, args...)...); got.code != 1 || !strings.Contains(got.err, c.want) {
				t.Errorf("%v: %+v, want %q", args, got, c.want)
			}
		}
	}
	if _, err := os.Stat(dir + "/data"); err == nil {
		t.Error("a bad backup created a data directory")
	}
	if got := run("", "snapshot", "inspect", intact, "--passphrase-file", dir+"/none"); got.code != 2 {
		t.Errorf("got %+v, want a usage error", got)
	}
	if got := run("", "snapshot", "save", intact, "--passphrase-file", pass, "--recipient", "age1x"); got.code != 2 || !strings.Contains(got.err, "not both") {
		t.Errorf("got %+v, want a usage error about the two kinds of key", got)
	}
	if got := run("", "snapshot", "restore", intact, "--storage.path", dir+"/data"); got.code != 0 || !strings.Contains(got.out, "bootstrapped in") || !strings.Contains(got.out, "with its usual flags") {
		t.Errorf("got %+v, want a bootstrapped directory", got)
	}
	before, _ := os.ReadFile(dir + "/data/node.json")
	got := run("", "snapshot", "restore", intact, "--storage.path", dir+"/data", "--force")
	if after, _ := os.ReadFile(dir + "/data/node.json"); got.code != 1 || !strings.Contains(got.err, "tocsin raft reset") || !bytes.Equal(after, before) {
		t.Errorf("repeated: got %+v, want an error and an unchanged node", got)
	}
	if err := (datadir.Identity{ID: "n1", Cluster: "c1"}).Save(dir + "/data"); err != nil { // a node of the backup's cluster
		t.Fatal(err)
	}
	before, _ = os.ReadFile(dir + "/data/node.json")
	got = run("", "snapshot", "restore", intact, "--storage.path", dir+"/data", "--dry-run")
	if after, _ := os.ReadFile(dir + "/data/node.json"); got.code != 0 || !strings.Contains(got.out, "would move the previous data") || !bytes.Equal(after, before) {
		t.Errorf("dry run: got %+v, want a preview and an unchanged node", got)
	}
	got = run("", "snapshot", "restore", intact, "--storage.path", dir+"/data")
	kept, _ := filepath.Glob(dir + "/data/old-data-*/node.json")
	if got.code != 0 || len(kept) != 1 || !strings.Contains(got.out, "kept in "+filepath.Dir(kept[0])) {
		t.Errorf("got %+v and the old nodes %q, want the previous data to be kept and named", got, kept)
	}
}

func TestSnapshotSaveAndRestore(t *testing.T) {
	t.Setenv("SUDO_USER", "ann")
	backup := newBackup(t)
	dir := t.TempDir()
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/snapshot":          {body: string(backup)},
		"GET /api/tocsin/v1/snapshot/schedule": {body: "{}"},
		"POST /api/tocsin/v1/snapshot/restore": {body: `{"cluster_id":"c1","index":7,"created":"2027-01-15T08:00:00Z","config_from":2,"config_rev":5,
			"silences_created":1,"silences_changed":0,"silences_expired":2,"doubted":0,"settings":["backup schedule: the backup's applies"],"tokens":["ci"],"changes":5}`},
		"PUT /api/tocsin/v1/snapshot/schedule": {body: `{"every_seconds":3600,"keep":24,"dir":"backups","last":{}}`},
		"GET /api/tocsin/v1/doctor":            {body: `{"nodes":[{"facts":{}}]}`},
	})
	if got := n.run("snapshot", "save", dir+"/b"); got.code != 0 || !strings.Contains(got.out, "verified") {
		t.Errorf("got %+v, want a verified backup", got)
	}
	if b, err := os.ReadFile(dir + "/b"); err != nil || !bytes.Equal(b, backup) {
		t.Errorf("the saved file differs from the backup that the node sent (read error: %v)", err)
	}
	golden(t, "snapshot_restore.txt", n.run("snapshot", "restore", dir+"/b", "--force", "--yes").out)
	if last := n.requests[len(n.requests)-1]; last.line != "POST /api/tocsin/v1/snapshot/restore?author=ann&force=true" || last.body != string(backup) {
		t.Errorf("got request %s, want a forced restore with the backup as its body", last.line)
	}
	if got := n.run("snapshot", "schedule", "--every", "1h"); got.code != 0 || !strings.Contains(got.out, "none yet") {
		t.Errorf("got %+v, want a schedule without backups yet", got)
	}
	assertJSON(t, n.requests[len(n.requests)-2].body, `{"every_seconds":3600,"keep":24,"dir":"backups"}`)
	broken := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/snapshot": {body: string(backup[:len(backup)-9])}})
	if got := broken.run("snapshot", "save", dir+"/b"); got.code != 1 || !strings.Contains(got.err, "it is truncated") {
		t.Errorf("got %+v, want an error about the truncated download", got)
	}
	noQuorum := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/snapshot":   {code: 503, body: `{"error":"no quorum","hint":"start them"}`},
		"GET /api/tocsin/v1/raft/peers": {code: 503},
	})
	if got := noQuorum.run("snapshot", "save", dir+"/c"); got.code != 1 || !strings.Contains(got.err, "no quorum\nHint: start them") || !strings.Contains(got.err, "--stale") {
		t.Errorf("got %+v, want the node's error and a hint about --stale", got)
	}
	busy := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/snapshot": {code: 503, body: "Limit of concurrent GET requests reached (8), try again later.\n"}})
	if got := busy.run("snapshot", "save", dir+"/c"); got.code != 1 || !strings.Contains(got.err, "Limit of") || strings.Contains(got.err, "--stale") {
		t.Errorf("got %+v, want the node's error without a hint about --stale", got)
	}
	if b, _ := os.ReadFile(dir + "/b"); !bytes.Equal(b, backup) {
		t.Error("a truncated backup replaced a good one")
	}
}

func TestScheduleNamesNodesThatCannotWrite(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"PUT /api/tocsin/v1/snapshot/schedule": {body: `{"every_seconds":3600,"keep":24,"dir":"/mnt/b","last":{}}`},
		"GET /api/tocsin/v1/doctor": {body: `{"nodes":[{"facts":{"node":{"name":"node1"}}},
			{"facts":{"node":{"name":"node2"},"backup_dir_error":"read-only"}},{"name":"node3","error":"down"}]}`},
	})
	got := n.run("snapshot", "schedule", "--every", "1h", "--dir", "/mnt/b")
	if got.code != 1 || !strings.Contains(got.err, "node2: read-only") || !strings.Contains(got.err, "cannot check that node3") || strings.Contains(got.err, "node1") {
		t.Errorf("got %+v, want an error for node2 and a warning for node3", got)
	}
}

func TestOfflineCommandsNameLackingFiles(t *testing.T) {
	dir := t.TempDir()
	v := (&model.ConfigVersion{
		YAML: []byte(`{route: {receiver: a, routes: [{receiver: b}, {receiver: c}]}, receivers: [
  {name: a, webhook_configs: [{url: "http://a.test", http_config: {bearer_token_file: lost.key}}]},
  {name: b, webhook_configs: [{url: "http://b.test", http_config: {bearer_token_file: lost.key}}]},
  {name: c, webhook_configs: [{url: "http://c.test", http_config: {bearer_token_file: kept.key}}]}]}`),
		Tocsin: []byte("access: {tokens: [{name: prometheus, role: ingest, secret_file: lost.token}]}"),
	}).Texts()
	for name, content := range map[string][]byte{"backup": newBackup(t, command.PutConfig{Seed: true, Token: model.Token{1}, Version: *v}), "kept.key": []byte("key")} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range [][]string{{"inspect"}, {"restore", "--storage.path", dir + "/data"}} {
		got := run("", append([]string{"snapshot", args[0], dir + "/backup", "--config.file", dir + "/alertmanager.yml"}, args[1:]...)...)
		for _, want := range []string{
			dir + `/lost.key: no such file or directory; this breaks receiver "a", receiver "b"` + "\n",
			dir + `/lost.token: no such file or directory; this breaks token "prometheus"` + "\n",
		} {
			if got.code != 0 || !strings.Contains(got.err, want) || strings.Contains(got.err, "kept.key") {
				t.Errorf("%s: got %+v, want success, and the warning %q", args[0], got, want)
			}
		}
	}
}
