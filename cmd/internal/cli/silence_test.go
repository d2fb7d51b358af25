package cli_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/httpapi/client"
)

const twoSilences = `[
 {"id":"11111111-0000-4000-8000-000000000000","status":{"state":"active"},"updatedAt":"2026-11-20T08:00:00.000Z","comment":"new disk\n","createdBy":"ada",
  "startsAt":"2026-11-20T08:00:00.000Z","endsAt":"2126-11-20T09:00:00.000Z",
  "matchers":[{"name":"alertname","value":"DiskFull","isRegex":false,"isEqual":true},{"name":"instance","value":"db.*","isRegex":true,"isEqual":false}]},
 {"id":"22222222-0000-4000-8000-000000000000","status":{"state":"expired"},"updatedAt":"2020-11-20T08:00:00.000Z","comment":"old","createdBy":"bob",
  "startsAt":"2020-11-20T08:00:00.000Z","endsAt":"2020-11-20T09:00:00.000Z",
  "matchers":[{"name":"a","value":"b","isRegex":false}]}
]`

const effectRoute = "GET /api/tocsin/v1/silences/abc/effect"

func TestSilenceQuery(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/v2/silences": {body: twoSilences}})
	golden(t, "silence_query.txt", n.run("silence", "query", "DiskFull", "--utc").out)
	if want := "GET /api/v2/silences?filter=alertname%3D%22DiskFull%22"; n.requests[0].line != want {
		t.Errorf("got request %s, want %s", n.requests[0].line, want)
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{nil, "1"},
		{[]string{"--expired"}, "2"},
		{[]string{"--created-by", "ada"}, "1"},
		{[]string{"--created-by", "bob"}, ""},
		{[]string{"--within", "2h"}, ""},
		{[]string{"--within", "200y"}, "1"},
		{[]string{"--expired", "--id", "22222222-0000-4000-8000-000000000000"}, "2"},
		{[]string{"--expired", "--within", "1m"}, ""},
	} {
		got := n.run(append([]string{"silence", "query", "-q"}, c.args...)...)
		if got.code != 0 || !strings.HasPrefix(got.out, c.want) || (c.want == "") != (got.out == "") {
			t.Errorf("silence query -q %v: %+v, want %q", c.args, got, c.want)
		}
	}
}

func TestSilenceStartWithoutOffset(t *testing.T) {
	t.Setenv("TZ", "Asia/Tokyo")
	for flags, want := range map[string]string{
		"":                     "2126-11-20T09:00:00+09:00",
		"--utc":                "2126-11-20T09:00:00Z",
		"--rrule FREQ=DAILY":   "2126-11-20T09:00:00+09:00",
		"--zone Europe/Berlin": "2126-11-20T09:00:00+01:00",
		"--rrule FREQ=DAILY --zone Europe/Berlin": "2126-11-20T09:00:00+01:00",
	} {
		n := newFakeNode(t, map[string]response{
			"POST /api/v2/silences": {body: `{"silenceID":"abc"}`}, "GET /api/v2/silence/abc": {code: 500}, effectRoute: {body: "{}"},
		})
		got := n.run(append([]string{"silence", "add", "DiskFull", "-c", "x", "--start", "2126-11-20 09:00"}, strings.Fields(flags)...)...)
		if got.code != 0 || !strings.Contains(n.requests[0].body, `"startsAt":"`+want+`"`) {
			t.Errorf("%q: got %+v after %v, want a start at %s", flags, got, n.requests, want)
		}
	}
}

