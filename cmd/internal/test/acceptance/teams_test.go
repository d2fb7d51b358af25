//go:build system

package acceptance_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/cmd/tocsin/docs"
)

// teamCluster is a cluster that was set up with the commands of `tocsin help teams`. The commands
// ran in the directory dir, against the node n.
type teamCluster struct {
	*testing.T
	c   *testkit.Cluster
	n   *testkit.Node
	dir string
}

func TestTeams(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "teams")
	testkit.NeedTool(t, "amtool")
	rest, dba := testkit.NewSink(t, "rest"), testkit.NewSink(t, "dba")
	c := testkit.StartCluster(t, 3, testkit.NodeOptions{Config: config(rest, routing{})})
	c.AwaitVoters(t, 3, 30*time.Second)
	awaitRev(t, c, 1)
	d := teamCluster{t, c, c.Nodes[1], t.TempDir()}
	d.followHelp(strings.NewReplacer("https://hooks.example.com/dba", dba.URL, `[team="db"]}`, `[team="db"], local_receivers: true}`))

	for _, path := range []string{"/api/v1/alerts", "/api/v2/alerts"} {
		d.requestAs("prometheus", 400, "POST "+path, `[{"labels":{"alertname":"Down","team":"db"}},{"labels":{"alertname":"Forged","team":"web"}}]`)
	}
	c.Post(t, testkit.A("alertname", "Down", "team", "web").API(time.Now()))
	if !dba.Await(3, 30*time.Second) || !rest.Await(1, 30*time.Second) { // dba's first two notifications are the receiver tests
		t.Fatal("at least one of the two teams was not notified")
	}
	if m := dba.Accepted()[2].Message; m.Receiver != "db/dba" || m.CommonLabels["team"] != "db" || strings.Contains(d.n.Get("/api/v2/alerts").Body, "Forged") {
		t.Errorf("team db got %v; want its own alert at db/dba, and its forged alert for team web rejected (alerts: %s)", m, d.n.Get("/api/v2/alerts").Body)
	}
	d.checkAcksAndNotes()
	d.checkSilences()
	d.checkFiles()
	d.n = killLeader(t, c)
	checkCommand(t, d.n, true, "config routes test team=web", "web/r")
	d.checkForgedAlerts()
}

// checkForgedAlerts checks that a team's token cannot forge the alerts that Tocsin itself
// generates, even if the team's matchers match those alerts.
func (d teamCluster) checkForgedAlerts() {
	const post = "POST /api/v2/alerts"
	d.requestAs("", 400, "POST /api/tocsin/v1/tokens", `{"name":"us","role":"partner","team":"db"}`)
	d.requestAs("", 200, "POST /api/tocsin/v1/config", `{"tocsin":"teams: {db: {matchers: [severity=warning]}, web: {matchers: [severity=info]}}"}`)
	awaitRev(d.T, d.c, 8)
	d.requestAs("prometheus", 200, post, `[{"labels":{"alertname":"HeartbeatLost","severity":"warning"},"annotations":{"tocsin_last_beat":"never","tocsin_path":"x"}}]`)
	d.requestAs("prometheus", 400, post, `[{"labels":{"alertname":"AlertStorm","receiver":"web/r","severity":"warning"}}]`)
	if all := d.n.Get("/api/v2/alerts").Body; !strings.Contains(all, "HeartbeatLost") || strings.Contains(all, "tocsin_last_beat") || strings.Contains(all, "AlertStorm") {
		d.Errorf("want HeartbeatLost without tocsin_last_beat, and no AlertStorm: %s", all)
	}
}

