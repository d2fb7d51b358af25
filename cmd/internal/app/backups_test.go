package app_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

const adminPath = "/api/tocsin/v1"

// mustDo makes a request that must return 200, and returns the response body.
func (n *testNode) mustDo(t *testing.T, method, path, body string) string {
	t.Helper()
	w := n.do(method, path, body)
	if w.Code != http.StatusOK {
		t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	return w.Body.String()
}

func (n *testNode) silenceNow(t *testing.T, name string) string {
	t.Helper()
	var out struct{ SilenceID string }
	body := fmt.Sprintf(`{"matchers":[{"name":"alertname","value":%q,"isRegex":false}],"startsAt":%q,"endsAt":%q,"createdBy":"me","comment":"why"}`,
		name, time.Now().Format(time.RFC3339), time.Now().Add(time.Hour).Format(time.RFC3339))
	if err := json.Unmarshal([]byte(n.mustDo(t, "POST", "/api/v2/silences", body)), &out); err != nil {
		t.Fatal(err)
	}
	return out.SilenceID
}

// The preview of a restore has the plan for the backup's configuration, and shows no secret.
func TestRestorePreviewHasThePlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestCluster(t, 1).nodes[0]
		apply := func(key string) {
			n.mustDo(t, "POST", adminPath+"/config", fmt.Sprintf(`{"yaml":%q}`, testConfig+"    pagerduty_configs: [{routing_key: "+key+"}]\n"))
		}
		apply("hunter2-revoked")
		backup := n.mustDo(t, "GET", adminPath+"/snapshot", "")
		apply("hunter2-current")

		want := strings.TrimSpace(n.mustDo(t, "POST", adminPath+"/config/plan", `{"from_rev":2}`))
		want = regexp.MustCompile(`"hash":"\w+",`).ReplaceAllString(want, "") // only a proposal has one
		got := n.mustDo(t, "POST", adminPath+"/snapshot/restore?dry_run=true", backup)
		if !strings.Contains(got, `"config_plan":`+want) || !strings.Contains(got, "routing_key") || strings.Contains(got, "hunter2") {
			t.Errorf("dry run = %s\nwant the name of the secret but not its value, and the plan %s", got, want)
		}
	})
}

