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
)

// teamCluster is a cluster on which the commands of `tocsin help teams` have run, in dir and
// against n.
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
	if !dba.Await(2, 30*time.Second) || !rest.Await(1, 30*time.Second) { // the first was the test message
		t.Fatal("not both teams were notified")
	}
	if m := dba.Accepted()[1].Message; m.Receiver != "db/dba" || m.CommonLabels["team"] != "db" || strings.Contains(d.n.Get("/api/v2/alerts").Body, "Forged") {
		t.Errorf("the team got %v, or has posted another's alert", m)
	}
	d.checkAcksAndNotes()
	d.checkSilences()
	d.checkFiles()
	d.n = killLeader(t, c)
	checkCommand(t, d.n, true, "config routes test team=web", "web/r")
	d.checkForgedAlerts()
}

// checkForgedAlerts posts Tocsin's own alerts with the token of a team whose matchers match them.
func (d teamCluster) checkForgedAlerts() {
	const post = "POST /api/v2/alerts"
	d.requestAs("", 400, "POST /api/tocsin/v1/tokens", `{"name":"us","role":"partner","team":"db"}`)
	d.requestAs("", 200, "POST /api/tocsin/v1/config", `{"tocsin":"teams: {db: {matchers: [severity=warning]}, web: {matchers: [severity=info]}}"}`)
	awaitRev(d.T, d.c, 8)
	d.requestAs("prometheus", 200, post, `[{"labels":{"alertname":"HeartbeatLost","severity":"warning"},"annotations":{"tocsin_last_beat":"never","tocsin_path":"x"}}]`)
	d.requestAs("prometheus", 400, post, `[{"labels":{"alertname":"AlertStorm","receiver":"web/r","severity":"warning"}}]`)
	if all := d.n.Get("/api/v2/alerts").Body; !strings.Contains(all, "HeartbeatLost") || strings.Contains(all, "tocsin_last_beat") || strings.Contains(all, "AlertStorm") {
		d.Errorf("want HeartbeatLost without its last beat, and no storm: %s", all)
	}
}

// followHelp writes the files of the help topic and runs its commands.
func (d teamCluster) followHelp(here *strings.Replacer) {
	page := here.Replace(mustRunTocsin(d.T, "help", "teams"))
	for _, m := range regexp.MustCompile("(?s)```yaml\n# (\\S+)\n(.*?)```").FindAllStringSubmatch(page, -1) {
		putFile(d.T, d.dir, m[1], m[2])
	}
	for _, line := range regexp.MustCompile(`(?m)^    (tocsin|amtool) .*`).FindAllString(page, -1) {
		cmd := exec.CommandContext(d.Context(), "sh", "-c", strings.Replace(line, "    tocsin", `"$0"`, 1), testkit.UnderTest(d).Tool()[0])
		cmd.Dir, cmd.Env = d.dir, append(os.Environ(), "TOCSIN_ADDRESS="+d.n.Base, "TOCSIN_TOKEN_FILE=")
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
func (d teamCluster) requestAs(token string, status int, route, body string) (made record) {
	d.Helper()
	header := http.Header{}
	if token != "" {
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
	r := d.n.Do(method, path, body, header)
	if r.Code != status || status == 403 && !strings.Contains(r.Body, "for the team db") {
		d.Errorf("%s %s: got %d, want %d: %.300s", route, body, r.Code, status, r.Body)
	}
	_ = json.Unmarshal([]byte(r.Body), &made) // most responses have neither field
	return made
}

func (d teamCluster) checkAcksAndNotes() {
	const acks, notes = " /api/tocsin/v1/acks", " /api/tocsin/v1/notes"
	d.requestAs("ann", 403, "POST"+acks, `{"matchers":["team=web"]}`)
	d.requestAs("ann", 403, "POST /ack", "q=team%3Dweb")
	own := d.requestAs("ann", 201, "POST"+acks, `{"matchers":["alertname=Down"]}`)
	if own.Firing != 1 {
		d.Errorf("the team has acknowledged %d alerts", own.Firing)
	}
	d.requestAs("ann", 200, "DELETE"+acks+"/"+own.ID, "")
	other := d.requestAs("", 201, "POST"+acks, `{"matchers":["team=web"],"by":"bob"}`)
	d.requestAs("ann", 403, "DELETE"+acks+"/"+other.ID, "")
	d.requestAs("ann", 403, "POST /ack-end?ack="+other.ID, "")

	d.requestAs("ann", 403, "POST"+notes, `{"matchers":["team=web"],"text":"x"}`)
	d.requestAs("ann", 204, "DELETE"+notes+"/"+d.requestAs("ann", 201, "POST"+notes, `{"matchers":["team=db"],"text":"x"}`).ID, "")
	other = d.requestAs("", 201, "POST"+notes, `{"matchers":["team=web"],"text":"x","by":"bob"}`)
	d.requestAs("ann", 403, "DELETE"+notes+"/"+other.ID, "")
	d.requestAs("ann", 403, "POST /note-remove?note="+other.ID, "")
}

func (d teamCluster) checkSilences() {
	ann := " --token-file " + filepath.Join(d.dir, "ann.token")
	checkCommand(d.T, d.n, false, "silence add team=web -c x"+ann, "for the team db")
	checkCommand(d.T, d.n, true, "silence add Down team=~.+ -c x"+ann)
	if loud, err := d.n.Alerts("silenced=false"); err != nil || len(loud) != 1 || loud[0].Labels["team"] != "web" {
		d.Errorf("not silenced: %v, %v", loud, err)
	}
	own, err := d.n.Silences(`filter=team="db"`)
	if err != nil || len(own) != 2 {
		d.Fatalf("the team's silences: %v, %v", own, err)
	}
	d.requestAs("ann", 303, "POST /silence-extend?by=1h&id="+own[0].ID, "")
	d.requestAs("ann", 200, "DELETE /api/v2/silence/"+own[0].ID, "")
	other := d.n.MustSilence(d, testkit.NewSilence("alertname", "Other", time.Hour))
	checkCommand(d.T, d.n, false, "silence update "+other+" -c mine"+ann, "for the team db")
	for _, route := range []string{"DELETE /api/v2/silence/", "POST /silence-expire?id=", "POST /silence-extend?by=1h&id="} {
		d.requestAs("ann", 403, route+other, "")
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

	// Two teams apply at once on different nodes. Their receivers try to create a token through the
	// loopback interface.
	file := fmt.Sprintf("route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: '%s/api/tocsin/v1/tokens', payload: {name: x, role: admin}}]}]", d.n.Base)
	var both sync.WaitGroup
	for i, team := range []string{"db", "web"} {
		both.Go(func() {
			at := teamCluster{T: d.T, n: d.c.Nodes[i]}
			at.requestAs("", 200, apply, fmt.Sprintf(`{"team":%q,"yaml":%q}`, team, file))
		})
	}
	both.Wait()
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
