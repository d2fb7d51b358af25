package cli_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

const batchRoute, planRoute = "POST /api/tocsin/v1/silences", "POST /api/tocsin/v1/silences/plan"

// lastBatch returns the batch of silences that the node received last.
func (n *fakeNode) lastBatch() (b apitypes.SilenceBatch) {
	n.t.Helper()
	for _, r := range n.requests {
		if r.line == batchRoute || r.line == planRoute {
			b = apitypes.SilenceBatch{}
			if err := json.Unmarshal([]byte(r.body), &b); err != nil {
				n.t.Fatal(err)
			}
		}
	}
	return b
}

func TestSilenceImport(t *testing.T) {
	n := newFakeNode(t, map[string]response{batchRoute: {body: `{"quorum":true,"outcomes":[{"action":"created","silence":{"id":"abc","comment":"new"}},
		{"action":"unchanged","silence":{"comment":"same"}},{"action":"expired","silence":{"id":"def","annotations":{"tocsin_key":"git/x"}}}]}`}})
	file := filepath.Join(writeFiles(t, "silences.json", strings.Replace(twoSilences, `"comment":"old"`, `"key":"git/b"`, 1)), "silences.json")
	got := n.run("silence", "import", "-w", "1", file, "--prune", "git/")
	if got.code != 0 || got.err != "" || !strings.HasSuffix(got.out, "(key git/x)\nimported 2 silences, 1 unchanged, 1 expired\n") || !strings.Contains(got.out, "abc") {
		t.Errorf("got %+v, want the changes and their numbers", got)
	}
	if b := n.lastBatch(); len(b.Put) != 2 || b.Put[0].Silence.ID != activeID || b.Put[1].Source != file+":5" || b.Put[1].Silence.Model().Key() != "git/b" || b.Prune != "git/" || b.DryRun {
		t.Errorf("sent %+v, want both silences with their IDs, lines and keys", b)
	}
	n.responses[planRoute] = n.responses[batchRoute]
	got = n.run("silence", "import", "--force", "--dry-run", file)
	if b := n.lastBatch(); !b.DryRun || b.Put[0].Silence.ID != "" || !strings.Contains(got.out, "would import 2") || strings.Contains(got.out, "abc") {
		t.Errorf("got %+v after %+v, want a dry run without IDs", got, b)
	}
}

func TestImportNamesTheLine(t *testing.T) {
	n := newFakeNode(t, nil)
	for input, want := range map[string]string{
		"\n{}":                              ":2: expected a complete JSON array",
		"null":                              ":1: expected a complete JSON array",
		"[\n{},\n{}":                        ":1: expected a complete JSON array",
		"[{}]\n[{},\n]":                     ":3: invalid JSON",
		"[{},\n{\"keys\":\"a\"}]":           `:2: unknown field "keys"`,
		"[{},\r\n{\"key\":\"\"}]":           ":2: the key is empty",
		"[{\n\"comment\":7}]":               ":2: silence.comment cannot be of type number",
		"[{\n\n\"endsAt\":\"09.01.2027\"}]": `:3: "09.01.2027" is not a time`,
	} {
		if got := run(input, "silence", "import", "--prune", "git/", "--address", n.URL); got.code != 1 || !strings.Contains(got.err, "standard input"+want) {
			t.Errorf("%q: got %+v, want %q", input, got, want)
		}
	}
}

func TestSilenceKeyFlags(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		batchRoute:                               {body: `{"outcomes":[{"action":"updated","silence":{"id":"abc"}}]}`},
		"GET /api/tocsin/v1/silences/abc/effect": {body: `{"quorum":false}`},
	})
	got := n.run("silence", "add", "a=b", "-c", "x", "--key", "k")
	if s := n.lastBatch().Put[0].Silence; got.out != "abc\n" || !strings.Contains(got.err, "there is no quorum") || s.Model().Key() != "k" || !s.StartsAt.IsZero() {
		t.Errorf("add: got %+v after %+v, want a key, no start and a warning", got, s)
	}
	n.responses[batchRoute] = response{body: `{"outcomes":[],"quorum":true}`}
	if got := n.run("silence", "expire", "--key", "k"); got.code != 0 || got.err != "Nothing to expire.\n" || strings.Join(n.lastBatch().ExpireKeys, " ") != "k" {
		t.Errorf("expire: got %+v after %+v, want success", got, n.lastBatch())
	}
	for _, args := range []string{"add a=b -c x --key=", "expire --key=", "expire --key k a=b", "import --prune="} {
		if got := n.run(strings.Fields("silence " + args)...); got.code != 2 {
			t.Errorf("%s: got %+v, want a usage error", args, got)
		}
	}
}