// After a restore all nodes have the state of the backup, and no notification is repeated. A second
// restore changes nothing, and neither does a rejected one.
func TestRestoreOfARunningCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		kept := tc.nodes[0].silenceNow(t, "kept")
		tc.post(`{"alertname":"before"}`, time.Now().Add(24*time.Hour))
		waitFor(t, time.Minute, "the first alert is notified", func() bool { return len(tc.receiver.notificationsFor("before", "firing")) == 1 })
		backup := tc.nodes[1].mustDo(t, "GET", adminPath+"/snapshot", "")

		tc.post(`{"alertname":"after"}`, time.Now().Add(24*time.Hour))
		waitFor(t, time.Minute, "the second alert is notified", func() bool { return len(tc.receiver.notificationsFor("after", "firing")) == 1 })
		tc.nodes[2].mustDo(t, "DELETE", "/api/v2/silence/"+kept, "")
		added := tc.nodes[2].silenceNow(t, "added")
		yaml, err := json.Marshal(map[string]string{"yaml": strings.Replace(testConfig, "12h", "13h", 1)})
		if err != nil {
			t.Fatal(err)
		}
		tc.nodes[0].mustDo(t, "POST", adminPath+"/config", string(yaml))

		before := tc.nodes[0].Machine().View()
		damaged := []byte(backup)
		damaged[len(damaged)/2] ^= 0xff
		for wantMessage, bad := range map[string]string{
			"it is truncated": backup[:len(backup)/2], "not a backup made by tocsin": "x", "the backup is damaged": string(damaged),
		} {
			if w := tc.nodes[0].do("POST", adminPath+"/snapshot/restore", bad); w.Code != 422 || !strings.Contains(w.Body.String(), wantMessage) {
				t.Errorf("restore of an invalid backup: want 422 with %q, got %d %s", wantMessage, w.Code, w.Body)
			}
		}
		if got := tc.nodes[0].mustDo(t, "POST", adminPath+"/snapshot/restore?dry_run=true", backup); !strings.Contains(got, `"config_from":1`) {
			t.Errorf("dry run = %s, want config_from 1", got)
		}
		if v := tc.nodes[0].Machine().View(); v.Config().Rev != before.Config().Rev || v.SilenceRev() != before.SilenceRev() {
			t.Fatal("a rejected restore or a dry run changed the state")
		}

		got := tc.nodes[2].mustDo(t, "POST", adminPath+"/snapshot/restore", backup)
		if !strings.Contains(got, `"config_from":1,"config_rev":3`) || !strings.Contains(got, `"silences_changed":1,"silences_expired":1,"ended_silences":["`) || !strings.Contains(got, `"doubted":0`) {
			t.Errorf("restore = %s, want version 1 restored as 3, one silence changed and one expired", got)
		}
		time.Sleep(time.Second)
		for _, n := range tc.nodes {
			v := n.Machine().View()
			if string(v.Config().YAML) != testConfig || v.Config().Rev != 3 {
				t.Errorf("%s runs version %d, want version 3 with the backup's text", n.ip, v.Config().Rev)
			}
			for id, want := range map[string]model.SilenceState{kept: model.SilenceActive, added: model.SilenceExpired} {
				if s, ok := v.Silence(id); !ok || s.State(model.Millis(time.Now().UnixMilli())) != want {
					t.Errorf("%s: silence %s is %+v, want it %v", n.ip, id, s, want)
				}
			}
		}
		if got := tc.nodes[0].mustDo(t, "POST", adminPath+"/snapshot/restore", backup); !strings.Contains(got, `"changes":0`) {
			t.Errorf("second restore = %s, want no changes", got)
		}
		time.Sleep(10 * time.Minute)
		for _, name := range []string{"before", "after"} {
			if n := len(tc.receiver.notificationsFor(name, "firing")); n != 1 {
				t.Errorf("%s was notified %d times, want once", name, n)
			}
		}
	})
}

// A backup of another cluster is rejected unless the restore is forced. The alerts in its ledger
// are then in doubt.
func TestRestoreOfAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		foreignCluster := newTestCluster(t, 1)
		id := foreignCluster.nodes[0].silenceNow(t, "theirs")
		foreignCluster.post(`{"alertname":"theirs sent"}`, time.Now().Add(24*time.Hour))
		waitFor(t, time.Minute, "the alert is notified", func() bool { return len(foreignCluster.receiver.notificationsFor("theirs sent", "firing")) == 1 })
		backup := foreignCluster.nodes[0].mustDo(t, "GET", adminPath+"/snapshot", "")
		tc := newTestCluster(t, 1)
		n := tc.nodes[0]
		waitFor(t, time.Minute, "the first version is stored", func() bool { return n.Machine().View().Config() != nil })
		if w := n.do("POST", adminPath+"/snapshot/restore", backup); w.Code != 422 || !strings.Contains(w.Body.String(), "pass --force") {
			t.Errorf("restore without force = %d %s, want 422 that suggests --force", w.Code, w.Body)
		}
		cluster := n.Machine().View().Cluster()
		if got := n.mustDo(t, "POST", adminPath+"/snapshot/restore?force=true", backup); !strings.Contains(got, `"foreign":true`) || !strings.Contains(got, `"doubted":1`) {
			t.Errorf("forced restore = %s, want a foreign backup with one ledger entry in doubt", got)
		}
		v := n.Machine().View()
		if _, ok := v.Silence(id); !ok || v.Cluster() != cluster {
			t.Errorf("silence exists = %v, cluster ID = %s; want true and the unchanged ID %s", ok, v.Cluster(), cluster)
		}
		// The receiver may not know of the alert, so it is notified again.
		tc.post(`{"alertname":"theirs sent"}`, time.Now().Add(24*time.Hour))
		waitFor(t, time.Minute, "the firing alert is notified again", func() bool { return len(tc.receiver.notificationsFor("theirs sent", "firing")) == 1 })
	})
}

