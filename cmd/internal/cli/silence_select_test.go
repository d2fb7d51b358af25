package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"tocsin/dispatcher/silence"
)

func TestReplacedSilenceLeadsToItsSuccessor(t *testing.T) {
	const old = "22222222-2222-4222-8222-222222222222"
	listed := func(id, job, state, end string) string {
		return fmt.Sprintf(`{"id":%q,"matchers":[{"name":"job","value":%q}],"startsAt":"2020-01-01T00:00:00Z","endsAt":"%s-01-01T00:00:00Z","status":{"state":%q}}`, id, job, end, state)
	}
	newNode := func(state, end string) *fakeNode {
		return newFakeNode(t, map[string]response{
			"GET /api/v2/silences":          {body: "[" + listed(old, "db", "expired", "2021") + "," + listed(silence.SuccessorID(old), "web", state, end) + "]"},
			"DELETE /api/v2/silence/" + old: {},
		})
	}
	for _, args := range []string{"expire " + old, "expire 2222", "extend " + old + " +1h", "update " + old + " -c x"} {
		n := newNode("active", "2126")
		got := n.run(strings.Fields("silence " + args)...)
		if got.code != 1 || n.writes() != 0 || !strings.Contains(got.err, "replaced by "+silence.SuccessorID(old)) || !strings.Contains(got.err, `job="web"`) {
			t.Errorf("%s: got %+v and %d writes, want an error that names the successor", args, got, n.writes())
		}
	}
	if got := newNode("expired", "2022").run("silence", "expire", old); got.code != 0 || !strings.Contains(got.err, "Already expired") {
		t.Errorf("with an expired successor: got %+v, want success", got)
	}
}

func TestExpireWarnsIfTheLimitsRefuseTheUndo(t *testing.T) {
	for code, want := range map[int]bool{400: true, 404: false} {
		n := newSilenceNode(t)
		n.responses[planRoute] = response{code: code, body: `{"error":"it lasts longer than 3d"}`}
		if got := n.run("silence", "expire", activeID); got.code != 0 || strings.Contains(got.err, "can't undo this yourself: it lasts longer than 3d") != want {
			t.Errorf("status %d: got %+v, want a warning = %t", code, got, want)
		}
	}
}