func TestSilenceAdd(t *testing.T) {
	n := newFakeNode(t, map[string]response{"POST /api/v2/silences": {body: `{"silenceID":"abc"}`}, effectRoute: {body: `{"matched":2,"summary":"Slow (+1 rule)","quorum":true}`}})
	n.responses["GET /api/v2/silence/abc"] = response{code: 500} // the command must still succeed
	got := n.run("silence", "add", "DiskFull", "instance!~db.*", "-a", "ada", "-c", "new disk", "-d", "2d", "--annotation", "ticket=7",
		"--start", "2126-11-20T08:00:00Z")
	if got.code != 0 || got.out != "abc\n" || got.err != "Active from Wed 2126-11-20 08:00:00 UTC until Fri 2126-11-22 08:00:00 UTC (2 d). Matches 2 firing alerts.\n  Slow (+1 rule)\n" {
		t.Fatalf("got %+v, want the ID, the active period and 2 matches", got)
	}
	assertJSON(t, n.requests[0].body, `{"matchers":[{"name":"alertname","value":"DiskFull","isRegex":false,"isEqual":true},
		{"name":"instance","value":"db.*","isRegex":true,"isEqual":false}],"startsAt":"2126-11-20T08:00:00Z","endsAt":"2126-11-22T08:00:00Z",
		"createdBy":"ada","comment":"new disk","annotations":{"ticket":"7"}}`)

	before := time.Now().Add(-time.Second)
	n.requests, n.responses[effectRoute] = nil, response{body: "{}"}
	if got := n.run("silence", "add", "a=b", "-c", "x"); got.code != 0 || got.out != "abc\n" || !strings.Contains(got.err, "Warning: no firing alert matches. Check the labels") {
		t.Fatalf("got %+v, want the ID and a warning that nothing matches", got)
	}
	n.responses[effectRoute] = response{code: 404}
	if got := n.run("silence", "add", "a=b", "-c", "x"); got.code != 0 || !strings.Contains(got.err, "cannot count") {
		t.Errorf("Alertmanager: got %+v, want a note that it cannot count", got)
	}
	n.responses[effectRoute] = response{code: 500}
	if got := n.run("silence", "add", "a=b", "-c", "x"); got.code != 0 || got.out != "abc\n" || !strings.Contains(got.err, "Failed to count") {
		t.Errorf("failing alert query: got %+v, want the ID and a warning", got)
	}
	var s client.Silence
	if err := json.Unmarshal([]byte(n.requests[0].body), &s); err != nil {
		t.Fatal(err)
	}
	if s.StartsAt.Before(before) || s.EndsAt.Sub(s.StartsAt) != time.Hour || s.CreatedBy == "" {
		t.Errorf("defaults: got %+v, want 1h from now, with an author", s)
	}
	if got := n.run("silence", "add", "a=b", "-c", "x", "--end", "2001-01-01T00:00:00Z"); got.code != 2 {
		t.Errorf("a silence that ends before it begins was sent: %+v", got)
	}
}

func TestSilenceDryRun(t *testing.T) {
	n := newFakeNode(t, map[string]response{"GET /api/v2/alerts": {body: twoAlerts}, "GET /api/v2/alerts/groups": {body: "[]"}, "GET /api/tocsin/v1/status": healthyStatus})
	n.responses[planRoute] = response{body: `{"outcomes":[{"action":"created","silence":{"matchers":[{"name":"alertname","value":"DiskFull"}]}}]}`}
	if got := n.run("silence", "add", "DiskFull", "--dry-run"); got.code != 0 || !strings.Contains(got.out, "Disk of db1") {
		t.Errorf("got %+v, want the matching alerts", got)
	}
	n.responses[planRoute] = response{code: 501}
	if got := n.run("silence", "add", "DiskFull", "--dry-run"); got.code != 0 || !strings.Contains(got.out, "Disk of db1") || !strings.Contains(got.err, "cannot check the silence") {
		t.Errorf("with Alertmanager: got %+v, want the matching alerts and a warning", got)
	}
	if got := n.run("silence", "add", "DiskFull", "--start", "2099-01-09 22:00", "-d", "2h", "--utc", "--dry-run"); !strings.Contains(got.err, "from Fri 2099-01-09 22:00:00 UTC until") {
		t.Errorf("with a start: got %+v, want the period", got)
	}
	if got := n.run("silence", "add", "a=b", "or", "a=c", "--dry-run"); got.code != 2 || !strings.Contains(got.err, `"or" has no meaning`) {
		t.Errorf(`with "or": got %+v, want its explanation`, got)
	}
	n.responses["GET /api/v2/alerts"] = response{body: "[]"}
	if got := n.run("silence", "add", "DiskFul", "--dry-run"); got.code != 0 || !strings.Contains(got.err, "no firing alert matches") {
		t.Errorf("with a typo: got %+v, want a warning", got)
	}
}