// Every node takes its own backups, keeps the configured number, and stops when the schedule is
// removed.
func TestScheduledBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		files := func(n *testNode) int {
			all, err := filepath.Glob(filepath.Join(n.opts.Settings.DataDir, "backups", "*"))
			if err != nil {
				t.Fatal(err)
			}
			return len(all)
		}
		for _, bad := range []string{`{"every_seconds":5}`, `{"every_seconds":60,"keep":-1}`, `{"every_seconds":60,"dir":"../x"}`, `{"every_seconds":60,"recipients":["me"]}`} {
			if w := tc.nodes[0].do("PUT", adminPath+"/snapshot/schedule", bad); w.Code != 422 {
				t.Errorf("PUT of the invalid schedule %s = %d %s, want 422", bad, w.Code, w.Body)
			}
		}
		tc.nodes[0].mustDo(t, "PUT", adminPath+"/snapshot/schedule", `{"every_seconds":60,"keep":2}`)
		time.Sleep(10 * time.Second)
		for _, n := range tc.nodes {
			if got := files(n); got != 1 {
				t.Errorf("%s has %d backups at first, want one", n.ip, got)
			}
		}
		foreign := filepath.Join(tc.nodes[1].opts.Settings.DataDir, "backups", "notes.txt")
		if err := os.WriteFile(foreign, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		if a, b := files(tc.nodes[0]), files(tc.nodes[1]); a != 2 || b != 3 {
			t.Errorf("after five minutes the nodes have %d and %d files, want 2 and 3 (two backups each, plus notes.txt)", a, b)
		}
		if got := tc.nodes[1].mustDo(t, "GET", adminPath+"/snapshot/schedule", ""); !strings.Contains(got, `"keep":2,"dir":"backups"`) || !strings.Contains(got, "tocsin-node2-") {
			t.Errorf("schedule = %s, want keep 2, the default directory and node2's last backup", got)
		}
		tc.nodes[1].mustDo(t, "PUT", adminPath+"/snapshot/schedule", `{"every_seconds":0}`)
		time.Sleep(time.Second)
		if err := os.RemoveAll(filepath.Join(tc.nodes[0].opts.Settings.DataDir, "backups")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		if got := files(tc.nodes[0]); got != 0 {
			t.Errorf("%d backups were made after the schedule was removed, want 0", got)
		}
	})
}

// Backups taken while the clock was ahead are deleted before current ones. Temporary files left by
// a crash are deleted too.
func TestBackupsAfterAClockThatWasAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		data := tc.nodes[0].opts.Settings.DataDir
		dir := filepath.Join(data, "backups")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		ahead := []string{"tocsin-node1-20990101T000000Z.snapshot", "tocsin-node1-20990101T000100Z.snapshot"}
		crashed := ".tocsin-node1-19991231T000000Z.snapshot.partial-1"
		for _, name := range append(ahead, crashed) {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		old := time.Now().Add(-48 * time.Hour)
		if err := os.Chtimes(filepath.Join(dir, crashed), old, old); err != nil {
			t.Fatal(err)
		}
		tc.nodes[0].mustDo(t, "PUT", adminPath+"/snapshot/schedule", `{"every_seconds":60,"keep":2}`)
		for _, want := range []int{1, 0} { // backups with future timestamps that remain after each minute
			time.Sleep(70 * time.Second)
			remaining, current := 0, 0
			all, err := os.ReadDir(dir)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range all {
				if slices.Contains(ahead, e.Name()) {
					remaining++
				} else if e.Name() != crashed {
					current++
				}
			}
			if remaining != want || current != 2-want {
				t.Errorf("there are %d backups from the future and %d from now, want %d and %d: %v", remaining, current, want, 2-want, all)
			}
		}
		if _, err := os.Stat(filepath.Join(dir, crashed)); !os.IsNotExist(err) {
			t.Error("the temporary file of a crash still exists")
		}
	})
}