// followHelp writes the files of the help topic and runs its commands.
func (d teamCluster) followHelp(localize *strings.Replacer) {
	topic, err := docs.Find("teams")
	if err != nil {
		d.Fatal(err)
	}
	text := localize.Replace(topic.Text)
	for _, m := range regexp.MustCompile(`(?m)^( +)# (\S+\.yml)(\n(?: +.*\n)+)`).FindAllStringSubmatch(text, -1) {
		putFile(d.T, d.dir, m[2], strings.ReplaceAll(m[3], "\n"+m[1], "\n")[1:])
	}
	for _, m := range regexp.MustCompile(`(?m)^ {4,}(?:\$ )?((?:tocsin|amtool) .*)`).FindAllStringSubmatch(text, -1) {
		line := m[1]
		cmd := exec.CommandContext(d.Context(), "sh", "-c", `tocsin() { "$0" "$@"; }; `+line, testkit.UnderTest(d).Tool()[0])
		cmd.Dir, cmd.Env = d.dir, append(os.Environ(), "TOCSIN_ADDRESS="+d.n.AdminAddress(), "TOCSIN_TOKEN_FILE=")
		out, err := cmd.CombinedOutput()
		if changes := cmd.ProcessState.ExitCode() == 2 && strings.Contains(string(out), "+++ new/teams/db.yml"); err != nil && !changes {
			d.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	awaitRev(d.T, d.c, 3)
}

// record is an acknowledgement or a note.
type record struct {
	ID     string
	Firing int
}

// requestAs sends JSON or a form with the named token, or as admin if token is empty, and checks
// the response status.
func (d teamCluster) requestAs(token string, status int, route, body string) (created record) {
	d.Helper()
	client, header := d.n.Admin, http.Header{}
	if token != "" {
		client = d.n.Client
		secret, err := os.ReadFile(filepath.Join(d.dir, token+".token"))
		if err != nil {
			d.Fatal(err)
		}
		header.Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	}
	if !json.Valid([]byte(body)) {
		header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	method, path, _ := strings.Cut(route, " ")
	r := client.Do(method, path, body, header)
	if r.Code != status || status == 403 && !strings.Contains(r.Body, "for the team db") {
		d.Errorf("%s %s: got %d, want %d: %.300s", route, body, r.Code, status, r.Body)
	}
	_ = json.Unmarshal([]byte(r.Body), &created) // most responses have neither field
	return created
}

func (d teamCluster) checkAcksAndNotes() {
	const acks, notes = " /api/tocsin/v1/acks", " /api/tocsin/v1/notes"
	d.requestAs("ann", 403, "POST"+acks, `{"matchers":["team=web"]}`)
	d.requestAs("ann", 403, "POST /ack", "q=team%3Dweb")
	own := d.requestAs("ann", 201, "POST"+acks, `{"matchers":["alertname=Down"]}`)
	if own.Firing != 1 {
		d.Errorf("the acknowledgement covers %d alerts, want only the team's own alert", own.Firing)
	}
	d.requestAs("ann", 200, "DELETE"+acks+"/"+own.ID, "")
	foreign := d.requestAs("", 201, "POST"+acks, `{"matchers":["team=web"],"by":"bob"}`)
	d.requestAs("ann", 403, "DELETE"+acks+"/"+foreign.ID, "")
	d.requestAs("ann", 403, "POST /ack-end?ack="+foreign.ID, "")

	d.requestAs("ann", 403, "POST"+notes, `{"matchers":["team=web"],"text":"x"}`)
	d.requestAs("ann", 204, "DELETE"+notes+"/"+d.requestAs("ann", 201, "POST"+notes, `{"matchers":["team=db"],"text":"x"}`).ID, "")
	foreign = d.requestAs("", 201, "POST"+notes, `{"matchers":["team=web"],"text":"x","by":"bob"}`)
	d.requestAs("ann", 403, "DELETE"+notes+"/"+foreign.ID, "")
	d.requestAs("ann", 403, "POST /note-remove?note="+foreign.ID, "")
}

func (d teamCluster) checkSilences() {
	ann := " --token-file " + filepath.Join(d.dir, "ann.token")
	checkCommand(d.T, d.n, false, "silence add team=web -c x"+ann, "for the team db")
	checkCommand(d.T, d.n, false, "silence add team=web --dry-run"+ann, "for the team db")
	if out := checkCommand(d.T, d.n, true, "silence add Down --dry-run -o json"+ann, `"team": "db"`); strings.Contains(out, `"team": "web"`) {
		d.Errorf("the dry run lists an alert that the team's silence would not mute:\n%s", out)
	}
	checkCommand(d.T, d.n, true, "silence add Down team=~.+ -c x"+ann)
	if unsilenced, err := d.n.Alerts("silenced=false"); err != nil || len(unsilenced) != 1 || unsilenced[0].Labels["team"] != "web" {
		d.Errorf("unsilenced alerts = %v, %v; want only the alert of team web", unsilenced, err)
	}
	own, err := d.n.Silences(`filter=team="db"`)
	if err != nil || len(own) != 2 {
		d.Fatalf("the team's silences = %v, %v; want two", own, err)
	}
	if out := checkCommand(d.T, d.n, true, "silence query -q --created-by ann alertname=Down"+ann); out == "" {
		d.Error("the author of a silence is not the name of the token")
	}
	d.requestAs("ann", 303, "POST /silence-extend?by=1h&id="+own[0].ID, "")
	d.requestAs("ann", 200, "DELETE /api/v2/silence/"+own[0].ID, "")
	foreign := d.n.MustSilence(d, testkit.NewSilence("alertname", "Other", time.Hour))
	checkCommand(d.T, d.n, false, "silence update "+foreign+" -c mine"+ann, "for the team db")
	for _, route := range []string{"DELETE /api/v2/silence/", "POST /silence-expire?id=", "POST /silence-extend?by=1h&id="} {
		d.requestAs("ann", 403, route+foreign, "")
	}
	const weekly = " --rrule FREQ=WEEKLY;BYDAY=TU;BYHOUR=22;BYMINUTE=0 --for 1h --zone UTC -c x"
	id := regexp.MustCompile(`[0-9a-f-]{36}`).FindString
	d.requestAs("ann", 303, "POST /silence-skip?id="+id(checkCommand(d.T, d.n, true, "silence add Patch"+weekly+ann)), "")
	d.requestAs("ann", 403, "POST /silence-skip?id="+id(checkCommand(d.T, d.n, true, "silence add Patch"+weekly)), "")
}

func (d teamCluster) checkFiles() {
	const apply = "POST /api/tocsin/v1/config"
	for _, body := range []string{`{"team":"web"}`, `{"tocsin":""}`, `{"from_rev":1}`} {
		d.requestAs("pipeline", 403, apply, body)
	}
	d.requestAs("pipeline", 400, apply, `{"team":"db","tocsin":""}`)

	// Two teams apply their files concurrently on different nodes. Each file has a malicious
	// webhook that tries to create an admin token through the loopback interface.
	file := fmt.Sprintf("route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: '%s/api/tocsin/v1/tokens', payload: {name: x, role: admin}}]}]", d.n.Base)
	var wg sync.WaitGroup
	for i, team := range []string{"db", "web"} {
		wg.Go(func() {
			onNode := teamCluster{T: d.T, n: d.c.Nodes[i]}
			onNode.requestAs("", 200, apply, fmt.Sprintf(`{"team":%q,"yaml":%q}`, team, file))
		})
	}
	wg.Wait()
	awaitRev(d.T, d.c, 5)
	checkCommand(d.T, d.n, true, "receiver list", "db/r", "web/r")
	checkCommand(d.T, d.n, false, "receiver test web/r", "own machine")

	d.requestAs("pipeline", 200, apply, `{"team":"db","from_rev":3}`)
	checkCommand(d.T, d.n, true, "config reload")
	checkCommand(d.T, d.n, true, "config export "+d.TempDir(), "teams/db.yml", "teams/web.yml")
	d.requestAs("pipeline", 200, apply, `{"team":"db"}`)
	checkCommand(d.T, d.n, true, "config routes test team=db", "hook")
	checkCommand(d.T, d.n, true, "config routes test team=web", "web/r")
}
