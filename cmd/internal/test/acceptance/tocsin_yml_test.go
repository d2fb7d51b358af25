package acceptance_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// TestTocsinYML reloads, applies, rolls back and restores tocsin.yml in a cluster where only one
// node has the file.
func TestTocsinYML(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "tocsin.yml")
	hook := testkit.NewSink(t, "hook")
	main := func(repeat string) string { return config(hook, routing{repeat: repeat, more: "- name: global"}) }
	second := func(secret string) string {
		return "receivers:\n  global:\n    forward: {to: ['http://other.invalid'], http_config: {" + secret + "}}\n"
	}
	c := testkit.StartCluster(t, 3, testkit.NodeOptions{Config: main("1h")})
	c.AwaitVoters(t, 3, 30*time.Second)
	awaitRev(t, c, 1)
	a, b, desk := c.Nodes[0], c.Nodes[1], t.TempDir()

	// A version that changes one file does not block reloading an edit of the other.
	b.WriteConfig(t, main("2h"))
	putFile(t, a.Dir, "tocsin.yml", second("bearer_token: hunter22"))
	checkCommand(t, a, true, "config reload")
	awaitRev(t, c, 2)
	checkCommand(t, b, true, "config reload")
	awaitRev(t, c, 3)
	shown := checkCommand(t, b, true, "config show", "repeat_interval: 2h", "# tocsin.yml", "other.invalid")

	// Editing one file does not restore an old version of the other.
	putFile(t, a.Dir, "tocsin.yml", second("bearer_token: hunter33"))
	checkCommand(t, a, false, "config reload", "config.yml was not applied")
	file := putFile(t, desk, "tocsin.yml", second("bearer_token: hunter44"))
	shown += checkCommand(t, a, false, "config plan "+file, "tocsin.yml: receivers.global.forward.http_config.bearer_token")
	checkCommand(t, a, true, "config apply "+file, "version 4")
	a.WriteConfig(t, main("3h"))
	checkCommand(t, a, false, "config reload", "tocsin.yml was not applied")
	page := a.Get("/config?version=2").Body
	if shown += checkCommand(t, a, true, "config diff 1 4", "+++ version 4/tocsin.yml") + page; strings.Contains(shown, "hunter") || !strings.Contains(page, "other.invalid") {
		t.Errorf("it shows a secret, or not the file:\n%s", shown)
	}

	// Every voter validates the two files together.
	checkCommand(t, a, false, "config apply "+putFile(t, t.TempDir(), "a.yml", config(hook, routing{})), `tocsin.yml:2:3: there is no receiver "global"`)
	putFile(t, a.Dir, "token", "x")
	checkCommand(t, a, false, "config apply "+putFile(t, desk, "tocsin.yml", second("bearer_token_file: token")), file+":3:", "on every node")

	backup := filepath.Join(desk, "backup")
	checkCommand(t, a, true, "snapshot save "+backup)
	for _, back := range []string{"config rollback 4", "snapshot restore --yes " + backup} {
		checkCommand(t, a, true, "config apply "+putFile(t, desk, "tocsin.yml", ""))
		if out := checkCommand(t, a, true, "config show"); strings.Contains(out, "other.invalid") {
			t.Fatalf("an empty file has not removed it:\n%s", out)
		}
		checkCommand(t, a, true, back)
		checkCommand(t, a, true, "config show", "other.invalid")
	}

	// The next leader has the file, and gives the same warnings as `config check`.
	next := killLeader(t, c)
	putFile(t, desk, "tocsin.yaml", "pings: []")
	putFile(t, desk, "tocsin.yml", second("bearer_token: hunter55"))
	both := putFile(t, desk, "a.yml", main("4h"))
	checkCommand(t, next, true, "config show", "other.invalid")
	for _, verb := range []string{"check", "plan", "apply"} {
		checkCommand(t, next, verb != "plan", "config "+verb+" "+both, file+":2:3: warning: no route leads", "tocsin.yaml: warning: this file is ignored")
	}
}
