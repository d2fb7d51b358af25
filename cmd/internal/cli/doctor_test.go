package cli_test

import (
	"strings"
	"testing"
)

// A node that refuses to tell how it is runs, and this machine has nothing to do
// with it.
func TestDoctorIsRefused(t *testing.T) {
	for code, fix := range map[int]string{401: "--token-file", 403: "--token-file", 429: "in a minute", 500: "journalctl"} {
		n := newNode(t, map[string]answer{"GET /api/tocsin/v1/doctor": {code: code, body: `{"error":"no","hint":"because"}`}})
		got := n.run("doctor")
		if got.code != 2 || !strings.Contains(got.out, "the node runs") || !strings.Contains(got.out, fix) || strings.Contains(got.out, "systemctl") || strings.Contains(got.out, "this machine") {
			t.Errorf("%d: %+v", code, got)
		}
	}
	if got := run("", "doctor", "--address", "http://127.0.0.1:1"); got.code != 2 || !strings.Contains(got.out, "systemctl status tocsin") || !strings.Contains(got.out, "this machine") {
		t.Errorf("where nobody listens: %+v", got)
	}
}

// What is shown of the configuration has no secrets, and is no text for the file.
func TestDoctorOfAnotherFile(t *testing.T) {
	for _, file := range []string{`"differs":true`, `"error":"no such file"`} {
		n := newNode(t, map[string]answer{"GET /api/tocsin/v1/doctor": {body: `{"nodes":[{"id":"n1","facts":{"node":{"id":"n1"},"config_file":{"path":"/etc/a.yml",` + file + `}}}]}`}})
		if got := n.run("doctor"); !strings.Contains(got.out, "do not overwrite it with the output of `tocsin config show`") ||
			strings.Contains(file, "differs") != strings.Contains(got.out, "`tocsin config plan /etc/a.yml` shows the difference") {
			t.Errorf("%s: %+v", file, got)
		}
	}
}

// A quorum is not lost where a node has none to lose.
func TestStatusOutside(t *testing.T) {
	for node, want := range map[string]string{
		`{"id":"n1","state":"removed"}`:                     "this node was removed",
		`{"id":"n1","state":"left-behind"}`:                 "recovered without this node",
		`{"id":"n1","state":"waiting","waiting":"a token"}`: "waiting to become a member",
	} {
		n := newNode(t, map[string]answer{"GET /api/tocsin/v1/status": {body: `{"node":` + node + `,"cluster":{"id":"c1","enabled":true,
			"quorum":{"held":false,"reachable":3,"voters":3,"lost_at":"2026-11-20T08:00:00.000Z"}}}`}})
		if got := n.run("status"); got.code != 0 || !strings.Contains(got.out, want) || strings.Contains(got.out, "LOST") || strings.Contains(got.out, "ports") {
			t.Errorf("%s: %+v", node, got)
		}
	}
}
