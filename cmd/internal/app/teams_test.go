package app_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// An older release accepted a team's file that this release rejects. The team's alerts are still
// notified, through the main file's routes. The status explains why, and other teams can still
// apply their files.
func TestTeamFileThatStoppedLoading(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 1, func(n *testNode) {
			r := prometheus.NewRegistry()
			n.opts.Registerer, n.opts.Gatherer = r, r
		})
		n := tc.nodes[0]
		responseContains := func(path, text string) bool {
			return strings.Contains(n.do(http.MethodGet, path, "").Body.String(), text)
		}
		err := n.PutUnchecked(t.Context(), &model.ConfigVersion{
			YAML: []byte(testConfig), Tocsin: []byte("teams: {db: {matchers: [team=db]}, web: {matchers: [team=web]}}"),
			Teams: []model.ConfigFile{{Name: "db", Text: []byte("route: {receiver: r}\nreceivers: [{name: r, hipchat_configs: []}]")}},
		})
		if err != nil {
			t.Fatal(err)
		}
		tc.post(`{"alertname":"Down","team":"db"}`, time.Now().Add(time.Hour))
		waitFor(t, time.Minute, "the main file's receiver is notified", func() bool { return len(tc.receiver.notificationsFor("Down", "firing")) == 1 })
		for _, team := range []string{"web", "db"} {
			if w := n.do(http.MethodPost, "/api/tocsin/v1/config", `{"team":"`+team+`","yaml":"route: {receiver: r}\nreceivers: [{name: r}]"}`); w.Code != http.StatusOK {
				t.Fatalf("%s cannot apply: %s", team, w.Body)
			}
			time.Sleep(5 * time.Second) // longer than doctor's cache
			leftOut := team == "web"
			for _, path := range []string{"status", "doctor", "why?filter=team%3Ddb"} {
				if responseContains("/api/tocsin/v1/"+path, "teams/db.yml:2:23: unknown key hipchat_configs") != leftOut {
					t.Errorf("after team %s applied its file, want %s to report db's invalid file: %v", team, path, leftOut)
				}
			}
			if responseContains("/metrics", `tocsin_team_config_ok{team="db"} 0`) != leftOut || !responseContains("/metrics", `tocsin_team_config_ok{team="web"} 1`) {
				t.Errorf("after team %s applied its file, want tocsin_team_config_ok to be 1 for web, and 0 for db only while its file is invalid", team)
			}
		}
	})
}

// Each new configuration version rebuilds all groups. A team that applies its file more often than
// group_wait and group_interval must not postpone other teams' notifications forever.
func TestTeamThatAppliesAllTheTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		waitFor(t, time.Minute, "the team is defined", func() bool {
			return tc.nodes[0].do(http.MethodPost, "/api/tocsin/v1/config", `{"tocsin":"teams: {db: {matchers: [team=db]}}"}`).Code == http.StatusOK
		})
		for i := range 25 {
			if i == 0 || i == 5 {
				tc.post(fmt.Sprintf(`{"alertname":"Down","instance":"%d"}`, i), time.Now().Add(time.Hour))
			}
			body := fmt.Sprintf(`{"team":"db","yaml":"route: {receiver: r}\nreceivers: [{name: r}] # %d"}`, i)
			if w := tc.nodes[0].do(http.MethodPost, "/api/tocsin/v1/config", body); w.Code != http.StatusOK {
				t.Fatal(w.Body)
			}
			time.Sleep(1500 * time.Millisecond)
		}
		if got := tc.receiver.notifications(); len(got) != 2 {
			t.Errorf("want a notification for each of the two alerts, got %v", got)
		}
	})
}