// A restore that was interrupted by a crash leaves no secrets behind.
func TestStartRemovesInterruptedRestores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		remaining := filepath.Join(tc.nodes[0].opts.Settings.DataDir, ".restore-1")
		if err := errors.Join(os.Mkdir(remaining, 0o700), os.WriteFile(filepath.Join(remaining, "backup"), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := tc.nodes[0].Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		tc.start(tc.nodes[0])
		if _, err := os.Stat(remaining); !os.IsNotExist(err) {
			t.Error("the file of the interrupted restore still exists")
		}
	})
}

// findings returns the findings of the checks with the given name that did not pass.
func findings(checks []doctor.Check, name string) (all []string) {
	for _, c := range checks {
		if c.Name == name && c.Result != doctor.OK {
			all = append(all, c.Finding)
		}
	}
	return all
}

func TestFailingBackupsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		n, followers := tc.leader()
		tc.net.Delay(n.ip, followers[0].ip, 100*time.Millisecond) // doctor asks this node before it knows the schedule
		blocker := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(blocker, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		schedule := func(dir string) []string {
			n.mustDo(t, "PUT", adminPath+"/snapshot/schedule", fmt.Sprintf(`{"every_seconds":3600,"dir":%q}`, dir))
			return findings(doctor.Diagnose(n.Examine(t.Context())), doctor.CheckBackup)
		}
		const warning = "cannot write its scheduled backups"
		if got := schedule(blocker + "/backups"); len(got) != 3 || !strings.Contains(got[0], blocker) {
			t.Errorf("doctor reports %q, want the directory on each node at once", got)
		}
		for _, each := range tc.nodes {
			waitFor(t, time.Minute, "the status warns", func() bool { return strings.Contains(each.statusText(), warning) })
		}
		if got := schedule("backups"); len(got) > 0 || strings.Contains(n.statusText(), warning) {
			t.Errorf("with another directory, doctor reports %q, and the status is %s; want no warning", got, n.statusText())
		}
	})
}

// A restored node may lack a file that the cluster's version was checked with.
func TestStatusNamesTokenWithoutFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, file := newTestCluster(t, 1).nodes[0], filepath.Join(t.TempDir(), "prometheus.token")
		write := func(secret string) {
			if err := os.WriteFile(file, []byte(secret), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		isNamed := func() bool { return strings.Contains(n.statusText(), `rejects the token \"prometheus\"`) }
		secret := strings.Repeat("0123456789", 4)
		write(secret)
		n.mustDo(t, "POST", adminPath+"/config", fmt.Sprintf(`{"yaml":%q,"change_access":true,"tocsin":%q}`, testConfig,
			"access: {anonymous: operator, tokens: [{name: prometheus, role: ingest, secret_file: "+file+"}]}"))
		os.Remove(file)
		waitFor(t, time.Minute, "the status names the token without a file", isNamed)
		write(secret)
		waitFor(t, time.Minute, "the warning ends", func() bool { return !isNamed() })
		write("")
		waitFor(t, time.Minute, "the status names the token with an empty file", isNamed)
	})
}

// A reposted alert counts as a post, even without a generator URL.
func TestWaitSeesRepostedAlerts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, ends := newTestCluster(t, 3), time.Now().Add(time.Hour)
		w := doctor.Wait{}
		for round, want := range []int{3, 0} {
			time.Sleep(time.Second)
			tc.post(`{"alertname":"Watchdog"}`, ends)
			checks, isSettled := w.Diagnose(tc.nodes[0].Examine(t.Context()))
			if got := findings(checks, doctor.CheckPosts); len(got) != want || isSettled != (want == 0) {
				t.Errorf("round %d: got %q and settled = %t, want %d findings", round, got, isSettled, want)
			}
		}
	})
}