func TestExpireOfWholeIDsListsNothing(t *testing.T) {
	const otherID = "22222222-0000-4000-8000-000000000000"
	n := newFakeNode(t, map[string]response{batchRoute: {body: "{}"}})
	if got := n.run("silence", "expire", activeID, otherID, activeID); got.code != 0 || strings.Join(n.lastBatch().ExpireIDs, " ") != activeID+" "+otherID {
		t.Errorf("got %+v after %+v, want one request with each ID once", got, n.requests)
	}
}

// The team's matchers don't count, because the node has added them.
func TestExpireSparesNarrowerSilence(t *testing.T) {
	token := filepath.Join(writeFiles(t, "token", "tocsin_x_y"), "token")
	for args, wantWrites := range map[string]int{
		"alertname=DiskFull": 0, "alertname=DiskFull --yes": 1, "alertname=DiskFull instance!~db.*": 1, "alertname=DiskFull --token-file " + token: 1,
	} {
		n := newSilenceNode(t)
		n.responses["GET /api/tocsin/v1/silences/matchers"] = response{body: `{"matchers":["alertname=DiskFull","instance!~db.*"]}`}
		if got := n.run(strings.Fields("silence expire " + args)...); n.writes() != wantWrites || got.code != 1-wantWrites {
			t.Errorf("%s: got %+v and %d writes, want %d", args, got, n.writes(), wantWrites)
		}
	}
}

func TestSilencesComeBackFromBackup(t *testing.T) {
	const future = model.Millis(1 << 42)
	sets := [][]model.Matcher{{{Type: model.MatchEqual, Name: "a", Value: "b"}}, {{Type: model.MatchNotRegexp, Name: "c", Value: "d"}}}
	put := func(id string, end model.Millis) command.Command {
		return command.PutSilence{Silence: model.Silence{ID: id, MatcherSets: sets, StartsAt: 1, EndsAt: end, Comment: "comment of " + id}}
	}
	saved := string(newBackup(t, put("aaa1", future), put("bbb2", future), put("ccc3", 2)))
	if got := run(saved, "snapshot", "inspect", "-", "--silences"); !strings.Contains(got.out, "comment of bbb2") || strings.Contains(got.out, "ccc3") {
		t.Errorf("got %+v, want only the silences that are not over", got)
	}
	if got := run(saved, "snapshot", "inspect", "-", "--silences", "ccc"); got.code != 1 || got.out != "" {
		t.Errorf("with an unknown ID: got %+v, want an error", got)
	}
	n := newFakeNode(t, map[string]response{batchRoute: {body: "{}"}})
	got := run(run(saved, "snapshot", "inspect", "-", "--silences", "aa", "-o", "json").out, "silence", "import", "--address", n.URL)
	b := n.lastBatch()
	if len(b.Put) != 1 {
		t.Fatalf("got %+v after %+v, want one silence", got, b)
	}
	if s := b.Put[0].Silence.Model(); s.ID != "aaa1" || s.EndsAt != future || s.MatcherText() != `a="b" or c!~"d"` {
		t.Errorf("sent %+v, want the saved silence with both matcher sets", s)
	}
}

func TestImportTakesTheTimesOfTheAPI(t *testing.T) {
	n := newFakeNode(t, map[string]response{batchRoute: {body: "{}"}})
	want := time.Date(2028, 1, 5, 22, 0, 0, 0, time.UTC)
	for _, form := range []string{"2028-01-05T22:00", "2028-01-05T22:00:00", "2028-01-05T22:00Z", "2028-01-05 22:00:00", "2028-01-05T23:00:00.000+01:00"} {
		got := run(strings.ReplaceAll(`[{"startsAt":"$","endsAt":"$","updatedAt":"$"}]`, "$", form), "silence", "import", "--address", n.URL)
		if s := n.lastBatch().Put[0].Silence; got.code != 0 || !s.StartsAt.Equal(want) || !s.EndsAt.Equal(want) {
			t.Errorf("%s: got %+v after %+v, want %v", form, got, s, want)
		}
	}
}

func TestDryRunsAskTheNode(t *testing.T) {
	for _, args := range []string{"import", "add a=b -d 90d"} {
		n := newFakeNode(t, map[string]response{planRoute: {code: 400, body: `{"error":"it lasts longer than 30d"}`}})
		if got := run("[{}]", strings.Fields("silence "+args+" --dry-run --address "+n.URL)...); got.code != 1 || !strings.Contains(got.err, "longer than 30d") || n.hasReceived(batchRoute) {
			t.Errorf("%s: got %+v after %+v, want the error of the plan", args, got, n.requests)
		}
	}
}