// newSilenceNode returns a node that serves twoSilences and accepts changes to the active one.
func newSilenceNode(t *testing.T) *fakeNode {
	return newFakeNode(t, map[string]response{
		"GET /api/v2/silences":  {body: twoSilences},
		"POST /api/v2/silences": {body: `{"silenceID":"` + activeID + `"}`}, "DELETE /api/v2/silence/" + activeID: {},
		"GET /api/v2/silence/" + activeID: {code: 500}, planRoute: {body: "{}"},
	})
}

const activeID = "11111111-0000-4000-8000-000000000000"

// lastPutSilence returns the silence that the node received last.
func (n *fakeNode) lastPutSilence() client.Silence {
	n.t.Helper()
	var s client.Silence
	if err := json.Unmarshal([]byte(n.requests[len(n.requests)-2].body), &s); err != nil { // the last request reads it back
		n.t.Fatal(err)
	}
	return s
}

// A new duration counts from now, not from the silence's start.
func TestSilenceUpdate(t *testing.T) {
	n := newSilenceNode(t)
	if got := n.run("silence", "update", activeID, "-c", "longer", "-d", "3h"); got.code != 0 || got.out != activeID+"\n" {
		t.Fatalf("got %+v, want the silence's ID", got)
	}
	s := n.lastPutSilence()
	if left := time.Until(s.EndsAt); left > 3*time.Hour || left < 3*time.Hour-time.Minute || s.Comment != "longer" || s.ID != activeID || s.CreatedBy != "ada" {
		t.Errorf("sent %+v, want the same silence with the new comment, ending in 3h", s)
	}
	if got := n.run("silence", "update", activeID, "--start", "2126-11-20T08:00:00Z", "-d", "3h"); got.code != 0 || n.lastPutSilence().EndsAt.Sub(n.lastPutSilence().StartsAt) != 3*time.Hour {
		t.Errorf("got %+v, sent %+v; want a silence of 3h", got, n.lastPutSilence())
	}
}

// A start without a date must not add the days before a planned silence to it.
func TestSilenceUpdateOfPlannedStart(t *testing.T) {
	n := newSilenceNode(t)
	n.responses["GET /api/v2/silences"] = response{body: strings.Replace(twoSilences, `"startsAt":"2026`, `"startsAt":"2126`, 1)}
	for _, start := range []string{"08:30", "Wed 08:30"} {
		got := n.run("silence", "update", activeID, "--start", start, "--zone", "UTC")
		if last := n.requests[len(n.requests)-1].line; got.code == 0 || !strings.Contains(got.err, `--start "2126-11-20 08:30"`) || !strings.HasPrefix(last, "GET /api/v2/silences") {
			t.Errorf("--start %q: got %+v after %s, want no change, and an error with the date", start, got, last)
		}
	}
	if got := n.run("silence", "update", activeID, "--start", "2126-11-20 08:30", "--zone", "UTC"); got.code != 0 {
		t.Errorf("got %+v, want the suggested form to work", got)
	}
}

func TestMovedSilenceKeepsItsLength(t *testing.T) {
	n := newSilenceNode(t)
	n.responses["GET /api/v2/silences"] = response{body: strings.Replace(twoSilences, `"startsAt":"2026`, `"startsAt":"2126`, 1)}
	n.run("silence", "update", activeID, "-c", "not moved")
	want := n.lastPutSilence().EndsAt.Sub(n.lastPutSilence().StartsAt)
	for _, start := range []string{"2126-11-17 22:00", "2126-11-23 22:00"} {
		got := n.run("silence", "update", activeID, "--start", start, "--zone", "UTC")
		if s := n.lastPutSilence(); got.code != 0 || s.StartsAt.UTC().Format("2006-01-02 15:04") != start || s.EndsAt.Sub(s.StartsAt) != want {
			t.Errorf("--start %q: got %+v, sent %+v; want a length of %v", start, got, s, want)
		}
	}
	if got := n.run("silence", "add", "a=b", "-c", "x", "--start", "Fri 22:00", "--end", "Fri 02:00", "--zone", "UTC"); got.code != 2 || !strings.Contains(got.err, "148 hours") {
		t.Errorf("with a wrong weekday: got %+v, want a usage error with the length", got)
	}
}

