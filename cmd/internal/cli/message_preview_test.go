package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	previewJSON = `{"groups":[
		{"receiver":"db","group_key":"{}:{a=\"x\ny\"}","incident_key":"abc","messages":[
			{"receiver":"db","integration":"webhook[0]","reason":"the next repeat","requests":["POST http://x\n\n\u001b[2Jtext"]},
			{"receiver":"db","integration":"sns[0]","reason":"the next repeat","error":"SNS has no dry run"}]},
		{"receiver":"chat","group_key":"{}:{}","incident_key":"","messages":[]}],"notes":["Only 2 of 3 groups are shown."]}`
	previewText = `Group {}:{a="x y"} of db
Incident key: abc

# Webhook of db: the next repeat
POST http://x

\u001b[2Jtext

# SNS of db: the next repeat
FAILED: SNS has no dry run

Group {}:{} of chat

No integration would get a message now. ` + "`tocsin why`" + ` shows the cause.

Only 2 of 3 groups are shown.
Nothing was sent.
`
)

func TestWhyShowsMessages(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/tocsin/v1/messages": {body: previewJSON}})
	if got := n.run("why", "Disk", "--show-messages"); got.code != 0 || got.out != previewText {
		t.Errorf("got %+v, want %q", got, previewText)
	}
	assertJSON(t, n.run("why", "Disk", "--show-messages", "-o", "json").out, previewJSON)
}

func TestPlanShowsMessages(t *testing.T) {
	file := filepath.Join(t.TempDir(), "alertmanager.yml")
	if err := os.WriteFile(file, []byte("route: {receiver: r}\nreceivers: [{name: r}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const route = "POST /api/tocsin/v1/config/plan"
	n := newFakeNode(t, map[string]response{route: {body: `{"changes":true,"messages":` + previewJSON + `}`}})
	if got := n.run("config", "plan", file, "--match", "a=~("); got.code != 1 || len(n.requests) > 0 {
		t.Errorf("bad matcher: got %+v, want an error and no request", got)
	}
	if got := n.run("config", "plan", file, "--show-messages", "--match", "Disk"); got.code != 2 || !strings.HasSuffix(got.out, previewText) {
		t.Errorf("got %+v, want the plan to end with the messages", got)
	}
}