func TestTeamOfAStoredTokenStays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		n := tc.nodes[0]
		admin, viewer := tc.issueToken(n, "ci", "admin", 0), tc.issueToken(n, "pr", "viewer", 0)
		n.mustDo(t, http.MethodPost, configPath, `{"tocsin":"`+twoTeams+`"}`)
		n.tokenOfDB(t, "ingest")
		if w := n.do(http.MethodPost, adminPath+"/tokens", `{"name":"brief","role":"ingest","team":"web","ttl_seconds":60}`); w.Code != http.StatusCreated {
			t.Fatal(w.Body)
		}
		time.Sleep(2 * time.Minute)

		renamed := directoryOf(testConfig)
		renamed.Tocsin = new("\nteams: {database: {matchers: [team=db]}}")
		expectRefusal := func(name, body string) {
			t.Helper()
			const want = "the team db is missing, so these tokens would stop working: db-ingest;"
			if rev := n.Machine().View().Config().Rev; rev != 2 || !strings.Contains(body, want) || strings.Contains(body, "brief") {
				t.Errorf("%s: version %d is active, and the response is %s; want version 2, and only %q", name, rev, body, want)
			}
		}
		for name, r := range map[string]struct {
			path, token string
			proposal    apitypes.ConfigProposal
		}{
			"plan":          {configPath + "/plan", admin, renamed},
			"viewer's plan": {configPath + "/plan", viewer, renamed},
			"apply":         {configPath, admin, renamed},
			"rollback":      {configPath, admin, apitypes.ConfigProposal{FromRev: 1}},
		} {
			_, body := n.propose(r.path, r.token, r.proposal)
			expectRefusal(name, body)
		}
		n.writeBesideConfig(t, "tocsin.yml", *renamed.Tocsin)
		body := n.do(http.MethodPost, "/-/reload", "").Body.String()
		expectRefusal("reload", body)
		if !strings.Contains(body, "tocsin.yml:2:1") {
			t.Errorf("reload: %s, want the position of teams", body)
		}

		n.do(http.MethodDelete, adminPath+"/tokens/db-ingest", "")
		if status, body := n.propose(configPath, admin, renamed); status != http.StatusOK {
			t.Errorf("apply after the token is revoked: %d %s", status, body)
		}
	})
}

func TestRestoreMayRemoveATeamWithTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestCluster(t, 1).nodes[0]
		backup := n.mustDo(t, http.MethodGet, adminPath+"/snapshot", "")
		n.mustDo(t, http.MethodPost, configPath, `{"tocsin":"`+twoTeams+`"}`)
		token := n.tokenOfDB(t, "operator")
		expectWrites := func(want int) {
			t.Helper()
			silence := `{"matchers":[{"name":"team","value":"db","isRegex":false}],"startsAt":"2000-01-01T00:00:00Z","endsAt":"2000-01-02T00:00:00Z","createdBy":"me","comment":"why"}`
			for path, body := range map[string]string{"/api/v2/alerts": `[{"labels":{"alertname":"A","team":"db"}}]`, "/api/v2/silences": silence} {
				if w := n.doRemote(http.MethodPost, path, body, "Authorization", "Bearer "+token); w.Code != want {
					t.Errorf("POST %s: %d %s, want %d", path, w.Code, w.Body, want)
				}
			}
		}
		expectWrites(http.StatusOK)

		for _, query := range []string{"?dry_run=true", ""} {
			if got := n.mustDo(t, http.MethodPost, adminPath+"/snapshot/restore"+query, backup); !strings.Contains(got, "would stop working: db-operator") {
				t.Errorf("restore%s = %s, want a warning about the token", query, got)
			}
		}
		expectWrites(http.StatusForbidden)
		if status, body := n.propose(configPath, token, directoryOf(testConfig)); status != http.StatusForbidden {
			t.Errorf("apply with the team's token: %d %s, want 403", status, body)
		}

		n.mustDo(t, http.MethodPost, configPath, `{"tocsin":"teams: {web: {matchers: [team=web]}}"}`)
		expectWrites(http.StatusForbidden)
		n.mustDo(t, http.MethodPost, configPath, `{"tocsin":"`+twoTeams+`"}`)
		expectWrites(http.StatusOK)
	})
}