func TestSilenceExtend(t *testing.T) {
	n := newSilenceNode(t)
	if got := n.run("silence", "extend", "1111", "+2h"); got.code != 0 || n.lastPutSilence().EndsAt.Format(time.RFC3339) != "2126-11-20T11:00:00Z" || !strings.Contains(got.err, "Active until Wed 2126-11-20 11:00:00 UTC") {
		t.Errorf("got %+v, sent %+v; want an end 2h later", got, n.lastPutSilence())
	}
	for _, args := range [][]string{{"+2h"}, {"1111"}, {"1111", "-c"}, {"1111", "soon"}} {
		if got := n.run(append([]string{"silence", "extend"}, args...)...); got.code != 2 {
			t.Errorf("extend %v: got %+v, want a usage error", args, got)
		}
	}
}

// Silences can be selected by ID prefix and by matchers.
func TestSilenceExpire(t *testing.T) {
	for _, c := range []struct {
		name   string
		stderr string // empty if the command should succeed
	}{
		{activeID, ""},
		{"1", ""},
		{"alertname=DiskFull", "The silence has more matchers than you gave"},
		{"2222", "no silence has the ID 2222\nHint: `tocsin silence query`"},
		{"DiskFull", "Hint: to select silences by alert name, write alertname=DiskFull"},
		{"", "2 silences have IDs that begin with"},
	} {
		n := newSilenceNode(t)
		if c.name == "" {
			n.responses["GET /api/v2/silences"] = response{body: strings.Replace(twoSilences, `"expired"`, `"pending"`, 1)}
		}
		got := n.run("silence", "expire", c.name)
		if c.stderr == "" && (got.code != 0 || !n.hasReceived("DELETE /api/v2/silence/"+activeID)) {
			t.Errorf("expire %s: got %+v after %v; want the silence deleted", c.name, got, n.requests)
		}
		if c.stderr != "" && (got.code != 1 || !strings.Contains(got.err, c.stderr) || n.writes() > 0) {
			t.Errorf("expire %s: got %+v after %v; want an error and no deletion", c.name, got, n.requests)
		}
	}
	n := newSilenceNode(t)
	if got := n.run("silence", "expire", "nope", "1111"); got.code != 1 || n.writes() != 0 {
		t.Errorf("with an unknown ID: got %+v, want nothing changed", got)
	}
}

func TestSilenceRuleFlags(t *testing.T) {
	n := newFakeNode(t, nil)
	for flags, want := range map[string]string{
		"--every=x --rrule=y": "only one of", "--every=x --until-resolved": "only one of", "--zone=Mars/Olympus": "not a time zone",
		"--every=x --end=2126-11-20T08:00:00Z": "use --for", "--rrule=FREQ=DAILY": "time of day",
	} {
		if got := n.run(strings.Fields("silence add Disk -c x " + flags)...); got.code != 2 || !strings.Contains(got.err, want) || len(n.requests) > 0 {
			t.Errorf("%s: got %+v, want a usage error and no request (requests: %+v)", flags, got, n.requests)
		}
	}
}

// The command reports the silence that the node stored, and warns of a broad one.
func TestSilenceAddReports(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"POST /api/v2/silences":   {body: `{"silenceID":"abc"}`},
		"GET /api/v2/silence/abc": {body: `{"id":"abc","endsAt":"2126-11-20T09:00:00Z"}`},
		effectRoute:               {body: `{"matched":12,"critical":11,"total":12}`},
	})
	got := n.run("silence", "add", "job=~.+", "-c", "x")
	for _, want := range []string{"Active until Wed 2126-11-20 09:00:00", "matches 11 critical alerts", "nearly all alerts (12 of 12)", "there is no quorum"} {
		if !strings.Contains(got.err, want) {
			t.Errorf("got %q, want %q", got.err, want)
		}
	}
}

