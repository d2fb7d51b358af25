package cli_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// An error response shows that the node is running, so the local machine is not checked.
func TestDoctorRequestErrors(t *testing.T) {
	for code, fix := range map[int]string{401: "--token-file", 403: "--token-file", 429: "in a minute", 500: "journalctl"} {
		n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/doctor": {code: code, body: `{"error":"no","hint":"because"}`}})
		got := n.run("doctor")
		if got.code != 2 || !strings.Contains(got.out, "the node is running") || !strings.Contains(got.out, fix) || strings.Contains(got.out, "systemctl") || strings.Contains(got.out, "this machine") {
			t.Errorf("%d: got %+v, want advice for a running node and no local checks", code, got)
		}
	}
	if got := run("", "doctor", "--address", "http://127.0.0.1:1"); got.code != 2 || !strings.Contains(got.out, "systemctl status tocsin") || !strings.Contains(got.out, "this machine") {
		t.Errorf("unreachable node: got %+v, want advice to check the service, and local checks", got)
	}
}

// The advice must never be to apply an outdated file.
func TestDoctorDifferingConfigFile(t *testing.T) {
	for file, want := range map[string]string{
		`"differs":true`:                 "`tocsin config plan /etc/a.yml` shows the edit",
		`"differs":true,"outdated":true`: "`tocsin config export /etc`",
		`"error":"no such file"`:         "`tocsin config export /etc`",
	} {
		n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/doctor": {body: `{"nodes":[{"id":"n1","facts":{"node":{"id":"n1"},"config_file":{"path":"/etc/a.yml","dir":"/etc",` + file + `}}}]}`}})
		if got := n.run("doctor"); !strings.Contains(got.out, want) || strings.Contains(got.out, "config apply") {
			t.Errorf("%s: got %+v, want %s", file, got, want)
		}
	}
}

func TestDoctorNamesTopic(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/doctor": {code: 403, body: `{"error":"no"}`}})
	for format, want := range map[string]string{"table": "See `tocsin help access`.", "json": `"topic": "access"`} {
		if got := n.run("doctor", "-o", format); !strings.Contains(got.out, want) {
			t.Errorf("%s: got %+v, want %s", format, got, want)
		}
	}
}

func TestPasswordOfAddressIsNotPrinted(t *testing.T) {
	for _, address := range []string{"http://ann:hush@127.0.0.1:1", "ann:hush@127.0.0.1:1, http://bob:hush@127.0.0.1:2"} {
		t.Setenv("TOCSIN_ADDRESS", address)
		for command, want := range map[string]string{
			"doctor":                                 "127.0.0.1:1",
			"doctor -o json":                         "127.0.0.1:1",
			"doctor -o json --token-file=missing":    "127.0.0.1:1",
			"doctor -o json http://eve:hush@[::1]:1": "[::1]:1",
			"status --help":                          "--address",
		} {
			got := fmt.Sprintf("%+v", run("", strings.Fields(command)...))
			if strings.Contains(got, "hush") || !strings.Contains(got, want) {
				t.Errorf("%s with %s: got %s, want %s and no password", command, address, got, want)
			}
		}
	}
}

func TestDoctorWait(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/doctor": {body: `{"nodes":[{"facts":{"node":{"id":"n1"},"lost_files":["/etc/a.tmpl"],"changed_files":["/etc/b.key"],"absent_peers":["node2"]}}]}`}})
	got := n.run("doctor", "--wait", "1ms")
	for _, want := range []string{`FAIL +posts +n1`, `FAIL +configured peers`, `FAIL +archived files +n1 +/etc/a.tmpl`, `WARN +archive is current +n1 +/etc/b.key`, "load balancer", "no alert fires"} {
		if got.code != 2 || !regexp.MustCompile(want).MatchString(got.out) {
			t.Errorf("got %+v, want exit code 2 and %q", got, want)
		}
	}
	if got := n.run("doctor"); !regexp.MustCompile(`WARN +archived files`).MatchString(got.out) || strings.Contains(got.out, "load balancer") {
		t.Errorf("without --wait: got %+v, want only a warning about the file", got)
	}
	denied := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/doctor": {code: 403, body: `{"error":"no"}`}})
	if got := denied.run("doctor", "--wait", "1h"); got.code != 2 || len(denied.requests) != 2 {
		t.Errorf("denied: got %+v after %d requests, want a failure after two", got, len(denied.requests))
	}
}

// Rejected alerts time out before the wait ends, so a rejection is printed while the command still waits.
func TestDoctorWaitWarnsOfRejections(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/doctor": {
		body: `{"nodes":[{"facts":{"node":{"id":"n1"},"rejected_senders":[{"address":"192.0.2.7","posts":1,"reason":"no_token"}]}}]}`,
	}})
	got := n.run("doctor", "--wait", "1ms")
	if strings.Count(got.err, "192.0.2.7 (no token)") != 1 || !strings.Contains(got.err, "Hint: if the sender is a Prometheus") {
		t.Errorf("got %+v, want one warning with a hint before the result", got)
	}
}

// A file name must not become a second line, which tar would take for another file or an option.
func TestConfigFilesQuotesForTar(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/files": {
		body: `{"unreadable":{"/lost":"open /lost"},"paths":["/a b","/db/x\n/etc/shadow","/db/y\\n"]}`,
	}})
	const want = "/a b\n" + `/db/x\n/etc/shadow` + "\n" + `/db/y\\n` + "\n"
	if got := n.run("config", "files"); got.code != 0 || got.out != want || !strings.Contains(got.err, "incomplete: open /lost") {
		t.Errorf("got %+v, want %q and a warning", got, want)
	}
}
