package app_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/httpapi/apitypes"
)

const (
	configPath = "/api/tocsin/v1/config"
	twoTeams   = "teams: {db: {matchers: [team=db]}, web: {matchers: [team=web]}}"
	teamYAML   = "route: {receiver: r}\nreceivers: [{name: r}]"
)

// directoryOf returns the proposal for a directory that has the files of the teams.
func directoryOf(main string, teams ...string) apitypes.ConfigProposal {
	p := apitypes.ConfigProposal{YAML: main, Tocsin: new(twoTeams), Teams: []apitypes.File{}}
	for _, name := range teams {
		p.Teams = append(p.Teams, apitypes.File{Name: name, Text: teamYAML})
	}
	return p
}

// propose posts p with a token, or anonymously if that is empty, and returns the status and the body.
func (n *testNode) propose(path, token string, p apitypes.ConfigProposal) (status int, body string) {
	text, _ := json.Marshal(p) // it has only strings and numbers
	var headers []string
	if token != "" {
		headers = []string{"Authorization", "Bearer " + token}
	}
	w := n.doRemote(http.MethodPost, path, string(text), headers...)
	return w.Code, w.Body.String()
}

// newClusterOfTeams returns a cluster that runs main and the files of two teams, and an admin's token.
func newClusterOfTeams(t *testing.T, size int, main string) (tc *testCluster, admin string) {
	t.Helper()
	tc = newTestCluster(t, size)
	admin = tc.issueToken(tc.nodes[0], "ci", "admin", 0)
	if status, body := tc.nodes[0].propose(configPath, admin, directoryOf(main, "db", "web")); status != http.StatusOK {
		t.Fatalf("apply a directory: %d %s", status, body)
	}
	return tc, admin
}

func (n *testNode) tokenOfDB(t *testing.T, role string) string {
	t.Helper()
	w := n.do(http.MethodPost, "/api/tocsin/v1/tokens", `{"name":"db-`+role+`","role":"`+role+`","team":"db"}`)
	var created struct{ Secret string }
	if err := json.Unmarshal(w.Body.Bytes(), &created); err != nil || created.Secret == "" {
		t.Fatalf("create a team's token: %d %s", w.Code, w.Body)
	}
	return created.Secret
}

func TestApplyDirectory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc, admin := newClusterOfTeams(t, 3, testConfig)
		n := tc.nodes[0]
		db := n.tokenOfDB(t, "admin")
		expect := func(name string, rev uint64, teams ...string) {
			t.Helper()
			v := n.Machine().View().Config()
			var got []string
			for _, f := range v.Teams {
				got = append(got, f.Name)
			}
			if v.Rev != rev || !slices.Equal(got, teams) {
				t.Fatalf("%s: version %d has the teams %v, want version %d with %v", name, v.Rev, got, rev, teams)
			}
		}
		withoutTocsin, asTeam, broken, emptied := directoryOf(testConfig, "db"), directoryOf(teamYAML, "db"), directoryOf(teamYAML, "db", "web"), directoryOf(testConfig, "db")
		withoutTocsin.Tocsin, asTeam.Tocsin, asTeam.Team, broken.Teams[1].Text, emptied.Teams[0].Text = nil, nil, "db", "route: [", ""
		for _, c := range []struct {
			name, token string
			p           apitypes.ConfigProposal
			want        string
		}{
			{"no team's file", admin, directoryOf(testConfig), "the directory has no files of teams"},
			{"no tocsin.yml", admin, withoutTocsin, "the directory has no tocsin.yml"},
			{"one broken file", admin, broken, `"file":"teams/web.yml","line":1`},
			{"a team twice", admin, directoryOf(testConfig, "db", "db"), "two files for the team"},
			{"a team's token", db, directoryOf(testConfig, "db"), "with --team db"},
			{"a team's token with its team", db, asTeam, "excludes team"},
		} {
			if status, body := n.propose(configPath, c.token, c.p); status/100 != 4 || !strings.Contains(body, c.want) {
				t.Errorf("%s: got %d %s, want a refusal with %q", c.name, status, body, c.want)
			}
			expect(c.name, 2, "db", "web")
		}

		if _, body := n.propose(configPath+"/plan", admin, directoryOf(testConfig, "db")); !strings.Contains(body, `--- version 2/teams/web.yml\n+++ /dev/null`) {
			t.Errorf("the plan doesn't show the removal: %s", body)
		}
		if _, body := n.propose(configPath, admin, directoryOf(testConfig, "db")); !strings.Contains(body, `"removed":["teams/web.yml"]`) {
			t.Errorf("the response doesn't show the removal: %s", body)
		}
		expect("a file that is gone", 3, "db")
		n.propose(configPath, admin, emptied)
		expect("an empty file", 4)

		tc.isolate()
		time.Sleep(time.Minute)
		for _, path := range []string{configPath, configPath + "/plan"} {
			for _, p := range []apitypes.ConfigProposal{emptied, directoryOf(testConfig, "web")} {
				if status, body := n.propose(path, admin, p); status != http.StatusServiceUnavailable {
					t.Errorf("%s without a quorum: got %d %s, want 503", path, status, body)
				}
			}
		}
		expect("without a quorum", 4)
	})
}