// Matchers can select a colleague's silence as well.
func TestSilenceMatchersSelectSeveral(t *testing.T) {
	const both = `[
 {"id":"window","status":{"state":"pending"},"createdBy":"ada","startsAt":"2126-11-19T22:00:00Z","endsAt":"2126-11-19T23:00:00Z",
  "matchers":[{"name":"cluster","value":"db"}],"annotations":{"tocsin_repeat":"day 22:00","tocsin_zone":"UTC","tocsin_length":"1h","tocsin_since":"2126-11-19T00:00:00Z"}},
 {"id":"other","status":{"state":"active"},"createdBy":"bob","startsAt":"2020-11-20T08:00:00Z","endsAt":"2126-11-21T09:00:00Z",
  "matchers":[{"name":"cluster","value":"db"},{"name":"instance","value":"db7"}]}]`
	for _, c := range []struct {
		args, typed  string
		code, writes int
		stderr       string
	}{
		{"expire cluster=db", "", 1, 0, `cluster="db" instance="db7"  bob`},
		{"extend cluster=db +1h", "no\n", 1, 0, "select 2 silences"},
		{"update cluster=db -c x", "", 1, 0, "--yes"},
		{"expire cluster=db", "yes\n", 0, 1, "select 2 silences"},
		{"extend cluster=db +1h --yes", "", 0, 2, ""},
		{"extend window win +1h", "", 0, 1, ""},
		{"expire window other", "", 0, 1, "To undo: tocsin silence update window --start 2126-11-19T22:00:00Z --end 2126-11-19T23:00:00Z"},
		{"skip cluster=db", "", 0, 1, "Active from Wed 2126-11-20 22:00:00"},
		{"skip window other", "", 1, 0, "nothing was changed: silence other"},
		{"update other window --end 2100-01-01T00:00:00Z", "", 2, 0, "nothing was changed: silence window"},
	} {
		n := newFakeNode(t, map[string]response{
			"GET /api/v2/silences": {body: both}, "POST /api/v2/silences": {body: `{"silenceID":"abc"}`}, "GET /api/v2/silence/abc": {code: 500},
			planRoute: {body: "{}"}, batchRoute: {body: `{"outcomes":[{"silence":{"id":"window","startsAt":"2126-11-19T22:00:00Z","endsAt":"2126-11-19T23:00:00Z"}}]}`},
		})
		got := run(c.typed, strings.Fields("silence "+c.args+" --address "+n.URL)...)
		if strings.HasPrefix(c.args, "expire") && c.writes > 0 && !strings.Contains(fmt.Sprint(n.requests), `"expire_ids":["window","other"]`) {
			t.Errorf("%s: sent %v, want both silences expired", c.args, n.requests)
		}
		if got.code != c.code || n.writes() != c.writes || !strings.Contains(got.err, c.stderr) {
			t.Errorf("%s: got %+v and %d writes, want exit code %d, %d writes and %q", c.args, got, n.writes(), c.code, c.writes, c.stderr)
		}
	}
}

// The node may restrict a new silence to a team, or move it to a later window.
func TestSilenceAddExplainsStoredSilence(t *testing.T) {
	token := filepath.Join(writeFiles(t, "token", "tocsin_x_y"), "token")
	n := newFakeNode(t, map[string]response{"POST /api/v2/silences": {body: `{"silenceID":"abc"}`}, effectRoute: {body: `{"quorum":true}`}})
	add := func(stored string) result {
		n.requests, n.responses["GET /api/v2/silence/abc"] = nil, response{body: stored}
		return n.run("silence", "add", "a=b", "-c", "x", "--end", "2126-11-20T12:00:00Z", "--token-file", token)
	}
	got := add(`{"id":"abc","matchers":[{"name":"a","value":"b"},{"name":"team","value":"db"}]}`)
	if !strings.Contains(got.err, `your team: a="b" team="db"`) || !strings.Contains(n.requests[0].body, `"createdBy":""`) {
		t.Errorf("team: got %+v after %+v, want no author, and the team's matchers", got, n.requests)
	}
	if got := add(`{"id":"abc","status":{"state":"pending"},"startsAt":"2126-11-20T08:00:00Z","endsAt":"2126-11-20T09:00:00Z"}`); got.code != 0 || strings.Contains(got.err, "Warning") {
		t.Errorf("future window: got %+v, want no warning", got)
	}
}
