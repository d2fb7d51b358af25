package cli_test

import (
	"strings"
	"testing"

	"filippo.io/age"

	"tocsin/cmd/internal/cli"
)

func TestSnapshotSaveToStandardOutput(t *testing.T) {
	backup := string(newBackup(t))
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/snapshot": {body: backup}, "GET /api/tocsin/v1/snapshot/schedule": {body: "{}"}})
	for format, summary := range map[string]string{"table": "saved to standard output", "json": `"file": "-"`} {
		if got := n.run("snapshot", "save", "-", "-o", format); got.code != 0 || got.out != backup || !strings.Contains(got.err, summary) {
			t.Errorf("%s: got %#v, want only the backup on standard output, and %q on standard error", format, got, summary)
		}
	}

	n.responses["GET /api/tocsin/v1/snapshot"] = response{body: backup[:len(backup)-9]}
	if got := n.run("snapshot", "save", "-"); got.code != 1 || !strings.Contains(got.err, "it is truncated") {
		t.Errorf("got exit code %d and %q, want an error about the truncated download", got.code, got.err)
	}

	var terminal, errs strings.Builder
	code := cli.Main([]string{"snapshot", "save", "-", "--address", n.URL}, cli.Streams{Out: &terminal, Err: &errs, Width: 80})
	if code != 2 || terminal.Len() > 0 || !strings.Contains(errs.String(), "to a terminal") {
		t.Errorf("got exit code %d, %d bytes and %q, want a refusal to write to a terminal", code, terminal.Len(), &errs)
	}
}

func TestEncryptedSnapshotThroughPipe(t *testing.T) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/snapshot": {body: string(newBackup(t))}})
	saved := n.run("snapshot", "save", "-", "--recipient", identity.Recipient().String())
	if got := run(saved.out, "snapshot", "inspect", "-"); got.code != 1 || !strings.Contains(got.err, "--identity-file") {
		t.Errorf("got %+v, want a hint to pass the key", got)
	}
	dir := writeFiles(t, "key", identity.String())
	golden(t, "snapshot_inspect.txt", run(saved.out, "snapshot", "inspect", "-", "--identity-file", dir+"/key").out)
}

func TestSnapshotRestoreFromStandardInput(t *testing.T) {
	backup := string(newBackup(t))
	n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/snapshot/restore": {body: `{"cluster_id":"c1","changes":1}`}})
	restore := func(stdin string, flags ...string) result {
		return run(stdin, append([]string{"snapshot", "restore", "-", "--address", n.URL}, flags...)...)
	}
	for want, got := range map[string]result{
		"then --yes":              restore(backup),
		"standard input is empty": restore("", "--yes"),
		"it is truncated":         restore(backup[:len(backup)/2], "--yes"),
	} {
		if got.code == 0 || !strings.Contains(got.err, want) || len(n.requests) > 0 {
			t.Errorf("got %+v and %d requests, want %q and no request", got, len(n.requests), want)
		}
	}
	for i, flag := range []string{"--dry-run", "--yes"} {
		if got := restore(backup, flag); got.code != 0 || len(n.requests) != i+1 || n.requests[i].body != backup {
			t.Errorf("%s: got %+v, want one request with the backup as its body (requests: %+v)", flag, got, n.requests)
		}
	}
	if got := restore(backup, "--storage.path", t.TempDir()+"/data"); got.code != 0 || !strings.Contains(got.out, "bootstrapped in") {
		t.Errorf("got %+v, want a bootstrapped directory", got)
	}
}