func TestViewerPlans(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const password = "made-up-password"
		main := func(settings string) string {
			return "route: {receiver: a}\nreceivers: [{name: a, webhook_configs: [{url: 'http://example.com/', http_config: {" + settings + "}}]}]"
		}
		auth := func(guess string) string { return "basic_auth: {username: a, password: " + guess + "}" }
		tc, admin := newClusterOfTeams(t, 1, main(auth(password)))
		n := tc.nodes[0]
		viewer, dbViewer, dbOperator := tc.issueToken(n, "pr", "viewer", 0), n.tokenOfDB(t, "viewer"), n.tokenOfDB(t, "operator")
		plan := func(token string, p apitypes.ConfigProposal) string {
			t.Helper()
			status, body := n.propose(configPath+"/plan", token, p)
			if status != http.StatusOK || strings.Contains(body, password) {
				t.Fatalf("plan: got %d %s, want 200 without the password", status, body)
			}
			return body
		}
		same, team := directoryOf(main(auth(password)), "db", "web"), apitypes.ConfigProposal{Team: "db", YAML: "route: {receiver: s}\nreceivers: [{name: s}]"}
		if body := plan(viewer, same); !strings.Contains(body, `"changes":false`) {
			t.Errorf("the active files: got %s, want no changes", body)
		}
		for token, isLimited := range map[string]bool{viewer: true, dbViewer: true, dbOperator: false, admin: false} {
			if body := plan(token, team); !strings.Contains(body, `"added":["db/s"]`) || strings.Contains(body, "viewer role") != isLimited {
				t.Errorf("a team's file: got %s, want the new receiver, and limits = %v", body, isLimited)
			}
		}
		right, wrong := plan(viewer, directoryOf("#\n"+main(auth(password)), "db", "web")), plan(viewer, directoryOf(main(auth("another-guess")), "db", "web"))
		if right != wrong || !strings.Contains(wrong, `"changes":true`) {
			t.Errorf("a right guess gives %s, and a wrong one %s; want the same change", right, wrong)
		}
		moved := plan(viewer, directoryOf(strings.Replace(same.YAML, "example.com/", "example.com/other", 1), "db", "web"))
		if !strings.Contains(moved, `"changed":["a"]`) || !strings.Contains(moved, "the diff omits changed secrets") || strings.Contains(moved, "example.com") {
			t.Errorf("another URL gives %s, want the receiver, but no URL", moved)
		}

		file := filepath.Join(t.TempDir(), "file")
		withFile := directoryOf(main("tls_config: {ca_file: "+file+"}, http_headers: {A: {files: ["+file+"]}}"), "db", "web")
		withFile.Tocsin = new(twoTeams + "\naccess: {anonymous: viewer, tokens: [{name: a, role: viewer, secret_file: " + file + "}]}\nslack: {app_token_file: " + file + "}")
		missing := plan(viewer, withFile)
		if err := os.WriteFile(file, []byte("\ufeffno certificate"), 0o600); err != nil {
			t.Fatal(err)
		}
		if present := plan(viewer, withFile); present != missing || strings.Contains(present, `"problems"`) || !strings.Contains(plan(admin, withFile), `"problems"`) {
			t.Errorf("a missing file gives %s, and an invalid one %s; want problems only for an admin", missing, present)
		}

		for _, c := range []struct {
			name, path, token string
			p                 apitypes.ConfigProposal
		}{
			{"anonymous", "/plan", "", same},
			{"apply", "", viewer, same},
			{"only tocsin.yml", "/plan", viewer, apitypes.ConfigProposal{Tocsin: same.Tocsin}},
			{"only the main file", "/plan", viewer, apitypes.ConfigProposal{YAML: same.YAML}},
			{"rollback", "/plan", viewer, apitypes.ConfigProposal{FromRev: 1}},
			{"a team's viewer", "/plan", dbViewer, same},
			{"a team's operator", "/plan", dbOperator, same},
		} {
			if status, body := n.propose(configPath+c.path, c.token, c.p); status != http.StatusUnauthorized && status != http.StatusForbidden {
				t.Errorf("%s: got %d %s, want a denial", c.name, status, body)
			}
		}
	})
}
